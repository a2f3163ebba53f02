// SPDX-License-Identifier: GPL-2.0-or-later
// Small components that several of these views use.

import { nodeLink, prose, table } from "../components.js";
import { h } from "../dom.js";
import { duration } from "../format.js";
import { may, store } from "../store.js";

/** Return a row of figures. Each is [label, value], or falsy to be left out. */
export function figures(...pairs) {
  return h("dl", { class: "facts" },
    pairs.filter(Boolean).map(([label, value]) => h("div", null, h("dt", null, label), h("dd", null, value))));
}

/** Return a table whose rows become blocks of labelled values on a narrow screen. */
export function recordTable(label, headings, rows) {
  const region = table(label, headings, rows);
  region.classList.add("records");
  for (const cell of region.querySelectorAll("td:not(:empty)")) {
    cell.dataset.label = headings[cell.cellIndex];
    cell.append(h("div", null, [...cell.childNodes]));
  }
  return region;
}

/** Return a remedy as a paragraph. A command at its end is shown as code. */
export function remedy(text) {
  if (!text) return null;
  const quoted = text.replace(/(^|: )(ha [^`;]+)$/, "$1`$2`");
  return h("p", { class: "lines" }, h("span", { class: "muted" }, "Remedy: "), prose(quoted));
}

export function bullets(items) {
  return items.length ? h("ul", { class: "bullets" }, items.map((item) => h("li", null, item))) : null;
}

/** Return a moment, given in Unix milliseconds, in the browser's time zone. */
export function moment(ms) {
  const date = new Date(ms);
  const text = date.toLocaleString("en-GB", { dateStyle: "medium", timeStyle: "medium" });
  return h("time", { datetime: date.toISOString(), title: date.toISOString() }, text);
}

/** Return "1 h" in place of "1 h 0 min". */
export function shortDuration(ms) {
  return duration(ms).replace(/ 0 \w+$/, "");
}

/** Return "a, b, c and 5 more". `total` counts names that the list lacks, too. */
export function someNames(names, limit = 6, total = names.length) {
  const shown = names.slice(0, limit);
  return shown.join(", ") + (total > shown.length ? ` and ${total - shown.length} more` : "");
}

/** Return names with their values, or the text `nothing`. Each row is [name, value, remark]. */
export function pairList(label, rows, nothing) {
  if (!rows.length) return h("p", { class: "muted" }, nothing);
  return h("dl", { class: "pairs", "aria-label": label }, rows.map(([name, value, remark]) => h("div", null,
    h("dt", null, name),
    h("dd", null, h("span", { class: "mono lines" }, value || '""'), remark ? h("small", { class: "muted" }, remark) : null))));
}

/** Return a link to the log with this filter, if the user may read it. */
export function logLink(text, filter) {
  return may("operator") && h("a", { href: `#/log?${new URLSearchParams(filter)}` }, text);
}

/** Like `someNames`, with a link to the page of each node. A bundle's replica has no page. `remarkOn(name)` follows it. */
export function someNodes(names, { limit = 6, remarkOn = () => null } = {}) {
  const hasPage = (name) => store.status?.nodes.some((node) => node.name === name) ?? true;
  const shown = names.slice(0, limit).map((name, index) => [
    index > 0 && ", ", hasPage(name) ? nodeLink(name) : name, remarkOn(name),
  ]);
  return [shown, names.length > limit && ` and ${names.length - limit} more`];
}
