// SPDX-License-Identifier: GPL-2.0-or-later
// The buttons and links that remedy a problem. They follow from its code and its subjects, never from its text.
//
// A remedy is a function of {nodes, resources, problem, status} that returns controls. `nodes` and `resources` are the
// subjects that the cluster has. A control that the user's role does not allow is left out.

import { changeOptions, verbButton } from "./actions.js";
import { url } from "./api.js";
import { button } from "./components.js";
import { h } from "./dom.js";
import { drillButton, fenceTestButton } from "./drills.js";
import { may, store } from "./store.js";

/** A problem may have hundreds of subjects. Only the first ones get controls. */
const MAX_SUBJECTS = 3;

function link(role, label, href) {
  return may(role) && href !== location.hash && h("a", { class: "button small", href, "data-key": label }, label);
}

function verb(collection, name, subject, label, options) {
  return verbButton(collection, name, subject, { label, options, kind: "small" });
}

function has({ flags, state }, condition) {
  return state === condition || flags.includes(condition);
}

const logOf = (label, filter) => link("operator", label, `#/log?${new URLSearchParams(filter)}`);

const explain = ({ resources }) => resources.map((id) => link("viewer", `Explain ${id}`, url`#/resources/${id}`));
const showNodes = ({ nodes }) => nodes.map(({ name }) => link("viewer", `Show ${name}`, url`#/nodes/${name}`));
const incidents = () => link("viewer", "Show the incidents", "#/incidents");
const fencing = () => link("viewer", "Show fencing", "#/fencing");
const constraints = () => link("viewer", "Show the constraints", "#/constraints");
const addDevice = () => link("admin", "Add a fence device", "#/new/device");
const edit = ({ resources }) => resources.slice(0, 1).map((id) => link("admin", `Edit ${id}`, url`#/edit/resources/${id}`));
const editOptions = () => link("admin", "Edit the cluster options", "#/options");
const testFencing = () => fenceTestButton("small");
const drill = ({ resources }) => resources.slice(0, 1).map((id) => drillButton(id, `Drill ${id}`, "small"));
const cleanUp = ({ resources }) => resources.slice(0, 1).map((id) => verb("resources", "cleanup", id, `Clean up ${id}`));
const start = ({ resources }) => resources.slice(0, 1).map((id) => verb("resources", "start", id, `Start ${id}`));

function log({ nodes, resources }) {
  if (resources.length) return logOf("Show the log", { text: resources[0] });
  const [node] = nodes.filter(({ kind, state }) => kind === "cluster" && state !== "offline" && state !== "unclean");
  return logOf("Show the log", node ? { node: node.name } : { level: "warning" });
}

/** A roll ends its own standby, and so does the command that tests a new machine. */
function endStandby({ nodes, status }) {
  if (allProblems(status).some(({ code }) => code === "roll-unfinished")) return null;
  return nodes.filter((node) => has(node, "standby") && !has(node, "failed-tests"))
    .map(({ name }) => verb("nodes", "online", name, `End the standby of ${name}`));
}

function endMaintenance({ nodes }) {
  return nodes.filter((node) => has(node, "maintenance"))
    .map(({ name }) => verb("nodes", "maintenance", name, `End the maintenance of ${name}`, { on: false }));
}

/** Clear the moves and bans of the problem's resources: on its nodes, or on all if it names none. */
function clear({ nodes, resources, status }) {
  const placed = allProblems(status).filter(({ code }) => code === "placed-by-hand");
  const concerns = ({ subjects: [resource, node] }) =>
    resources.includes(resource) && (!nodes.length || nodes.some(({ name }) => name === node));
  return placed.filter(concerns).slice(0, MAX_SUBJECTS).map(({ subjects: [resource, node, constraint] }) => {
    const what = constraint.startsWith("cli-ban-") ? `ban of ${resource} from` : `move of ${resource} to`;
    return verb("resources", "clear", resource, `Clear the ${what} ${node}`, { node });
  });
}

/** A rehearsal's reasons name nodes that are not really lost. */
function confirmOff({ nodes }) {
  return nodes.filter((node) => node.lost).map(({ name }) => verb("nodes", "confirm", name, `Confirm ${name} as off`));
}

function unsetOption(label, name) {
  const open = () => changeOptions(label, { [name]: "" });
  return () => may("admin") && button(label, open, { kind: "small", "data-key": label });
}

