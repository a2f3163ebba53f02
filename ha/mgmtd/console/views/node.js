// SPDX-License-Identifier: GPL-2.0-or-later
// One node: its state, problems, what its loss would do, its resources, attributes, links and workers.

import { actionBar, verbButton } from "../actions.js";
import { url } from "../api.js";
import { badge, card, nodeLink, notice, pageHeader, resourceLink, stateBadge, table } from "../components.js";
import { fill, h, patch } from "../dom.js";
import { problemCardsOf } from "../problems.js";
import { nodeReadiness } from "../readiness.js";
import { instanceCount, overallState, stateOn } from "../resource_states.js";
import { store, subscribe } from "../store.js";
import { keepLoaded } from "./loader.js";
import { Pager } from "./paging.js";
import { figures, logLink, pairList, recordTable } from "./parts.js";

/** No event reports a change of another node's links or workers. */
const REFRESH_MS = 5000;
const KINDS = { cluster: "Cluster node", remote: "Remote node", guest: "Guest node" };

export function mount(container, { params: [name], signal }) {
  const [state, details] = [h("div", { class: "stack" }), h("div", { class: "stack" })];
  const actions = h("div", { class: "row" });
  const kind = h("span");
  const pages = new Pager("resources", 10, showState);
  fill(container, h("a", { class: "back", href: "#/" }, "‹ Cluster"), pageHeader(name, kind, actions), state, details);

  function showState() {
    const { status } = store;
    const node = status.nodes.find((each) => each.name.toLowerCase() === name.toLowerCase());
    patch(actions, node && actionBar("nodes", name, verbButton("nodes", usualVerb(node), name)));
    patch(kind, node && KINDS[node.kind]);
    patch(state, node && [
      stateCard(node, status), problemCardsOf([node.name], status), nodeReadiness(node, status), resourcesCard(node, status, pages),
    ]);
  }

  subscribe("status", showState, signal);
  keepLoaded(details, url`/v1/nodes/${name}/details`, { what: "the node's details", signal, render: detailsView, everyMs: REFRESH_MS });
}

function usualVerb({ state, flags }) {
  return [state, ...flags].some((each) => each === "standby" || each === "maintenance") ? "online" : "standby";
}

function stateCard(node, status) {
  const log = node.kind === "cluster" && logLink("Show its log", { node: node.name });
  const states = [node.state, ...(node.lost && node.state !== "unclean" ? ["lost"] : []), ...node.flags];
  return card(null, figures(
    ["State", h("span", { class: "row" }, states.map(stateBadge), status.dc === node.name && badge("info", "DC", "star"))],
    ["Release", node.release ?? "not known"],
    node.kind === "cluster" && ["Cluster layer", status.cluster_layer],
    node.connection_host && ["Connected from", nodeLink(node.connection_host)],
    node.reason && ["Reason", node.reason],
    log && ["Log", log]));
}

function resourcesCard(node, status, pages) {
  const active = status.resources.filter((resource) => node.resources.includes(resource.id));
  const rows = pages.slice(active).map((resource) => [
    resourceLink(resource.id),
    [stateBadge(node.lost ? "unknown" : stateOn(node, resource, status)),
      overallState(resource) === "degraded" && h("span", { class: "state-word warning" }, ` ${instanceCount(resource)} run in the cluster`)],
    resource.agent, resource.parent && resourceLink(resource.parent),
  ]);
  return card("Resources",
    rows.length ? recordTable("Resources", ["Resource", "State", "Agent", "Part of"], rows) : h("p", { class: "muted" }, "No resource is active here."),
    pages.controls());
}

function detailsView({ name, attributes, links, workers, unknown }) {
  const pairs = attributes.map((each) => [each.name, each.value, each.transient && "until the node leaves the cluster"]);
  const cards = [card("Attributes", pairList("Attributes", pairs, "None is set.")), links && linksCard(name, links)];
  return [
    unknown.map((text) => notice("info", "Some details are missing", h("p", null, text))),
    h("div", { class: "columns top-aligned", "data-key": "cards" },
      workers ? [h("div", { class: "stack" }, cards), workersCard(workers)] : cards),
  ];
}

function linksCard(name, { node: observer, peers }) {
  const isOwn = observer.toLowerCase() === name.toLowerCase();
  const rows = peers.flatMap(({ node, kind, links }) => {
    const peer = () => (kind === "ping" ? `${node} (ping node)` : nodeLink(isOwn ? node : observer));
    const known = Object.entries(links).map(([link, isUp]) => [
      peer(), h("span", { class: "mono detail" }, link), isUp ? badge("ok", "up") : badge("error", "down"),
    ]);
    return known.length ? known : [[peer(), h("span", { class: "muted" }, "No link is reported."), stateBadge("unknown")]];
  });
  return card("Links",
    !isOwn && h("p", { class: "muted" }, `As ${observer} sees them.`),
    rows.length ? table("Links", ["Peer", "Link", "State"], rows) : h("p", { class: "muted" }, "There is no link to another node."),
    store.status?.cluster_layer === "corosync" && h("p", { class: "muted" },
      "These are corosync's link numbers. For their addresses, run ", h("code", null, "corosync-cfgtool -s"), " on the node."));
}

function workersCard(workers) {
  const rows = workers.map(({ name, state, is_down: isDown, pid, restarts }) => [
    name, badge(isDown ? "error" : state === "running" ? "ok" : "neutral", state), pid ?? "–", restarts,
  ]);
  return card("Workers", h("div", { class: "compact" }, table("Workers", ["Worker", "State", "PID", "Restarts"], rows)),
    h("p", { class: "muted" }, "Some workers run only on the DC, or on demand."));
}
