// SPDX-License-Identifier: GPL-2.0-or-later
// What an incident's chart shows: phases, and for each node its activities and events. Times are Unix milliseconds.

import { count } from "../format.js";

/** Tone, word and icon of each kind of event. */
const EVENTS = {
  worker: ["warning", "worker"],
  "power-status": ["info", "power status", "power"],
  restarted: ["error", "restarted"],
  silent: ["error", "node silent"],
  disconnected: ["error", "connection lost"],
  connected: ["ok", "connected"],
  "in-doubt": ["warning", "view in doubt", "unknown"],
  "loss-seen": ["error", "loss seen"],
  proposed: ["neutral", "view proposed", "group"],
  "view-agreed": ["info", "view agreed", "group"],
  dc: ["info", "DC elected", "star"],
  decided: ["info", "decided"],
  fencing: ["warning", "fencing", "power"],
  fenced: ["ok", "fenced", "power"],
  "not-fenced": ["error", "fencing failed"],
  kept: ["warning", "resources kept"],
  stopped: ["neutral", "stopped"],
  "start-ordered": ["info", "start sent", "arrow"],
  started: ["ok", "started"],
  failed: ["error", "failed"],
  done: ["neutral", "done"],
};

/** Name and tone of each part of an outage. */
const PHASES = {
  detection: ["Detection", "error"],
  membership: ["Membership", "neutral"],
  scheduling: ["Scheduling", "info"],
  fencing: ["Fencing", "warning"],
  stopping: ["Stopping", "neutral"],
  starting: ["Starting", "ok"],
  waiting: ["Waiting", "neutral"],
};

export function eventLook({ what }) {
  return EVENTS[what] ?? ["neutral", what];
}

/** Return the time from which an incident is shown: the last sign of life, or else its first event. */
export function beginningOf({ outage, begins_ms: begins }) {
  return outage?.begins_ms ?? begins;
}

/** Return the parts of the outage as {name, tone, from, to}, by the clock of the node that led the recovery. */
export function phasesOf({ outage }) {
  return (outage?.parts ?? []).map(({ what, begins_ms: from, ends_ms: to }) => {
    const [name, tone] = PHASES[what] ?? [what, "neutral"];
    return { name, tone, from, to };
  });
}

/** Return {name, tone, ms} with the sum of the phases of each name. */
export function totalsOf(phases) {
  const totals = new Map();
  for (const { name, tone, from, to } of phases) totals.set(name, { name, tone, ms: (totals.get(name)?.ms ?? 0) + to - from });
  return [...totals.values()];
}

/** Return {node, isLost, marks, bars} for each node, lost nodes first. A mark is an event that the node logged. */
export function lanesOf({ events, lost, ends_ms: ends }) {
  const lanes = new Map();
  const lane = (node) => {
    if (!lanes.has(node)) lanes.set(node, { node, isLost: lost.includes(node), marks: [], bars: [] });
    return lanes.get(node);
  };
  lost.forEach(lane);
  events.forEach((event, index) => {
    const firstReports = new Map([...event.told_by].reverse().map((report) => [report.node, report.at_ms]));
    for (const [node, at] of firstReports) lane(node).marks.push({ at, index, word: eventLook(event)[1] });
  });
  for (const bar of [...outages(events, lost, ends), ...starts(events, ends)]) lane(bar.node).bars.push(bar);
  const byName = (a, b) => a.node.localeCompare(b.node, "en", { numeric: true });
  return [...lanes.values()].sort((a, b) => b.isLost - a.isLost || byName(a, b));
}

/** Return the states of each node that was lost or fenced. A state lasts until the next one. */
function outages(events, lost, ends) {
  const bars = [];
  const latest = new Map();
  for (const event of events) {
    const isLoss = ["silent", "disconnected", "loss-seen"].includes(event.what);
    const isFencing = ["fencing", "fenced", "not-fenced"].includes(event.what);
    const nodes = isLoss ? event.subject.filter((node) => lost.includes(node) && !latest.has(node)) : [];
    for (const node of isFencing ? event.subject.slice(0, 1) : nodes) {
      const [tone, text] = isLoss ? ["error", "unreachable"] : eventLook(event);
      if (latest.has(node)) latest.get(node).to = event.at_ms;
      latest.set(node, { node, text, tone: event.what === "fenced" ? "neutral" : tone, from: event.at_ms, to: ends });
      bars.push(latest.get(node));
    }
  }
  return bars;
}

/** Return a bar for each stretch of time in which a node was starting resources. */
function starts(events, ends) {
  const bars = [];
  const open = new Map();
  for (const { what, subject: [resource, node], at_ms: at } of events) {
    if (what === "start-ordered") {
      if (!open.has(node)) {
        open.set(node, { node, tone: "ok", from: at, to: ends, all: new Set(), pending: new Set() });
        bars.push(open.get(node));
      }
      open.get(node).all.add(resource);
      open.get(node).pending.add(resource);
    } else if ((what === "started" || what === "failed") && open.get(node)?.pending.delete(resource)) {
      const bar = open.get(node);
      if (what === "failed") bar.tone = "error";
      if (!bar.pending.size) {
        bar.to = at;
        open.delete(node);
      }
    }
  }
  return bars.map(({ all, pending, ...bar }) => {
    const text = `start ${all.size === 1 ? [...all][0] : count(all.size, "resource")}`;
    if (bar.tone === "error") return { ...bar, text: `failed: ${text}` };
    return pending.size ? { ...bar, tone: "neutral", text: `${text} (no result)` } : { ...bar, text };
  });
}
