// SPDX-License-Identifier: GPL-2.0-or-later
// The top of the cluster view: the key figures, and the problems with their remedies.

import { badge, prose } from "../components.js";
import { h } from "../dom.js";
import { count } from "../format.js";
import { icon } from "../icons.js";

const SHOWN_PROBLEMS = 3;

function isMissing(resource) {
  return resource.running < resource.wanted;
}

/** Return [tone, text]. The tone is "error" exactly when `ha status --check` fails. */
export function health({ nodes, resources, problems }) {
  const hasError = problems.some((problem) => problem.severity === "error");
  if (hasError || nodes.some((node) => node.lost) || resources.some(isMissing)) return ["error", "Needs attention"];
  return problems.length ? ["warning", count(problems.length, "warning")] : ["ok", "Healthy"];
}

function figure(label, tone, value, remark) {
  return h("div", { class: tone },
    h("dt", null, label),
    h("dd", null, icon(tone), h("strong", null, value), remark && h("span", { class: "muted" }, ` ${remark}`)));
}

export function figures(status) {
  const { nodes, resources, quorum, dc, mode, cluster_layer: layer } = status;
  const online = nodes.filter((node) => node.state === "online").length;
  const nodeTone = nodes.some((node) => node.lost) ? "error" : online < nodes.length ? "warning" : "ok";
  const wanted = resources.filter((resource) => resource.wanted > 0);
  const running = wanted.filter((resource) => !isMissing(resource)).length;
  return h("dl", { class: "vitals" },
    mode === "crm" && [
      figure("Quorum", quorum ? "ok" : "error", quorum ? "Yes" : "No", layer === "corosync" && "on corosync"),
      figure("Coordinator (DC)", dc ? "ok" : "warning", dc ?? "None"),
    ],
    figure("Nodes online", nodeTone, online, `of ${nodes.length}`),
    figure("Resources running", running < wanted.length ? "error" : "ok", running, `of ${wanted.length}`));
}

function problemList(problems) {
  return h("ul", { class: "plain" }, problems.map(({ severity, text, remedy }) =>
    h("li", { class: "problem" },
      badge(severity, severity),
      h("div", null, h("p", null, prose(text)), remedy && h("p", { class: "muted" }, "Remedy: ", prose(remedy))))));
}

export function problemsCard({ problems }) {
  if (!problems.length) return null;
  const rest = problems.slice(SHOWN_PROBLEMS);
  return h("section", { class: `card problems ${problems[0].severity}`, "data-key": "problems", "aria-label": "Problems" },
    h("h2", null, count(problems.length, "problem")),
    problemList(problems.slice(0, SHOWN_PROBLEMS)),
    rest.length > 0 && h("details", null, h("summary", null, `${rest.length} more`), problemList(rest)));
}

export function activity({ waiting }) {
  if (!waiting.length) return null;
  const more = waiting.length > 1 ? ` (and ${waiting.length - 1} more)` : "";
  return `In progress: ${waiting[0]}${more}`;
}
