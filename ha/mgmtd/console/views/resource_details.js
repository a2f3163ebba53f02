// SPDX-License-Identifier: GPL-2.0-or-later
// The cards with a resource's settings and past operations.

import { badge, card, empty, resourceLink } from "../components.js";
import { h } from "../dom.js";
import { duration } from "../format.js";
import { logLink, moment, pairList, recordTable, shortDuration, someNodes } from "./parts.js";

const OUTCOMES = { ok: ["ok"], failed: ["error"], pending: ["info", "clock"] };

function remarkOf({ source, condition }) {
  return [source && `from ${source}`, condition && `if ${condition}`].filter(Boolean).join(", ");
}

function settingsCard(title, settings, nothing) {
  return card(title, pairList(title, settings.map((each) => [each.name, each.value, remarkOf(each)]), nothing));
}

function operationsCard({ operations, operation_defaults: defaults }) {
  const lines = (settings) => settings
    .filter(({ name, value }) => name !== "interval" || !/^0+[a-z]*$/.test(value))
    .map((each) => `${each.name}=${each.value} ${remarkOf(each)}`.trim()).join("\n") || "no settings";
  const rows = operations.map((each) => [each.name, lines(each.settings), remarkOf(each)]);
  if (defaults.length) rows.push(["defaults", lines(defaults)]);
  return card("Configured operations", pairList("Configured operations", rows, "None is configured."));
}

function pastRow(id, { resource, operation, interval_ms: every, node, at_s: at, duration_ms: took, outcome, result, reason }) {
  const [tone, symbol] = outcome === "ok" && result === "not running" ? ["neutral"] : OUTCOMES[outcome];
  return [
    [h("strong", null, operation), resource !== id && [" of ", resourceLink(resource)],
      every > 0 && h("span", { class: "muted" }, ` every ${shortDuration(every)}`)],
    someNodes([node]),
    at === null ? null : moment(at * 1000),
    took === null ? null : h("span", { class: "nowrap" }, duration(took)),
    badge(tone, outcome === "failed" ? `failed: ${result}` : result, symbol),
    reason ? h("span", { class: "detail lines" }, reason) : null,
  ];
}

export function detailsView({ id, settings, past_operations: past }, pages) {
  const rows = pages.slice(past).map((each) => pastRow(id, each));
  return [
    settings ? h("div", { class: "columns" },
      settingsCard("Parameters", settings.parameters, "None is set."),
      settingsCard("Meta attributes", settings.meta, "None is set."),
      operationsCard(settings))
      : card(null, empty("No settings", "The cluster defines this resource itself, or it has been deleted.")),
    card(null,
      h("div", { class: "card-head" }, h("h2", null, "Past operations"), logLink("Search the log", { text: id })),
      rows.length ? recordTable("Past operations", ["Operation", "Node", "Time", "Took", "Result", "Reason"], rows)
        : empty("No operation is recorded"),
      pages.controls(),
      h("p", { class: "muted" }, "For each node, the cluster keeps the last operation, the last failure, and the last change of each monitor's result.")),
  ];
}
