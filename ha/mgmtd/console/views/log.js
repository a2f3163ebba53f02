// SPDX-License-Identifier: GPL-2.0-or-later
// The newest lines of all nodes' logs. The filter is in the address, so that other pages can link to a search.

import { badge, button, card, checkbox, empty, field, nodeLink, notice, pageHeader, select } from "../components.js";
import { fill, h, patch, uniqueId } from "../dom.js";
import { count } from "../format.js";
import { may, subscribe } from "../store.js";
import { keepLoaded } from "./loader.js";
import { bullets } from "./parts.js";

const FOLLOW_MS = 2000;
const TONES = { warning: "warning", error: "error", critical: "error" };
const LEVELS = [["", "All"], ["notice", "Notice"], ["warning", "Warning"], ["error", "Error"]];
const PERIODS = [["", "Any"], ["600", "10 min"], ["3600", "1 hour"], ["86400", "24 hours"]];
const LIMITS = [["", "200"], ["500", "500"], ["2000", "2,000"]];
const CLOCK = new Intl.DateTimeFormat("en-GB", {
  day: "2-digit", month: "short", hour: "2-digit", minute: "2-digit", second: "2-digit", fractionalSecondDigits: 3,
});

export function mount(container, { signal }) {
  const subtitle = "The logs of all nodes, merged by time. Secrets are masked.";
  if (!may("operator")) {
    fill(container, pageHeader("Log", subtitle), card(null, empty("The log needs the role operator", "The incidents are open to every role.")));
    return;
  }
  const modules = h("datalist", { id: uniqueId() });
  const seenModules = new Set();
  const form = filterForm(new URLSearchParams(location.hash.replace(/^[^?]*/, "")), modules, signal);
  const follow = h("input", { type: "checkbox", onchange: () => follow.checked && lines.reload() });
  const region = h("div", { class: "stack" });
  let search = new AbortController();
  let lines = null;
  let shownQuery = null;
  fill(container,
    pageHeader("Log", subtitle, checkbox("Follow", follow), button("Refresh", () => lines.reload())), card(null, form), region);

  function render(answer) {
    for (const { module } of answer.lines) seenModules.add(module);
    patch(modules, [...seenModules].sort().map((value) => h("option", { value })));
    stayAtEnd(region);
    return excerptView(answer);
  }

  function load() {
    const query = String(new URLSearchParams([...new FormData(form)].filter(([, value]) => value)));
    if (query === shownQuery || signal.aborted) return;
    shownQuery = query;
    history.replaceState(null, "", query ? `#/log?${query}` : "#/log");
    search.abort();
    search = new AbortController();
    lines = keepLoaded(region, `/v1/log?${query}`, {
      what: "the log", signal: AbortSignal.any([signal, search.signal]), render, everyMs: FOLLOW_MS, isLive: () => follow.checked,
    });
  }

  form.addEventListener("change", load);
  form.addEventListener("submit", (event) => {
    event.preventDefault();
    load();
  });
  load();
}

function filterForm(given, modules, signal) {
  const choice = (name, options) => {
    const value = given.get(name) ?? "";
    const control = select({ name }, options.some(([known]) => known === value) ? options : [...options, [value, value]]);
    control.value = value;
    return control;
  };
  const input = (name, attributes) => h("input", { name, value: given.get(name), autocomplete: "off", ...attributes });
  const nodes = choice("node", [["", "All"]]);
  subscribe("status", (status) => {
    const listed = [...nodes.options].map(({ value }) => value);
    for (const { name, kind } of status.nodes) if (kind === "cluster" && !listed.includes(name)) nodes.add(new Option(name, name));
  }, signal);
  return h("form", { class: "toolbar log-filter", role: "search" },
    field("Text", input("text", { type: "search" })), field("Node", nodes),
    field("Module", input("module", { list: modules.id, size: 10, placeholder: "All" })), field("Least level", choice("level", LEVELS)),
    field("Age up to", choice("since_s", PERIODS)), field("Lines", choice("limit", LIMITS)),
    h("button", { class: "button" }, "Search"), modules);
}

/** Scroll to the newest line after the next drawing, unless the user has scrolled up to read. */
function stayAtEnd(region) {
  const list = region.querySelector(".log");
  if (list && list.scrollHeight - list.scrollTop - list.clientHeight > 8) return;
  queueMicrotask(() => {
    const drawn = region.querySelector(".log");
    drawn?.scrollTo(0, drawn.scrollHeight);
  });
}

/** The node's link is no tab stop: there would be one in each line. */
function lineView({ at_ms: at, node, module, pid, level, text }) {
  const tone = Object.hasOwn(TONES, level) ? TONES[level] : null;
  const stamp = new Date(at).toISOString();
  return h("li", { class: tone, "data-key": `${at} ${node} ${pid}` },
    h("time", { class: "muted", datetime: stamp, title: stamp }, CLOCK.format(at)),
    Object.assign(nodeLink(node), { tabIndex: -1 }),
    h("span", { title: `PID ${pid}` }, module),
    h("span", { class: "muted" }, tone ? badge(tone, level) : level),
    h("span", { class: "mono lines" }, text));
}

function excerptView({ lines, more, gaps }) {
  const amount = count(lines.length, "line");
  return [
    gaps.length > 0 && notice("info", "Some logs were not read in full", bullets(gaps)),
    lines.length ? [
      h("ol", { class: "plain log", "aria-label": "Log entries", tabindex: 0 }, lines.map(lineView)),
      h("p", { class: "muted" }, more ? `The newest ${amount}. To see older ones, narrow the filter or ask for more lines.` : `${amount}.`),
    ] : card(null, empty("No line matches", "Widen the filter, or turn on Follow to wait for one.")),
  ];
}
