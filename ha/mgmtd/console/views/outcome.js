// SPDX-License-Identifier: GPL-2.0-or-later
// The dialogs behind the rehearsal's matrix: one failure, and what it does to one resource.

import { badge, button, notice, openDialog, prose, table } from "../components.js";
import { fill, h } from "../dom.js";
import { count, duration } from "../format.js";
import { reasonNotice } from "../problems.js";
import { bullets, figures, someNames } from "./parts.js";

/** Tone, icon and meaning of each result. */
const RESULTS = {
  moved: ["info", "arrow", "It runs on another node."],
  restarted: ["warning", "clock", "It is stopped and started on the same node."],
  promoted: ["info", "star", "Another instance is promoted."],
  reduced: ["neutral", "group", "It runs with fewer instances."],
  started: ["ok", "ok", "It did not run before, and is started."],
  stopped: ["neutral", "power", "It runs nowhere."],
  demoted: ["neutral", "warning", "It runs, but no instance is promoted."],
  blocked: ["neutral", "pause", "Its recovery waits for an operator."],
  unknown: ["neutral", "unknown", "It needs the promotion of an instance whose agent has set no promotion score, or a start that an accepted warning says would fail."],
};

/** Return the arguments of `badge` for an outcome. */
export function outcomeLook({ result, is_problem: isProblem }) {
  const [tone, symbol] = RESULTS[result];
  return isProblem ? ["error", result, "error"] : [tone, result, symbol];
}

export function openOutcome(failure, outcome) {
  const places = (nodes, promoted) => someNames(nodes.map((node) => (promoted.includes(node) ? `${node} (promoted)` : node)), 32) || "nowhere";
  show(`${outcome.resource} after “${failure.name}”`,
    h("p", { class: "row" }, badge(...outcomeLook(outcome)), RESULTS[outcome.result][2]),
    figures(["Before", places(outcome.before, outcome.promoted_before)], ["After", places(outcome.after, outcome.promoted_after)]),
    outcome.reasons.map((reason) => reasonNotice(outcome.is_problem ? "error" : "info", reason)),
    bullets(failure.notes.map(prose)),
    recoveryTable(outcome.recovery));
}

export function openCase(failure) {
  const down = failure.outcomes.filter((outcome) => outcome.is_problem).map(({ resource }) => resource);
  show(failure.name,
    down.length > 0 && notice("error", `Left down: ${someNames(down, 12)}`),
    Object.values(failure.unfenceable ?? {}).map((reason) => reasonNotice("error", reason)),
    figures(
      ["Quorum", failure.has_quorum ? "kept" : "lost"], ["Fenced", someNames(failure.fenced) || "no node"],
      ["Affected", count(failure.outcomes.length, "resource")]),
    bullets(failure.notes.map(prose)),
    recoveryTable(failure.recovery));
}

function recoveryTable(recovery) {
  if (!recovery) return null;
  const which = recovery.is_partly_measured ? "Those that were measured" : "When last measured, they";
  const measured = recovery.measured_ms === null ? "" : ` ${which} took ${duration(recovery.measured_ms)}.`;
  return [
    table("Bound on recovery", ["Step", "At most"], [
      ["Detection", duration(recovery.detection_ms)],
      ["Fencing, or the wait that replaces it", duration(recovery.fencing_ms)],
      ["Stops and starts", duration(recovery.actions_ms)],
      [h("strong", null, "Bound on recovery"), h("strong", null, duration(recovery.bound_ms))],
    ]),
    h("p", { class: "muted" }, `Stops and starts count with their timeouts.${measured}`),
  ];
}

function show(title, ...children) {
  const { dialog, body, footer } = openDialog(title);
  fill(body, children);
  fill(footer, button("Close", () => dialog.close()));
  footer.firstChild.focus();
}
