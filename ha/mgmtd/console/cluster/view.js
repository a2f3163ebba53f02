// SPDX-License-Identifier: GPL-2.0-or-later
// The cluster view. Each change of the store renders it again, and `patch` keeps what has not changed.

import { addLink } from "../actions.js";
import { badge, empty, loading } from "../components.js";
import { announce, h, patch, recoverFocus } from "../dom.js";
import { count } from "../format.js";
import { acceptedCard, problemsCard } from "../problems.js";
import { clusterReadiness } from "../readiness.js";
import { may, store, subscribe } from "../store.js";
import { glanceCard, PHONE } from "./glance.js";
import { nodeItem, overview, pingNodes, resourceList } from "./picture.js";
import { arrange } from "./placement.js";
import { Playground } from "./playground.js";
import { activity, figures, health, uncheckedCard } from "./summary.js";

const IDLE_PLACE = "";
/** No node has this name. */
const GLANCE_PLACE = " ";
const MANY_NODES = 8;
/** How many resources a list shows until it is expanded. */
const LIMITS = { fewNodes: 12, manyNodes: 5, idle: 12 };

/** The filter and the expanded lists outlast a visit to another view. */
let filter = "";
const expanded = new Set();

class ClusterView {
  #isScheduled = false;
  #spoken = "";

  constructor(container, signal) {
    this.container = container;
    const hasPlayground = store.session.playground && may("operator");
    this.playground = hasPlayground ? new Playground(() => this.schedule(), signal) : null;
  }

  /** Render before the next frame, once for any number of changes. */
  schedule() {
    if (this.#isScheduled) return;
    this.#isScheduled = true;
    requestAnimationFrame(() => {
      this.#isScheduled = false;
      if (this.container.isConnected) this.render();
    });
  }

  render() {
    const { status } = store;
    const focused = document.activeElement;
    patch(this.container,
      h("div", { class: "page-header", "data-key": "header" },
        h("div", { class: "row title" }, h("h1", null, "Cluster"), status && this.healthBadge(status)),
        h("p", { class: "muted activity" }, status && activity(status))),
      status ? [this.top(status), acceptedCard(status.accepted), uncheckedCard(status), clusterReadiness(status)]
        : loading("Waiting for the cluster's status…"),
      this.playground?.bar(),
      status && this.placement(status));
    recoverFocus(focused);
  }

  /** On a phone the resources come first, because a few problems would fill its screen. */
  top(status) {
    if (!PHONE.matches) return [figures(status), problemsCard(status.problems)];
    return [glanceCard(status, this.expansion(GLANCE_PLACE)), problemsCard(status.problems), figures(status)];
  }

  healthBadge(status) {
    if (store.connection.state !== "live") return badge("neutral", "Last known state", "clock");
    const [tone, text, symbol] = health(status);
    const sentence = `Cluster: ${text}. ${count(status.problems.length, "problem")}.`;
    if (sentence !== this.#spoken) announce(sentence);
    this.#spoken = sentence;
    return badge(tone, text, symbol);
  }

  expansion(place) {
    const toggle = () => {
      if (!expanded.delete(place)) expanded.add(place);
      this.schedule();
    };
    return { toggle, isExpanded: expanded.has(place) };
  }

  list(units, place, limit) {
    return resourceList(units, place, { limit, ...this.expansion(place) });
  }

  setFilter(text) {
    const input = this.container.querySelector("input[type=search]");
    if (input.value !== text) input.value = text;
    filter = text;
    this.schedule();
  }

  placement(status) {
    const { places, idle } = arrange(status, filter);
    const isLarge = status.nodes.length > MANY_NODES;
    const limit = isLarge && places.length > 1 ? LIMITS.manyNodes : LIMITS.fewNodes;
    const oninput = (event) => this.setFilter(event.target.value);
    const nodes = places.map(({ node, units }) => nodeItem(node, {
      isDc: node.name === status.dc,
      links: store.links,
      content: units.length ? this.list(units, node.name, limit) : h("p", { class: "vacant muted" }, "No resources"),
      footer: this.playground?.controls(node.name),
    }));
    return h("section", { class: "stack placement", "data-key": "placement" },
      h("div", { class: "page-header" },
        h("h2", null, "Nodes and resources"),
        h("div", { class: "row" },
          status.mode === "crm" && [addLink("Add resource", "resource"), h("a", { class: "button", href: "#/constraints" }, "Constraints")],
          h("input", { type: "search", "aria-label": "Filter", placeholder: "Filter by name, agent or state", value: filter, oninput }))),
      isLarge && overview(status.nodes, (name) => this.setFilter(filter === name ? "" : name)),
      nodes.length > 0 && h("ul", { class: "plain network", "data-key": "network" }, nodes),
      pingNodes(store.links),
      idle.length > 0 && h("section", { class: "idle", "aria-label": "Not running" },
        h("h3", null, "Not running"), this.list(idle, IDLE_PLACE, LIMITS.idle)),
      h("div", { role: "status" }, !nodes.length && !idle.length && empty("Nothing matches the filter")));
  }
}

export function mount(container, { signal }) {
  const view = new ClusterView(container, signal);
  view.render();
  PHONE.addEventListener("change", () => view.schedule(), { signal });
  for (const field of ["status", "links", "connection"]) subscribe(field, () => view.schedule(), signal);
}
