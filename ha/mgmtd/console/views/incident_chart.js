// SPDX-License-Identifier: GPL-2.0-or-later
// The chart of an incident: its phases as bands over a time axis, and one lane for each node.

import { h } from "../dom.js";
import { duration } from "../format.js";
import { beginningOf, lanesOf, phasesOf, totalsOf } from "./incident_lanes.js";
import { shortDuration } from "./parts.js";

/** About the width of the card that the plot does not get. */
const MARGINS_PX = 130;
const MARK_PX = 38;
const WORD_PX = 130;
const TICK_PX = 56;

/** Return the chart for a card that is `width` pixels wide. `showEvent(index)` is called when a mark is pressed. */
export function incidentChart(incident, width, showEvent) {
  const [phases, lanes] = [phasesOf(incident), lanesOf(incident)];
  const begins = beginningOf(incident);
  const span = Math.max(10, incident.ends_ms - begins, ...phases.map(({ to }) => to - begins));
  const plotPx = Math.max(200, width - MARGINS_PX);
  const share = (at) => Math.min(1, Math.max(0, (at - begins) / span));
  const between = (from, to = from) => ({ "--from": share(from), "--to": share(to) });
  const bar = ({ tone, text, from, to }) =>
    h("span", { class: `bar ${tone}`, style: between(from, to), title: `${text}: ${duration(to - from)}` }, h("span", null, text));
  const mark = (group, position, groups) => {
    const [first] = group;
    const roomPx = (share(groups[position + 1]?.[0].at ?? Infinity) - share(first.at)) * plotPx;
    const label = `Event ${group.slice(0, 8).map(({ index, word }) => `${index + 1}: ${word}`).join(", ")}`;
    return h("button", {
      type: "button", class: "mark", style: between(first.at), title: label, "aria-label": label,
      "data-key": first.index, onclick: () => showEvent(first.index),
    }, `${first.index + 1}${group.length > 1 ? "+" : ""}`, roomPx > WORD_PX && h("span", null, ` ${first.word}`));
  };
  const lane = (title, key, ...children) =>
    h("div", { class: "lane", role: "group", "aria-label": key, "data-key": key },
      h("div", { class: "lane-name" }, title), h("div", { class: "track" }, children));
  const ticks = ticksOf(span, plotPx / TICK_PX);
  return [
    h("div", { class: "chart" },
      h("div", { class: "backdrop", "aria-hidden": "true" },
        phases.map(({ tone, from, to }) => h("span", { class: `band ${tone}`, style: between(from, to) }))),
      phases.length > 0 && h("div", { class: "phases" },
        lane(h("span", { class: "muted" }, "Phase"), "Phases", phases.map((phase) => bar({ ...phase, text: phase.name })))),
      lanes.map(({ node, isLost, bars, marks }) => lane(
        [h("strong", { title: node }, node), isLost && h("span", { class: "muted" }, "lost")], `Node ${node}`,
        bars.map(bar), grouped(marks, (span * MARK_PX) / plotPx).map(mark))),
      h("div", { class: "axis", "aria-hidden": "true" },
        ticks.map((ms) => h("span", { style: between(begins + ms) }, ms ? shortDuration(ms) : "0")))),
    phases.length > 0 && h("ol", { class: "plain legend", "aria-label": "Duration of each phase" },
      totalsOf(phases).map(({ name, tone, ms }) => h("li", { class: tone }, `${name} `, h("strong", null, duration(ms))))),
    h("p", { class: "muted" }, "A number is an event that the node logged; + means that more follow closely.",
      incident.phases_by && ` Phases are timed by the clock of ${incident.phases_by}.`),
  ];
}

/** Return the marks in groups, so that groups begin at least `gapMs` apart. */
function grouped(marks, gapMs) {
  const groups = [];
  for (const mark of [...marks].sort((a, b) => a.at - b.at)) {
    if (groups.length && mark.at - groups.at(-1)[0].at < gapMs) groups.at(-1).push(mark);
    else groups.push([mark]);
  }
  return groups;
}

/** Return at most about `limit` round times from 0 to `span`. */
function ticksOf(span, limit) {
  const steps = [1, 2, 5, 10, 20, 50, 100, 200, 500, ...[1, 2, 5, 10, 30, 60, 120, 300, 600, 1800].map((s) => s * 1000)];
  const step = steps.find((each) => span / each <= limit) ?? Math.ceil(span / limit / 3_600_000) * 3_600_000;
  return Array.from({ length: Math.floor(span / step) + 1 }, (_, index) => index * step);
}