const endClusterMaintenance = unsetOption("End the cluster's maintenance", "maintenance-mode");
const ifSubject = (subject, remedy) => (given) => given.problem.subjects.includes(subject) && remedy(given);

/** Each row has codes of docs/reference/problems.md, and their remedies. */
const TABLE = [
  [["node-standby"], [endStandby]],
  [["node-maintenance"], [endMaintenance]],
  [["cluster-maintenance"], [endClusterMaintenance]],
  [["all-stopped"], [unsetOption("Let the resources run", "stop-all-resources")]],
  [["placed-by-hand"], [clear]],
  [["kept-away", "not-allowed"], [constraints]],
  [["target-role"], [start]],
  [["operation-failed", "failed-too-often", "banned-after-stop", "check-retry", "resource-blocked"], [cleanUp, explain, log]],
  [["resource-not-running", "instances-missing", "not-promoted", "multiple-active", "action-blocked"], [explain]],
  [["resource-unavailable"], [explain, log]],
  [["check-failing", "monitor-slow", "monitor-timed-out"], [log, edit]],
  [["restart-loop", "stop-slow", "monitor-missing", "monitor-overdue", "resource-degraded", "replica-outdated"], [explain, log]],
  [["operation-retried"], [log]],
  [["resource-unmanaged", "shutdown-blocked", "check", "parameter", "missing-parameter", "parameter-value"], [edit]],
  [["unit-unusable", "program-missing", "file-missing", "validation-failed", "preflight-failed", "files-differ"], [drill]],
  [["agent", "enabled-at-boot", "mounted-at-boot", "port-taken", "port-blocked", "memory-too-small"], [drill]],
  [["account-differs", "package-differs", "configuration-differs", "certificate-expired"], [drill]],
  [["database-lacks", "replica-differs"], [drill]],
  [["no-failover", "promotion-unknown"], [explain, showNodes]],
  [["failover-suspended"], [endStandby, endMaintenance, ifSubject("maintenance-mode", endClusterMaintenance), clear, explain]],
  [["failover-needs-node", "link-down", "long-silence", "node-joining", "node-stopped"], [showNodes]],
  [["ping-node-down", "no-device-vote", "no-carrier", "no-interface"], [showNodes, log]],
  [["node-offline"], [incidents, showNodes]],
  [["node-unclean", "peer-unfenced", "fencing-failed"], [fencing, confirmOff]],
  [["node-unreachable", "recovery-delayed"], [incidents, confirmOff]],
  [["worker-down", "node-not-answering", "node-failed-standby", "disk-unwritable"], [showNodes, log]],
  [["no-dc", "dc-not-answering", "dc-backing-off", "no-progress", "actions-overdue", "scheduler-fails"], [log]],
  [["no-fencing", "no-fence-device"], [addDevice, editOptions]],
  [["node-unfenceable"], [testFencing, fencing]],
  [["fencer-offline", "fence-devices-invalid", "fencing-disarmed"], [fencing]],
  [["sbd-not-running", "sbd-disk-lost", "sbd-wrong-slot"], [fencing]],
  [["option", "option-conflict"], [editOptions]],
];
const REMEDIES = new Map(TABLE.flatMap(([codes, remedies]) => codes.map((code) => [code, remedies])));

/** Return the problems of a status, with the accepted ones. */
function allProblems({ problems, accepted }) {
  return [...problems, ...accepted.map(({ problem }) => problem).filter(Boolean)];
}

/**
 * Return the controls for a problem of the status, or for a reason of an explanation or a rehearsal.
 *
 * A reason may list its nodes separately, and names the resource that it is about after those that depend on it.
 */
export function remedyControls(problem, { isReason = false } = {}) {
  const { status } = store;
  if (!status || status.mode !== "crm" || !REMEDIES.has(problem.code)) return [];
  const subjects = [...problem.subjects, ...problem.nodes ?? []];
  const nodes = status.nodes.filter(({ name }) => subjects.includes(name)).slice(0, MAX_SUBJECTS);
  const isResource = (name) => status.resources.some(({ id, parent }) => id === name || parent === name);
  const resources = (isReason ? problem.subjects.toReversed() : problem.subjects).filter(isResource).slice(0, MAX_SUBJECTS);
  return REMEDIES.get(problem.code).flatMap((remedy) => remedy({ nodes, resources, problem, status })).filter(Boolean);
}
