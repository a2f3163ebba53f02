// SPDX-License-Identifier: GPL-2.0-or-later
// Arrange the resources of a status by place: on each node, and not running.

import { fullCount, stateOn } from "../resource_states.js";

const STATE_ORDER = ["blocked", "failed", "unknown", "starting", "stopping"];

/** Return a test for texts that contain every word of `filter`, in any case. */
function matcher(filter) {
  const words = filter.toLowerCase().split(/\s+/).filter(Boolean);
  return (...texts) => {
    const text = texts.join(" ").toLowerCase();
    return words.every((word) => text.includes(word));
  };
}

/** A lower number is shown earlier, so that trouble is never behind "Show more". */
export function urgency({ state, resource }) {
  if (STATE_ORDER.includes(state)) return STATE_ORDER.indexOf(state);
  return STATE_ORDER.length + (resource.running < fullCount(resource) ? 0 : 1);
}

/** Return true for a running connection to a guest or a container. Its node, or the resource inside, stands for it. */
export function isHidden({ implicit, agent, state }) {
  return implicit && agent === "ocf:pacemaker:remote" && state === "started";
}

/** Join the members of each group into one unit. A clone of a single primitive needs no frame. */
function unitsOf(instances, memberCounts) {
  const units = new Map();
  for (const instance of instances) {
    const { id, parent, nodes, promoted } = instance.resource;
    const isPlainClone = memberCounts.get(parent) === 1 && (fullCount(instance.resource) > 1 || nodes.length > 1 || promoted.length > 0);
    const group = isPlainClone ? null : parent;
    const key = group ?? id;
    if (!units.has(key)) units.set(key, { key, group, instances: [], urgency: Infinity });
    const unit = units.get(key);
    unit.instances.push(instance);
    unit.urgency = Math.min(unit.urgency, urgency(instance));
  }
  return [...units.values()].sort((one, other) => one.urgency - other.urgency);
}

/**
 * Return {places: [{node, units}], idle: units} with what matches `filter`.
 *
 * A unit is {key, group, instances: [{resource, state}]}; `group` is null for a resource that stands alone.
 */
export function arrange(status, filter) {
  const matches = matcher(filter);
  const memberCounts = new Map();
  const onNodes = new Map(status.nodes.map((node) => [node.name, { node, instances: [] }]));
  const idle = [];
  const replicas = new Map(status.bundles.flatMap((bundle) => bundle.replicas).map((each) => [each.name, each]));
  for (const resource of status.resources) {
    if (isHidden(resource)) continue;
    const { id, parent, agent, description } = resource;
    memberCounts.set(parent, (memberCounts.get(parent) ?? 0) + 1);
    const hostOf = (name) => replicas.get(name)?.node ?? name;
    const hosts = [...new Set(resource.nodes.map(hostOf))].map((name) => onNodes.get(name)).filter(Boolean);
    for (const { node, instances } of hosts) {
      const state = stateOn(node, resource, status, resource.nodes.filter((name) => hostOf(name) === node.name));
      if (matches(id, parent, agent, description, state, node.name)) instances.push({ resource, state });
    }
    const { state } = resource;
    if (!hosts.length && matches(id, parent, agent, description, state)) idle.push({ resource, state });
  }
  const places = [...onNodes.values()]
    .sort((one, other) => (one.node.kind !== "cluster") - (other.node.kind !== "cluster"))
    .filter(({ node, instances }) => instances.length || matches(node.name, node.state))
    .map(({ node, instances }) => ({ node, units: unitsOf(instances, memberCounts) }));
  return { places, idle: unitsOf(idle, memberCounts) };
}
