// SPDX-License-Identifier: GPL-2.0-or-later
// The picture of the cluster: nodes on their network, each with its resources.

import { chooseAction } from "../actions.js";
import { badge, button, lookOf, nodeLink, resourceLink, stateBadge } from "../components.js";
import { h } from "../dom.js";
import { count } from "../format.js";
import { icon } from "../icons.js";
import { fullCount, instanceCount, overallState } from "../resource_states.js";
import { may } from "../store.js";
import { urgency } from "./placement.js";

function actionsButton(collection, name, place = "") {
  return may("operator") && button(icon("more"), () => chooseAction(collection, name), {
    kind: "quiet small more",
    "aria-label": `Actions for ${name}`,
    "aria-haspopup": "dialog",
    "data-focus": `${collection} ${name} ${place}`,
  });
}

function link(id, place) {
  const element = resourceLink(id);
  element.dataset.focus = `link ${id} ${place}`;
  return element;
}

/** A clone has a row on several nodes, so its focus key includes the node. Another resource's focus moves with it. */
function focusPlace(resource, place) {
  return resource.nodes.length > 1 ? place : "";
}

function stateLabel(state, isOverdue) {
  if (state === "started") return h("span", { class: "visually-hidden" }, state);
  if (state === "promoted") return stateBadge(state);
  return h("span", { class: "state-word" }, isOverdue ? "stopped, should run" : state);
}

function resourceRow({ resource, state }, place) {
  const { id, agent, description, managed, wanted } = resource;
  const { tone, symbol } = lookOf(state === "promoted" ? "started" : state);
  const isOverdue = state === "stopped" && wanted > 0;
  return h("li", { class: `resource ${isOverdue ? "error" : tone}`, "data-key": id },
    icon(isOverdue ? "error" : symbol),
    h("div", { class: "resource-text", title: [id, agent, description].filter(Boolean).join("\n") },
      link(id, focusPlace(resource, place)),
      stateLabel(state, isOverdue),
      !managed && badge("warning", "unmanaged", "pause"),
      fullCount(resource) > 1 && h("span", { class: overallState(resource) === "degraded" ? "state-word warning" : "muted" }, instanceCount(resource)),
      h("span", { class: "about muted" }, description || agent.split(":").at(-1))),
    actionsButton("resources", id, focusPlace(resource, place)));
}

function unitItem({ group, instances }, place) {
  const rows = instances.map((instance) => resourceRow(instance, place));
  if (group === null) return rows;
  const where = focusPlace(instances[0].resource, place);
  return h("li", { class: "group", "data-key": `group ${group}` },
    h("div", { class: "resource neutral" },
      icon("group"), h("div", { class: "resource-text" }, link(group, where)), actionsButton("resources", group, where)),
    h("ul", { class: "plain", "aria-label": `Members of ${group}` }, rows));
}

/** Return the `number` most urgent members of a group, in the group's order. */
function mostUrgent(instances, number) {
  const chosen = new Set(instances.toSorted((one, other) => urgency(one) - urgency(other)).slice(0, number));
  return instances.filter((instance) => chosen.has(instance));
}

/** Return the first `limit` resources, or all of them, with a button that switches between the two. */
export function resourceList(units, place, { limit, isExpanded, toggle }) {
  const total = units.reduce((sum, unit) => sum + unit.instances.length, 0);
  const shown = [];
  let room = isExpanded ? total : limit;
  for (const unit of units) {
    if (room <= 0) break;
    shown.push({ ...unit, instances: mostUrgent(unit.instances, room) });
    room -= unit.instances.length;
  }
  return [
    h("ul", { class: "plain resources" }, shown.map((unit) => unitItem(unit, place))),
    total > limit && button(isExpanded ? "Show fewer" : `Show all ${count(total, "resource")}`, toggle, {
      kind: "quiet small expand", "aria-expanded": String(isExpanded),
    }),
  ];
}

/** Return [tone, text] for the links between the measuring node and `name`. */
function linkState(name, links) {
  if (links?.node === name) return ["ok", "measured from here"];
  const entries = Object.entries(links?.peers.find((peer) => peer.node === name)?.links ?? {});
  const down = entries.filter(([, isUp]) => !isUp).map(([path]) => path);
  if (!entries.length) return ["neutral", "no link data"];
  if (!down.length) return ["ok", `${count(entries.length, "link")} up`];
  if (down.length === entries.length) return ["error", `${count(entries.length, "link")} down`];
  return ["warning", `${down.join(", ")} down, ${entries.length - down.length} up`];
}

/** Return [tone, text] for the connection to a remote or guest node. */
function connectionState({ connection_host: host, lost }) {
  return host ? ["ok", `connected from ${host}`] : [lost ? "error" : "neutral", "not connected"];
}

function uplink(node, links) {
  const [tone, text] = node.kind === "cluster" ? linkState(node.name, links) : connectionState(node);
  return h("p", { class: `uplink ${tone}` }, h("span", null, text));
}

function stateOf(node) {
  return node.lost && node.state === "offline" ? "lost" : node.state;
}

/** Return all nodes of a large cluster at a glance. `choose(name)` is called for a click on one. */
export function overview(nodes, choose) {
  return h("ul", { class: "plain overview", "aria-label": "Overview of the nodes" }, nodes.map((node) => {
    const state = stateOf(node);
    const { tone, symbol } = lookOf(state);
    const word = h("span", { class: state === "online" ? "visually-hidden" : "state-word" }, state);
    return h("li", { class: tone, "data-key": node.name },
      button([icon(symbol), h("span", null, `${node.name} `, word)], () => choose(node.name), { kind: "small" }));
  }));
}

/** Return one node with its connection to the network. `content` is its resources, `footer` the playground's buttons. */
export function nodeItem(node, { isDc, links, content, footer }) {
  const state = stateOf(node);
  return h("li", { class: "station", "data-key": node.name },
    uplink(node, links),
    h("section", { class: `node ${lookOf(state).tone}`, "aria-label": `Node ${node.name}` },
      h("header", null,
        icon("node"),
        h("div", { class: "row" },
          h("h3", null, nodeLink(node.name)),
          stateBadge(state),
          isDc && h("span", { class: "tag", title: "Designated coordinator" }, "DC"),
          node.kind !== "cluster" && h("span", { class: "tag" }, node.kind),
          node.flags.filter((flag) => flag !== state).map((flag) => badge("warning", flag.replace("-", " ")))),
        actionsButton("nodes", node.name)),
      h("div", { class: "node-body" }, content),
      footer));
}

/** Return the ping nodes: outside addresses by which the nodes test their connectivity. */
export function pingNodes(links) {
  const peers = links?.peers.filter((peer) => peer.kind === "ping") ?? [];
  return peers.length > 0 && h("p", { class: "row muted" }, "Ping nodes:", peers.map(({ node, state }) =>
    (["up", "active"].includes(state) ? badge("ok", `${node} reachable`) : badge("error", `${node} unreachable`))));
}
