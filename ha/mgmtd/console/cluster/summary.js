// SPDX-License-Identifier: GPL-2.0-or-later
// The top of the cluster view: the verdict, the key figures, and what was not checked.

import { prose } from "../components.js";
import { h } from "../dom.js";
import { count } from "../format.js";
import { icon } from "../icons.js";
import { readinessLook } from "../readiness.js";
import { overallState } from "../resource_states.js";

function isMissing(resource) {
  return resource.running < resource.wanted;
}

function isBusy({ planned, actions, waiting }) {
  return planned > 0 || actions.length > 0 || waiting.length > 0;
}

/** Return [tone, text, symbol] for the verdict of `ha status`. */
export function health({ verdict, problems }) {
  switch (verdict) {
    case "well": return ["ok", "Healthy"];
    case "error": return ["error", "Needs attention"];
    case "warning": return ["warning", count(problems.length, "warning")];
    case "busy": return ["info", "Busy", "clock"];
    default: return ["info", "Not fully checked", "unknown"];
  }
}

function figure(label, tone, value, remark, symbol = tone) {
  return h("div", { class: tone },
    h("dt", null, label),
    h("dd", null, icon(symbol), h("strong", null, value), remark && h("span", { class: "muted" }, ` ${remark}`)));
}

function peerState({ node, fencing }) {
  return `${node} is not ${fencing === "disabled" ? "confirmed as off" : "fenced"} yet`;
}

export function figures(status) {
  const { nodes, resources, quorum, dc, mode, cluster_layer: layer, unfenced_peer: peer } = status;
  const quorumRemark = peer ? peerState(peer) : layer === "corosync" && "on corosync";
  const online = nodes.filter((node) => node.state === "online").length;
  const nodeTone = nodes.some((node) => node.lost) ? "error" : online < nodes.length ? "warning" : "ok";
  const wanted = resources.filter((resource) => resource.wanted > 0);
  const running = wanted.filter((resource) => !isMissing(resource)).length;
  const degraded = wanted.filter((resource) => !isMissing(resource) && overallState(resource) === "degraded").length;
  const [tone, symbol] = running < wanted.length ? ["error"] : degraded ? ["warning"] : isBusy(status) ? ["info", "clock"] : ["ok"];
  const [readyTone, ready, readySymbol] = readinessLook(status);
  return h("dl", { class: "vitals" },
    mode === "crm" && [
      figure("Quorum", quorum ? "ok" : "error", quorum ? "Yes" : "No", quorumRemark),
      figure("Coordinator (DC)", dc ? "ok" : "warning", dc ?? "None"),
    ],
    figure("Nodes online", nodeTone, online, `of ${nodes.length}`),
    figure("Resources running", tone, running, `of ${wanted.length}${degraded ? `, ${degraded} degraded` : ""}`, symbol),
    mode === "crm" && nodes.length > 1 && figure("Ready for a failover", readyTone, ready, null, readySymbol));
}

export function uncheckedCard({ unchecked }) {
  return unchecked.length > 0 && h("details", { class: "card", "data-key": "unchecked" },
    h("summary", null, `Not checked: ${count(unchecked.length, "item")}`),
    h("ul", null, unchecked.map((text) => h("li", null, prose(text)))));
}

function actionText({ operation, resource, node, age_ms: age, timeout_ms: timeout, is_queued: isQueued }) {
  if (isQueued) return `${operation} of ${resource} on ${node} has waited for its turn for ${Math.floor(age / 1000)} s`;
  return `${operation} of ${resource} on ${node} has run for ${Math.floor(age / 1000)} s (timeout ${timeout / 1000} s)`;
}

export function activity({ actions, waiting, planned }) {
  const texts = actions.length ? actions.map(actionText) : waiting;
  if (!texts.length) return planned > 0 ? `In progress: ${count(planned, "action")}` : null;
  const more = texts.length > 1 ? ` (and ${texts.length - 1} more)` : "";
  return `In progress: ${texts[0]}${more}`;
}
