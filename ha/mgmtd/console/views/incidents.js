// SPDX-License-Identifier: GPL-2.0-or-later
// The incidents in the nodes' logs: their list, and one of them with its chart and events.

import { badge, button, card, empty, notice, pageHeader } from "../components.js";
import { fill, h } from "../dom.js";
import { clip, duration } from "../format.js";
import { incidentChart } from "./incident_chart.js";
import { beginningOf, eventLook } from "./incident_lanes.js";
import { keepLoaded } from "./loader.js";
import { Pager } from "./paging.js";
import { bullets, figures, moment, recordTable, someNames, someNodes } from "./parts.js";

const OUTCOMES = {
  recovered: ["ok", "recovered"],
  "not-recovered": ["error", "not recovered"],
  unknown: ["neutral", "outcome unknown", "unknown"],
};
const MAX_TITLE_CHARACTERS = 160;
const QUALIFIERS = { estimated: "about ", "at-least": "at least ", "at-most": "at most " };

export function mount(container, { params: [number], signal }) {
  const body = h("div", { class: "stack" });
  const pages = new Pager(number ? "events" : "incidents", number ? 100 : 25, () => timeline.redraw());
  const refresh = button("Refresh", () => timeline.reload());
  fill(container,
    number && h("a", { class: "back", href: "#/incidents" }, "‹ All incidents"),
    number ? pageHeader(`Incident ${number}`, null, refresh)
      : pageHeader("Incidents", "Lost nodes, failed resources and fencing, from the logs of the nodes.", refresh),
    body);

  function showEvent(index) {
    pages.reveal(index);
    const row = body.querySelector(`[data-event="${index}"]`);
    row.focus();
    row.scrollIntoView({ block: "center" });
  }

  function render(answer) {
    if (!number) return listView(answer, pages);
    const incident = answer.incidents[Number(number) - 1];
    if (!incident) return card(null, empty("No such incident", "The logs that can be read now do not have it."));
    return incidentView(incident, pages, incidentChart(incident, body.clientWidth, showEvent));
  }

  const timeline = keepLoaded(body, "/v1/timeline", { what: "the incidents", render, signal });
  addEventListener("resize", timeline.redraw, { signal });
}

function causeOf({ title }) {
  return clip(title, MAX_TITLE_CHARACTERS);
}

function damageOf({ not_fenced: notFenced, not_running: down, not_running_count: downCount, kept_by: keptBy }) {
  return [
    ...(notFenced.length ? [`Fencing failed: ${someNames(notFenced)}`] : []),
    ...(downCount ? [`Not running: ${someNames(down, 6, downCount)}`] : []),
    ...keptBy.map((node) => `${node} kept its resources while its peer was not known to be off`),
  ];
}

/** Return the length of the outage. A failed worker causes none, and gets the time until it was ready again. */
function tookOf({ outage, outcome }) {
  const ms = outage ? outage.duration_ms : outcome.after_ms;
  return ms === null ? "–" : (QUALIFIERS[outage?.accuracy] ?? "") + duration(ms);
}

function listView({ incidents, logs, unasked }, pages) {
  const newestFirst = incidents.map((incident, index) => [incident, index + 1]).reverse();
  const rows = pages.slice(newestFirst).map(([incident, number]) => [
    h("a", { href: `#/incidents/${number}` }, h("strong", null, causeOf(incident))),
    moment(beginningOf(incident)),
    [badge(...OUTCOMES[incident.outcome.state]), damageOf(incident.outcome).map((text) => h("p", null, text))],
    tookOf(incident),
  ]);
  const nodes = [...new Set(logs.flatMap((log) => log.nodes))].sort();
  const begins = logs.map((log) => log.begins_ms).filter((ms) => ms !== null);
  const gaps = [...unasked, ...logs.filter((log) => log.is_cut).map((log) => `${log.path}: only the end of this large file was read`)];
  return [
    card(null,
      rows.length ? recordTable("Incidents", ["Incident", "Began", "Outcome", "Took"], rows)
        : empty("No incidents", "The logs show no lost node, failed resource or fencing."),
      pages.controls()),
    begins.length > 0 && h("p", { class: "muted" }, `Read from the logs of ${someNames(nodes)}, which begin on `, moment(Math.min(...begins)), "."),
    gaps.length > 0 && notice("info", "Some logs were not read", bullets(gaps)),
  ];
}

function incidentView(incident, pages, chart) {
  const { outcome, events } = incident;
  const begins = beginningOf(incident);
  const rows = pages.slice([...events.entries()]).map(([index, event]) => [
    h("span", { class: "event-number", "data-event": index, tabindex: -1 }, String(index + 1)),
    h("span", { class: "nowrap" }, `${(event.at_ms - begins).toLocaleString("en", { signDisplay: "always" })} ms`),
    badge(...eventLook(event)),
    someNodes([...new Set(event.told_by.map(({ node }) => node))].sort(), { limit: 4 }),
    h("span", { class: "detail" }, event.detail),
  ]);
  return [
    card(null, figures(
      ["Cause", causeOf(incident)], ["Outcome", badge(...OUTCOMES[outcome.state])],
      ["Took", tookOf(incident)], ["Began", moment(begins)])),
    damageOf(outcome).map((text) => notice("error", text)),
    incident.clock_skews.map(({ slow, fast, at_least_ms: ms }) => notice("warning",
      `The clock of ${slow} is at least ${duration(ms)} behind that of ${fast}`,
      h("p", null, "The order of the events is right, but times of different nodes cannot be compared. Check NTP."))),
    card("Timeline", chart),
    h("section", { class: "card events" }, h("h2", null, "Events"),
      recordTable("Events", ["No.", "Time", "Event", "Logged by", "Detail"], rows), pages.controls()),
  ];
}
