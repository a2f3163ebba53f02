// SPDX-License-Identifier: GPL-2.0-or-later
// The list of constraints, with the way to their forms.

import { addLink, changeEvents, rowButtons } from "../actions.js";
import { url } from "../api.js";
import { card, empty, pageHeader } from "../components.js";
import { fill, h } from "../dom.js";
import { keepLoaded } from "../views/loader.js";
import { Pager } from "../views/paging.js";

function addLinks(resource) {
  return ["location", "colocation", "order"].map((kind) => addLink(`Add ${kind}`, kind, resource));
}

function item({ id, kind, text }) {
  return h("li", { "data-key": id },
    h("div", null, h("strong", null, text), h("p", { class: "muted" }, `${kind} · ${id}`)), rowButtons("constraints", id));
}

function list(path, signal) {
  const region = h("div", { class: "stack" });
  const pages = new Pager("constraints", 25, () => loaded.redraw());
  const loaded = keepLoaded(region, path, {
    what: "the constraints",
    signal,
    render: (all) => (all.length ? [h("ul", { class: "plain objects" }, pages.slice(all).map(item)), pages.controls()] : empty("No constraints")),
  });
  changeEvents.addEventListener("changed", loaded.reload, { signal });
  return region;
}

/** Return a card with the constraints of a resource, and of the group or clone around it. */
export function constraintsCard(resource, signal) {
  return card(null,
    h("div", { class: "page-header" }, h("h2", null, "Constraints"), h("div", { class: "row" }, addLinks(resource))),
    list(url`/v1/constraints?resource=${resource}`, signal));
}

export function mount(container, { signal }) {
  fill(container,
    h("a", { class: "back", href: "#/" }, "‹ Cluster"),
    pageHeader("Constraints", "Where resources run, with which others, and in which order.", addLinks()),
    card(null, list("/v1/constraints", signal)));
}
