// SPDX-License-Identifier: GPL-2.0-or-later
// A plan and the outcome of a change, as the action dialog and the configuration view show them.

import { badge, checkbox, notice, prose, table } from "./components.js";
import { h } from "./dom.js";
import { count } from "./format.js";
import { bullets } from "./views/parts.js";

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

function stepTable(label, steps) {
  return table(label, ["Step", "Action", "Resource", "Node"], steps.map(stepRow));
}

function alertNotice(title, items) {
  return items.length > 0 && h("div", { role: "alert" }, notice("error", title, bullets(items)));
}

function refusalItem({ text, remedy }) {
  return h("div", null, paragraph(text), remedy && paragraph(`Remedy: ${remedy}`));
}

function warningsOf({ warnings = [], failed_checks: failed = [], refusals = [] }) {
  const harmless = failed.filter((text) => warnings.includes(text));
  return [
    alertNotice("Refused: this change would cause an outage", refusals.map(refusalItem)),
    alertNotice("A check or a parameter was tried, and has failed", harmless.map(prose)),
    warnings.filter((text) => !failed.includes(text)).map(warningNotice),
  ];
}

/** Return the differences of a plan and the actions that it causes. The cluster's other work stands apart. */
export function planView(plan) {
  const { differences, steps, rests, notes = [] } = plan;
  const major = steps.filter((step) => !step.is_probe && !MINOR_OPERATIONS.includes(step.operation));
  const [own, due] = [false, true].map((isDue) => major.filter((step) => step.is_due === isDue));
  return h("div", { class: "stack" },
    warningsOf(plan),
    section("Configuration", differences.length
      ? differenceList(differences)
      : h("p", { class: "muted" }, "The configuration stays as it is.")),
    section(own.length ? `The cluster will take ${count(own.length, "action")}` : "Actions", own.length
      ? stepTable("Planned actions", own)
      : h("p", { class: "muted" }, "No resource starts, stops or moves because of this change.")),
    due.length > 0 && h("details", { class: "plan-part" },
      h("summary", null, `The cluster is busy, and takes ${count(due.length, "action")} with or without this change`),
      stepTable("Other actions", due)),
    !rests && h("p", null, "More actions may follow these."),
    notes.map(paragraph));
}

/** Return only the warnings and notes of a plan. */
export function remarksView(plan) {
  return [warningsOf(plan), plan.notes.map(paragraph)];
}

/** Return the query with which a plan is carried out. `consentTo` has made the user agree to force a refused one. */
export function queryFor({ refusals = [] }) {
  return refusals.length > 0 ? "?force=true" : "";
}

/** Enable the button that confirms a plan. With a refusal, a failed check or a `statement`, return the box to tick first. */
export function consentTo({ failed_checks: failed = [], refusals = [] }, confirm, statement) {
  const text = (refusals.length > 0 && "Force the change, and accept this outage")
    || statement || (failed.length > 0 && "Make the change although this has failed, which can stop the service");
  confirm.disabled = Boolean(text);
  return text && checkbox(text, h("input", { type: "checkbox", onchange: (event) => { confirm.disabled = !event.target.checked; } }));
}

const OUTCOMES = {
  done: ["ok", "Done"],
  failed: ["error", "The change was made, but not everything succeeded"],
  pending: ["info", "The change was made, and the cluster is still carrying it out"],
};

/** Return how a confirmed change ended, where its resources are now, and the notes that its `plan` did not have. */
export function outcomeView({ outcome, placements, failures, notes }, plan) {
  const places = (nodes) => nodes.join(", ") || "stopped";
  const rows = placements.map(({ resource, before, after }) => [resource, places(before), places(after)]);
  return h("div", { class: "stack" },
    notice(...OUTCOMES[outcome], failures.map(paragraph)),
    notes.filter((text) => !plan.notes.includes(text)).map(warningNotice),
    rows.length > 0 && table("Outcome", ["Resource", "Before", "Now"], rows));
}
