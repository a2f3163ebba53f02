// SPDX-License-Identifier: GPL-2.0-or-later
// Components that all views share. A tone is ok, warning, error, info or neutral.

import { url } from "./api.js";
import { h, recoverFocus, uniqueId } from "./dom.js";
import { icon } from "./icons.js";

const STATES = {
  online: ["ok"],
  started: ["ok"],
  promoted: ["info", "star"],
  degraded: ["warning"],
  standby: ["warning", "pause"],
  maintenance: ["warning", "pause"],
  pending: ["info", "clock"],
  starting: ["info", "clock"],
  stopping: ["info", "clock"],
  offline: ["neutral", "power"],
  stopped: ["neutral"],
  unclean: ["error"],
  lost: ["error"],
  failed: ["error"],
  blocked: ["error"],
  unknown: ["warning", "unknown"],
};

/** Return {tone, symbol} for the state of a node or resource. */
export function lookOf(state) {
  const [tone, symbol = tone] = Object.hasOwn(STATES, state) ? STATES[state] : ["neutral"];
  return { tone, symbol };
}

export function badge(tone, text, symbol = tone) {
  return h("span", { class: `badge ${tone}` }, icon(symbol), text);
}

export function stateBadge(state) {
  const { tone, symbol } = lookOf(state);
  return badge(tone, state, symbol);
}

/** `kind` is a list of classes: primary, danger, risky, quiet, small. Other options become attributes. */
export function button(label, onclick, { kind = "", ...attributes } = {}) {
  return h("button", { type: "button", class: `button ${kind}`, onclick, ...attributes }, label);
}

export function pageHeader(title, subtitle, ...actions) {
  return h("div", { class: "page-header" },
    h("div", null, h("h1", null, title), subtitle && h("p", { class: "muted" }, subtitle)),
    h("div", { class: "row" }, actions));
}

export function card(title, ...children) {
  return h("section", { class: "card" }, title && h("h2", null, title), children);
}

export function notice(tone, title, ...children) {
  return h("div", { class: `notice ${tone}` }, icon(tone), h("div", null, h("strong", null, title), children));
}

export function errorNotice(error, title = "The request failed") {
  return h("div", { role: "alert" }, notice("error", title, h("p", { class: "lines" }, error.message)));
}

export function empty(title, text) {
  return h("div", { class: "empty" }, h("strong", null, title), text && h("p", null, text));
}

export function loading(text = "Loading…") {
  return h("p", { class: "loading", role: "status" }, h("span", { class: "spinner" }), text);
}

/** Return a table that scrolls sideways within the page. Each row is an array of cells. */
export function table(label, headings, rows) {
  return h("div", { class: "scroll", role: "region", "aria-label": label, tabindex: 0 },
    h("table", null,
      h("thead", null, h("tr", null, headings.map((heading) => h("th", { scope: "col" }, heading)))),
      h("tbody", null, rows.map((cells) => h("tr", null, cells.map((cell) => h("td", null, cell)))))));
}

export function field(label, control) {
  control.id ||= uniqueId();
  return h("div", { class: "field" }, h("label", { for: control.id }, label), control);
}

export function checkbox(label, control) {
  return h("label", { class: "checkbox" }, control, " ", label);
}

/** Each option is [value, text]. */
export function select(attributes, options) {
  return h("select", attributes, options.map(([value, text]) => h("option", { value }, text)));
}

export function nodeLink(name) {
  return h("a", { href: url`#/nodes/${name}` }, name);
}

export function resourceLink(id) {
  return h("a", { href: url`#/resources/${id}` }, id);
}

/** Return `text` with commands as code: those in `backquotes`, and an `ha` command that ends it after a colon. */
export function prose(text) {
  const parts = text.replace(/: (ha [^`,;:()]+)$/, ": `$1`").split(/`([^`]+)`/);
  return parts.map((part, index) => (index % 2 ? h("code", null, part) : part));
}

/** Open a modal dialog and return {dialog, body, footer}. Closing removes it and restores the focus. */
export function openDialog(title) {
  const heading = h("h2", { id: uniqueId() }, title);
  const body = h("div", { class: "dialog-body stack" });
  const footer = h("div", { class: "dialog-footer" });
  const dialog = h("dialog", { "aria-labelledby": heading.id }, heading, body, footer);
  const opener = document.activeElement;
  dialog.addEventListener("close", () => {
    dialog.remove();
    recoverFocus(opener);
  });
  document.body.append(dialog);
  dialog.showModal();
  return { dialog, body, footer };
}
