// SPDX-License-Identifier: GPL-2.0-or-later
// A plan and the outcome of a change, as the action dialog and the configuration view show them.

import { badge, notice, prose, table } from "./components.js";
import { h } from "./dom.js";
import { count } from "./format.js";

const MINOR_OPERATIONS = ["monitor", "notify", "meta-data", "delete", "cancel"];
const INTERRUPTIONS = ["stop", "demote", "fence"];
const DIFFERENCE_TONES = { add: "ok", change: "info", delete: "warning" };

function section(title, ...children) {
  return h("section", { class: "plan-part" }, h("h3", null, title), children);
}

function paragraph(text) {
  return h("p", { class: "lines" }, prose(text));
}

function warningNotice(text) {
  return notice("warning", "Warning", paragraph(text));
}

function differenceItem({ action, kind, name, details }) {
  return h("li", null,
    badge(DIFFERENCE_TONES[action], action, action),
    h("div", null, `${kind} `, h("strong", null, name), details.map((line) => h("p", { class: "muted lines" }, line))));
}

export function differenceList(differences) {
  return h("ul", { class: "plain differences" }, differences.map(differenceItem));
}

function stepRow({ operation, resource, node }, index) {
  const look = INTERRUPTIONS.includes(operation) ? ["warning", operation] : ["ok", operation, "arrow"];
  return [h("span", { class: "muted" }, index + 1), badge(...look), resource, node];
}

/** Return the differences of a plan, and the actions that the cluster would take. */
export function planView({ differences, steps, rests, warnings = [], notes = [] }) {
  const major = steps.filter((step) => !step.is_probe && !MINOR_OPERATIONS.includes(step.operation));
  return h("div", { class: "stack" },
    warnings.map(warningNotice),
    section("Configuration", differences.length
      ? differenceList(differences)
      : h("p", { class: "muted" }, "The configuration stays as it is.")),
    section(major.length ? `The cluster will take ${count(major.length, "action")}` : "Actions", major.length
      ? table("Planned actions", ["Step", "Action", "Resource", "Node"], major.map(stepRow))
      : h("p", { class: "muted" }, "No resource starts, stops or moves.")),
    !rests && h("p", null, "More actions may follow these."),
    notes.map(paragraph));
}

/** Return only the warnings and notes of a plan. */
export function remarksView({ warnings, notes }) {
  return [warnings.map(warningNotice), notes.map(paragraph)];
}

const OUTCOMES = {
  done: ["ok", "Done"],
  failed: ["error", "The change was made, but not everything succeeded"],
  pending: ["info", "The change was made, and the cluster is still carrying it out"],
};

/** Return how a confirmed change ended, and where its resources are now. */
export function outcomeView({ outcome, placements, failures }) {
  const places = (nodes) => nodes.join(", ") || "stopped";
  const rows = placements.map(({ resource, before, after }) => [resource, places(before), places(after)]);
  return h("div", { class: "stack" },
    notice(...OUTCOMES[outcome], failures.map(paragraph)),
    rows.length > 0 && table("Outcome", ["Resource", "Before", "Now"], rows));
}
