// SPDX-License-Identifier: GPL-2.0-or-later
// Run a rehearsal, follow its progress, and show its verdict and matrix.

import { get, request } from "../api.js";
import { badge, button, card, empty, errorNotice, field, loading, notice, pageHeader, prose } from "../components.js";
import { announce, fill, h, patch } from "../dom.js";
import { count, duration } from "../format.js";
import { may } from "../store.js";
import { matrixCard } from "./matrix.js";
import { bullets, figures, moment, recordTable, someNames } from "./parts.js";

const POLL_MS = 500;
const MAX_PROBLEMS = 4;
const SUBTITLE = "What would happen if a node or resource failed now? A rehearsal changes nothing in the cluster.";

/** The AbortController of the rehearsal that this page started. It goes on while the user looks at other views. */
let ownRun = null;

export async function mount(container, { signal }) {
  fill(container, pageHeader("Rehearsal", SUBTITLE));
  if (!may("admin")) {
    container.append(card(null, empty("A rehearsal needs the role admin", prose("Log in with such a token, or run `ha rehearse` on a node."))));
    return;
  }
  const lose = h("select", null, h("option", { value: 1 }, "Each single node"), h("option", { value: 2 }, "Each node and each pair"));
  const file = h("input", { type: "file", accept: ".yaml,.yml" });
  const start = button("Run rehearsal", run, { kind: "primary" });
  const [progress, failure, result] = [h("div"), h("div"), h("div", { class: "stack" }, loading())];
  container.append(
    card(null, h("div", { class: "toolbar" }, field("Nodes to lose", lose), field("Configuration file (default: the live one)", file), start), progress, failure),
    result);
  let shown;
  let timer;

  async function refresh() {
    try {
      const { running, last } = await get("/v1/rehearse", { signal });
      showProgress(running ?? (ownRun && { done: 0, total: 0 }));
      const identity = last?.finished ?? null;
      if (identity !== shown) fill(result, last ? reportView(last) : card(null, empty("No rehearsal yet", "Run one to see what each failure would move or stop.")));
      shown = identity;
      clearTimeout(timer);
      if (running || ownRun) timer = setTimeout(refresh, POLL_MS);
    } catch (error) {
      if (signal.aborted) return;
      showProgress(null);
      fill(failure, errorNotice(error, "Cannot load the rehearsal"));
      result.querySelector(".loading")?.remove();
    }
  }

  function showProgress(running) {
    start.ariaDisabled = String(Boolean(running));
    patch(progress, running && progressView(running));
  }

  async function run() {
    if (start.ariaDisabled === "true") return;
    ownRun = new AbortController();
    fill(failure);
    showProgress({ done: 0, total: 0 });
    timer = setTimeout(refresh, POLL_MS);
    try {
      const { data } = await request("POST", `/v1/rehearse?lose=${lose.value}`, { yaml: await file.files[0]?.text(), signal: ownRun.signal });
      announce(`The cluster ${data.passed ? "passes" : "fails"} the rehearsal.`);
    } catch (error) {
      if (!ownRun.signal.aborted) fill(failure, errorNotice(error, "The rehearsal could not run"));
    }
    ownRun = null;
    shown = undefined;
    await refresh();
  }

  await refresh();
}

function progressView({ done, total, by }) {
  const text = total ? `${done} of ${count(total, "failure")} played` : "Preparing…";
  return h("div", { class: "row run" },
    h("progress", { "aria-label": "Progress of the rehearsal", max: total || null, value: total ? done : null }),
    h("span", { class: "muted" }, ownRun || !by ? text : `${text}; started by ${by}`),
    ownRun && button("Cancel", () => ownRun?.abort(), { kind: "small" }));
}

function reportView({ result: report, finished, by, from_file: fromFile }) {
  const problems = report.cases.filter((each) => each.is_problem);
  const [slowest] = report.cases.filter((each) => each.recovery).sort((a, b) => b.recovery.bound_ms - a.recovery.bound_ms);
  return [
    verdict(report, problems),
    report.warnings.map((warning) => notice("warning", prose(warning))),
    card(null, figures(
      ["Failures played", report.cases.length.toLocaleString("en")],
      ["With a problem", problems.length.toLocaleString("en")],
      slowest && ["Longest bound on recovery", [duration(slowest.recovery.bound_ms), h("small", null, slowest.name)]],
      [fromFile ? "Rehearsed from a file" : "Rehearsed", [moment(finished * 1000), h("small", null, `by ${by}`)]])),
    report.expectations.length > 0 && expectationsCard(report.expectations),
    matrixCard(report),
    report.assumptions.length > 0 && card("Assumptions", bullets(report.assumptions.map(prose))),
  ];
}

function verdict({ passed, expectations }, problems) {
  const lines = problems.slice(0, MAX_PROBLEMS).map(({ name, outcomes, unfenceable }) => {
    const down = outcomes.filter((outcome) => outcome.is_problem).map(({ resource }) => resource);
    const parts = Object.values(unfenceable ?? {}).map(({ text }) => text);
    if (down.length) parts.unshift(`leaves ${someNames(down)} down`);
    return `${name}: ${parts.join("; ") || "the cluster does not converge"}`;
  });
  if (problems.length > MAX_PROBLEMS) lines.push(`and ${problems.length - MAX_PROBLEMS} more`);
  if (!passed) return notice("error", "The cluster fails the rehearsal", bullets(lines));
  const reason = expectations.length ? "every expectation holds" : "the cluster survives the loss of any single node";
  return notice(problems.length ? "warning" : "ok", `The cluster passes the rehearsal: ${reason}`, bullets(lines));
}

function expectationsCard(expectations) {
  const rows = [...expectations].sort((a, b) => a.passed - b.passed).map(({ place, lose, running, within_ms: within, passed, violations }) => [
    `Lose ${lose.join(", ")}: ${someNames(running)} must run${within === null ? "" : ` within ${duration(within)}`}`,
    [
      passed ? badge("ok", "holds") : badge("error", "fails"),
      bullets(violations.slice(0, 5).map((each) => `${each.case}: ${each.text}`)),
      violations.length > 5 && h("p", { class: "muted" }, `and ${violations.length - 5} more`),
    ],
    place,
  ]);
  return card("Expectations", recordTable("Expectations", ["Expectation", "Verdict", "Place"], rows));
}
