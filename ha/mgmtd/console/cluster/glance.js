// SPDX-License-Identifier: GPL-2.0-or-later
// The resources in a few lines, for a phone. The picture of the nodes does not fit on its first screen.

import { button, lookOf, resourceLink } from "../components.js";
import { h } from "../dom.js";
import { count } from "../format.js";
import { icon } from "../icons.js";
import { fullCount, instanceCount, overallState, stateOn } from "../resource_states.js";
import { isHidden, urgency } from "./placement.js";

export const PHONE = matchMedia("(max-width: 700px)");
const LIMIT = 8;

/** Return the state of the resource as a whole. One on a single node has the state that the picture shows there. */
function stateOf(resource, status) {
  const node = fullCount(resource) <= 1 && status.nodes.find(({ name }) => name === resource.nodes[0]);
  return node ? stateOn(node, resource, status) : overallState(resource);
}

function whereabouts({ nodes, promoted }) {
  return [...promoted.map((name) => `${name} (promoted)`), ...nodes.filter((name) => !promoted.includes(name))].join(", ");
}

function row({ resource, state, isOverdue }) {
  const { tone, symbol } = isOverdue ? { tone: "error", symbol: "error" } : lookOf(state === "promoted" ? "started" : state);
  const word = isOverdue ? "stopped, should run" : state === "degraded" ? instanceCount(resource) : state;
  return h("li", { class: `resource ${tone}`, "data-key": resource.id },
    icon(symbol),
    h("div", { class: "resource-text" },
      resourceLink(resource.id),
      h("span", { class: tone === "ok" ? "visually-hidden" : "state-word" }, word),
      !resource.managed && h("span", { class: "state-word warning" }, "unmanaged"),
      h("span", { class: "about muted" }, whereabouts(resource))));
}

/** Return a card with the resources, those in trouble first. `toggle` switches between the first few and all. */
export function glanceCard(status, { isExpanded, toggle }) {
  const entries = status.resources.filter((resource) => !isHidden(resource))
    .map((resource) => ({ resource, state: stateOf(resource, status), isOverdue: resource.state === "stopped" && resource.wanted > 0 }))
    .sort((one, other) => urgency(one) - urgency(other) || other.isOverdue - one.isOverdue);
  return h("section", { class: "card glance", "data-key": "glance", "aria-label": "Resources" },
    h("h2", null, "Resources"),
    entries.length ? h("ul", { class: "plain" }, (isExpanded ? entries : entries.slice(0, LIMIT)).map(row))
      : h("p", { class: "muted" }, "No resources"),
    entries.length > LIMIT && button(isExpanded ? "Show fewer" : `Show all ${count(entries.length, "resource")}`, toggle, {
      kind: "quiet small", "aria-expanded": String(isExpanded),
    }));
}
