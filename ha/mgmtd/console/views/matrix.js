// SPDX-License-Identifier: GPL-2.0-or-later
// A rehearsal as a matrix: a column for each failure and a row for each resource, problems first.

import { card, empty, field, resourceLink } from "../components.js";
import { h, patch } from "../dom.js";
import { duration } from "../format.js";
import { icon } from "../icons.js";
import { openCase, openOutcome, outcomeLook } from "./outcome.js";
import { Pager } from "./paging.js";
import { someNames } from "./parts.js";

const COLUMNS = 8;
const ROWS = 50;
const STEPS = { ArrowLeft: [0, -1], ArrowRight: [0, 1], ArrowUp: [-1, 0], ArrowDown: [1, 0] };

export function matrixCard(report) {
  const cases = report.cases
    .map((each) => ({ ...each, byResource: new Map(each.outcomes.map((outcome) => [outcome.resource, outcome])) }))
    .sort((a, b) => b.is_problem - a.is_problem);
  const kind = h("select", null, [["", "All"], ["lose", "Lost nodes"], ["fail", "Failed resources"]].map(([value, text]) => h("option", { value }, text)));
  const [caseText, resourceText] = [0, 1].map(() => h("input", { type: "search", placeholder: "Filter" }));
  const onlyAffected = h("input", { type: "checkbox", checked: true });
  const [columnPages, rowPages] = [new Pager("failures", COLUMNS, draw), new Pager("resources", ROWS, draw)];
  const body = h("div", { class: "stack" });

  function draw() {
    const has = (name, input) => name.toLowerCase().includes(input.value.trim().toLowerCase());
    const resources = report.resources.filter((each) => [each.resource, ...each.parents].some((name) => has(name, resourceText)));
    const ids = new Set(resources.map(({ resource }) => resource));
    const needsEffect = onlyAffected.checked && resources.length < report.resources.length;
    const columns = columnPages.slice(cases.filter((each) => (!kind.value || each.kind === kind.value) && has(each.name, caseText)
      && (!needsEffect || each.outcomes.some(({ resource }) => ids.has(resource)))));
    const ranked = resources.map((placement) => ({ placement, rank: rankOf(placement.resource, columns) }));
    const rows = rowPages.slice(ranked.filter(({ rank }) => rank || !onlyAffected.checked).sort((a, b) => b.rank - a.rank));
    patch(body,
      h("div", { class: "page-header pagers" }, columnPages.controls(), rowPages.controls()),
      columns.length > 0 && grid(columns, rows.map(({ placement }) => placement)),
      !(columns.length && rows.length) && empty("Nothing to show", "No resource that matches the filters is affected by these failures."));
    const stops = [...body.querySelectorAll("table :is(a, button)")];
    const entry = stops.includes(document.activeElement) ? document.activeElement : stops[0];
    for (const stop of stops) stop.tabIndex = stop === entry ? 0 : -1;
  }

  function refilter() {
    columnPages.page = rowPages.page = 0;
    draw();
  }

  draw();
  return card("Failures against resources",
    h("div", { class: "toolbar", oninput: refilter },
      field("Kind of failure", kind), field("Failure", caseText), field("Resource", resourceText),
      h("label", { class: "row check" }, onlyAffected, "Only affected resources")),
    body,
    h("p", { class: "muted" }, "A time is the bound on recovery if every step takes its whole timeout. Select a cell for the reason; arrow keys move between cells."));
}

/** Return 2 if one of the failures is a problem for the resource, 1 if one affects it, or else 0. */
function rankOf(resource, columns) {
  const outcomes = columns.map((each) => each.byResource.get(resource)).filter(Boolean);
  return outcomes.some((outcome) => outcome.is_problem) ? 2 : Math.min(1, outcomes.length);
}

function grid(columns, placements) {
  const rows = placements.map(({ resource, nodes }) => h("tr", { "data-key": resource },
    h("th", { scope: "row" }, resourceLink(resource), h("small", null, nodes.length ? `on ${someNames(nodes, 3)}` : "not running")),
    columns.map((each) => h("td", { "data-key": each.name }, cell(each, each.byResource.get(resource))))));
  return h("div", { class: "scroll matrix" },
    h("table", { "aria-label": "Failures against resources", onkeydown: moveFocus },
      h("thead", null, h("tr", null, h("th", { scope: "col" }, "Resource"), columns.map(heading))),
      h("tbody", null, rows)));
}

function heading(failure) {
  const isUnknown = failure.outcomes.some(({ result }) => result === "unknown");
  const harmless = isUnknown ? ["neutral", "unknown"] : failure.outcomes.length ? ["ok", "recovers"] : ["neutral", "no action"];
  const [tone, word] = failure.is_problem ? ["error", "problem"] : harmless;
  return h("th", { scope: "col", "data-key": failure.name },
    h("button", { type: "button", class: tone, onclick: () => openCase(failure) },
      h("strong", null, failure.name),
      h("span", { class: "word" }, icon(tone), word),
      h("small", null, failure.recovery ? `≤ ${duration(failure.recovery.bound_ms)}` : "–")));
}

function cell(failure, outcome) {
  if (!outcome) return h("span", { class: "unaffected" }, icon("neutral"), "unaffected");
  const [tone, word, symbol] = outcomeLook(outcome);
  const target = { moved: outcome.after, started: outcome.after, promoted: outcome.promoted_after }[outcome.result] ?? [];
  return h("button", { type: "button", class: tone, onclick: () => openOutcome(failure, outcome) },
    h("span", { class: "word" }, icon(symbol), word),
    target.length > 0 && h("small", null, `${outcome.result === "moved" ? "to" : "on"} ${someNames(target, 1)}`),
    outcome.recovery && h("small", null, `≤ ${duration(outcome.recovery.bound_ms)}`));
}

/** Move the focus to the next link or button in an arrow key's direction. The table is a single tab stop. */
function moveFocus(event) {
  if (!(event.key in STEPS) || event.altKey) return;
  event.preventDefault();
  const [down, right] = STEPS[event.key];
  const origin = event.target.closest("th, td");
  for (let distance = 1; ; distance++) {
    const place = event.currentTarget.rows[origin.parentElement.rowIndex + down * distance]?.cells[origin.cellIndex + right * distance];
    if (!place) return;
    const next = place.querySelector("a, button");
    if (!next) continue;
    for (const stop of event.currentTarget.querySelectorAll('[tabindex="0"]')) stop.tabIndex = -1;
    next.tabIndex = 0;
    next.focus();
    next.scrollIntoView({ block: "nearest", inline: "nearest" });
    return;
  }
}
