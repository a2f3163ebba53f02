// SPDX-License-Identifier: GPL-2.0-or-later
// Fencing readiness: whether and by what each node can be fenced, the device tests, and the history.

import { addLink, changeEvents, rowButtons } from "../actions.js";
import { badge, button, card, empty, nodeLink, notice, pageHeader, resourceLink, stateBadge } from "../components.js";
import { fill, h } from "../dom.js";
import { fenceTestButton } from "../drills.js";
import { duration } from "../format.js";
import { store } from "../store.js";
import { keepLoaded } from "./loader.js";
import { Pager } from "./paging.js";
import { moment, recordTable, remedy, shortDuration } from "./parts.js";

const WATCHDOG = "watchdog";
/** The `device` that stonithd stores when an operator confirms that a node is off. */
const BY_HAND = "a person's word";
const RESULTS = { success: ["ok", "succeeded"], failed: ["error", "failed"], pending: ["info", "pending", "clock"] };

export function mount(container, { signal }) {
  const body = h("div", { class: "stack" });
  const [testPages, historyPages, devicePages] = ["tests", "requests", "devices"].map((noun) => new Pager(noun, 10, () => fencing.redraw()));
  fill(container,
    pageHeader("Fencing", "Whether each node could be powered off if it stopped answering.",
      fenceTestButton(), addLink("Add fence device", "device"), button("Refresh", () => fencing.reload())),
    body);
  const fencing = keepLoaded(body, "/v1/fencing", {
    what: "the state of fencing",
    signal,
    render: (answer) => [
      h("div", { class: "stack" }, notices(answer)), nodesCard(answer), devicesCard(devicePages), testsCard(answer, testPages),
      historyCard(answer.history, historyPages),
    ],
  });
  changeEvents.addEventListener("changed", fencing.reload, { signal });
}

function notices({ disarmed_until_s: disarmedUntil, held, findings, enabled }) {
  const all = [
    ...(disarmedUntil ? [notice("error", ["Fencing is disarmed until ", moment(disarmedUntil * 1000)], remedy("ha fencing arm"))] : []),
    ...held.map((node) => notice("error", `fencing-mass-limit holds back the fencing of ${node}`, remedy(`ha fencing fence ${node}`))),
    ...findings.map((finding) => notice("warning", finding.what, remedy(finding.remedy))),
  ];
  if (all.length > 4) {
    const rest = h("div", { class: "stack" }, all.slice(3));
    return [all.slice(0, 3), h("details", null, h("summary", null, `${all.length - 3} more problems`), rest)];
  }
  if (all.length) return all;
  if (!enabled) return notice("warning", "Fencing is disabled", remedy("ha option set stonith-enabled=true"));
  return notice("ok", "Every node can be fenced", h("p", null, "This is as much as a test can show without switching the power."));
}

function readiness({ node, levels }, answer) {
  const concerns = (finding) => (finding.node ? finding.node === node : !finding.device || levels.flat().includes(finding.device));
  if (!levels.length) return badge("error", "no device");
  if (!answer.enabled) return badge("warning", "disabled", "pause");
  if (answer.disarmed_until_s) return badge("error", "disarmed", "pause");
  if (answer.held.includes(node)) return badge("error", "held back", "pause");
  return answer.findings.some(concerns) ? badge("warning", "needs attention") : badge("ok", "ready");
}

function testResult({ checks }) {
  return checks.every((check) => check.ok) ? badge("ok", "passed") : badge("error", "failed");
}

/** Return the newest test of a device from another node, as a node cannot be relied on to fence itself. */
function lastTest(device, node, { drills, watchdogs }) {
  if (device === WATCHDOG && node in watchdogs) return `resets the node within ${duration(watchdogs[node])}`;
  const [newest] = drills.filter((drill) => drill.device === device && drill.node !== node).sort((a, b) => b.at_s - a.at_s);
  return newest ? [testResult(newest), " ", moment(newest.at_s * 1000)] : badge("neutral", "not tested", "unknown");
}

function nodesCard(answer) {
  const rows = answer.nodes.map((entry) => {
    const { node, levels, last_fence: last } = entry;
    const devices = [...new Set(levels.flat())];
    return [
      h("strong", null, nodeLink(node)),
      readiness(entry, answer),
      levels.length ? levels.map((level, index) => h("p", null,
        levels.length > 1 && h("span", { class: "muted" }, `Level ${index + 1}: `), level.join(" + "))) : "nothing",
      devices.map((device) => h("p", null, devices.length > 1 && `${device}: `, lastTest(device, node, answer))),
      last ? [badge(...RESULTS[last.state]), " ", moment(last.at_s * 1000)] : h("span", { class: "muted" }, "never"),
    ];
  });
  return card("Nodes", recordTable("Readiness of each node", ["Node", "Readiness", "Fenced by", "Last test", "Last fencing"], rows));
}

function devicesCard(pages) {
  const devices = (store.status?.resources ?? []).filter(({ agent }) => agent.startsWith("stonith:"));
  const items = pages.slice(devices).map(({ id, agent, state }) => h("li", { "data-key": id },
    h("div", { class: "row" }, resourceLink(id), stateBadge(state), h("span", { class: "muted" }, agent.replace("stonith:", ""))),
    rowButtons("resources", id)));
  return card("Devices", items.length ? h("ul", { class: "plain objects" }, items) : empty("No fence device is configured"), pages.controls());
}

function testsCard({ drills, drill_interval_ms: interval }, pages) {
  const failures = (drill) => drill.checks.filter((check) => !check.ok);
  const ordered = [...drills].sort((a, b) => failures(b).length - failures(a).length || b.at_s - a.at_s);
  const rows = pages.slice(ordered).map((drill) => [
    h("strong", null, drill.device),
    [testResult(drill), failures(drill).map((check) => [
      h("p", { class: "detail" }, `${check.action}${check.target && ` of ${check.target}`}: ${check.reason}`), remedy(check.remedy),
    ])],
    drill.node, moment(drill.at_s * 1000), duration(drill.exec_ms),
  ]);
  const schedule = interval ? `Devices are tested every ${shortDuration(interval)}.` : "Regular tests are off.";
  return card("Device tests",
    h("p", { class: "muted" }, `${schedule} A test switches nothing.`),
    rows.length ? recordTable("Device tests", ["Device", "Result", "From", "When", "Took"], rows) : empty("No device has been tested yet"),
    pages.controls());
}

function historyCard(history, pages) {
  const rows = pages.slice([...history].sort((a, b) => b.at_s - a.at_s)).map((event) => [
    h("strong", null, `${event.action} of ${event.target}`),
    [badge(...RESULTS[event.state]), event.reason && h("p", { class: "detail" }, event.reason)],
    moment(event.at_s * 1000),
    event.device === BY_HAND ? "an operator" : [event.device, event.executor].filter(Boolean).join(" on "),
    h("span", { class: "detail" }, `${event.client} on ${event.origin}${event.cause && `: ${event.cause}`}`),
    event.state === "pending" ? null : duration(event.exec_ms),
  ]);
  return card("History",
    rows.length ? recordTable("Fencing history", ["Request", "Result", "When", "Done by", "Asked by", "Took"], rows) : empty("No node has been fenced"),
    pages.controls());
}
