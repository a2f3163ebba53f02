// SPDX-License-Identifier: GPL-2.0-or-later
// The state of a resource as every page shows it: as a whole, and on one node.

/** Return how many instances would run in a complete cluster. */
export function fullCount({ wanted, displaced }) {
  return wanted + displaced;
}

/** Return "2 of 3". */
export function instanceCount(resource) {
  return `${resource.running} of ${fullCount(resource)}`;
}

/** The status calls a clone started as soon as one instance runs. It is "degraded" until all of them do. */
export function overallState(resource) {
  return resource.state === "started" && resource.running < fullCount(resource) ? "degraded" : resource.state;
}

/** Return the state on a node of the status. `names` are the node's name and those of the bundle replicas on it. */
export function stateOn(node, resource, { actions }, names = [node.name]) {
  if (node.state === "unclean" || node.flags.includes("pending-recovery")) return "unknown";
  const { state } = resource.differing.find((each) => names.includes(each.node)) ?? resource;
  if (state !== "started") return state;
  // The CIB shows a resource as started while its stop runs, unless that is recorded as pending. `actions` has it.
  const isOwn = (action) => action.node === node.name && action.resource.split(":")[0] === resource.id;
  if (actions.some((action) => action.operation === "stop" && isOwn(action))) return "stopping";
  return resource.promoted.some((name) => names.includes(name)) ? "promoted" : state;
}
