# SPDX-License-Identifier: GPL-2.0-or-later
"""Restart: request it from the cluster (`ha.cib.language.restart_requests`), and find out how it has ended."""

from __future__ import annotations

import time
from collections.abc import Iterator

from lxml import etree
from msgspec import Struct

from ha.cib.language.history import LAST
from ha.cib.language.node_names import is_same_node
from ha.cib.language.restart_requests import REQUESTED, RESTART, WITHDRAWN, restart_mark, restart_state
from ha.cib.language.values import compare_versions
from ha.client.editing.editor import Editor
from ha.client.errors import ClientError
from ha.client.exit_codes import Exit
from ha.client.plan.deviations import fenced_for_stops, has_promoted, placements
from ha.client.plan.prediction import predict
from ha.client.source.cib import connect
from ha.client.source.idle import await_idle
from ha.client.source.workers import require_running_cluster
from ha.config.name_lists import listed
from ha.crm.model.history import leaves_active
from ha.crm.model.restart_requests import RESTARTS_SINCE
from ha.ipc.client import NotConnected
from ha.pe import view
from ha.pe.model.cluster import Cluster, Resource
from ha.pe.model.node import FEATURE_SET_ATTRIBUTE
from ha.root import Root


class LastOperation(Struct, frozen=True):
    """The latest operation of an instance that may be active."""

    node_id: str
    history: str
    """The instance's name in the status."""
    entry: dict[str, str]


class Restart(Struct, frozen=True):
    """A restart that the cluster can be asked for."""

    name: str
    node: str | None
    """Set if only a clone's instance on this node is restarted."""
    members: frozenset[str]
    """The primitives that must run afterwards."""
    operations: tuple[LastOperation, ...]
    """Those that get the request."""
    placements: dict[str, tuple[str, ...]] = {}
    """Where each primitive of the cluster has run before."""
    failures: frozenset[str] = frozenset()
    """The transition keys of the failures that were recorded before."""
    fencings: frozenset[str] = frozenset()
    """What `fenced_for_stops` has returned before."""

    @property
    def where(self) -> str:
        return f" on {self.node}" if self.node else ""

    def status_xml(self) -> str:
        """Return the request, as a <status> to merge into the CIB."""
        status = etree.Element("status")
        for each in self.operations:
            lrm = etree.SubElement(etree.SubElement(status, "node_state", id=each.node_id), "lrm", id=each.node_id)
            history = etree.SubElement(etree.SubElement(lrm, "lrm_resources"), "lrm_resource", id=each.history)
            mark = restart_mark(REQUESTED, each.entry)
            etree.SubElement(history, "lrm_rsc_op", {"id": each.entry["id"], RESTART: mark})
        return etree.tostring(status, encoding="unicode")


def prepare(editor: Editor, name: str, node: str | None) -> Restart:
    """Return the restart of a resource; with `node`, of a clone's instance there. Raises ClientError if there is none.

    A resource that is stopped and about to start, as in the middle of another restart, needs no request.
    """
    resource, node = editor.whole_resource(name), editor.node(node) if node else None
    _require_upgraded_members(editor.cluster, name)
    _require_known_places(resource, name)
    running = _running(resource, node)
    members = {part.xml_id for part in running} or _about_to_start(editor, resource, node)
    if not members:
        raise ClientError(Exit.NOT_RUNNING, f"{name} is not running{f' on {node}' if node else ''}: nothing to restart")
    node = node if resource.outermost.is_clone else None
    running = _running(resource, node)
    if any(map(view.is_blocked_by_failure, running)):
        raise ClientError(Exit.TRY_AGAIN, f"{name} is blocked by a failure", f"first run: ha resource cleanup {name}")
    if not resource.managed or not all(part.managed for part in running):
        raise ClientError(Exit.TRY_AGAIN, f"{name} is not managed now: the cluster neither stops nor starts it")
    places = {(each.id, part.xml_id) for part in running for each in part.active if node in (None, each.name)}
    operations = tuple(_last_operations(editor.cluster, places))
    failures = frozenset(each.element.get("transition-key", "") for each in editor.cluster.failed)
    fencings = frozenset(fenced_for_stops(editor.cluster))
    return Restart(name, node, frozenset(members), operations, placements(editor.cluster), failures, fencings)


def _require_upgraded_members(cluster: Cluster, name: str) -> None:
    """Refuse (75) if a member has an earlier release. It is then the DC, and would ignore the request."""
    versions = {node.name: node.attributes.get(FEATURE_SET_ATTRIBUTE) for node in view.present_members(cluster)}
    if older := [node for node, each in versions.items() if each and compare_versions(each, RESTARTS_SINCE) < 0]:
        text = f"{name} cannot be restarted in one step while an earlier release runs on {listed(older)}. "
        remedy = f"Finish the upgrade, or run: ha resource stop {name}, and then: ha resource start {name}"
        raise ClientError(Exit.TRY_AGAIN, text, remedy)


def _require_known_places(resource: Resource, name: str) -> None:
    """Refuse (75) while an instance may be active on a node whose history could not hold the request."""
    parts = list(view.instances(resource))
    if any(part.migration_target is not None or part.pending_action == "migrate_to" for part in parts):
        raise ClientError(Exit.TRY_AGAIN, f"{name} is migrating", "try again when that has ended")
    for part in (each for each in parts if not each.active):
        erased = resource.cluster.refreshed.get(part.xml_id, ())
        if any(map(view.is_there, erased)) or any(task == "monitor" for task, _ in part.in_flight):
            raise ClientError(Exit.TRY_AGAIN, f"{name} is being probed", "try again when that has ended")


def _running(resource: Resource, node: str | None) -> list[Resource]:
    """Return the resource's primitives that run on the node, or without one anywhere."""
    return [part for part in view.instances(resource) if any(node in (None, each.name) for each in part.active)]


def _about_to_start(editor: Editor, resource: Resource, node: str | None) -> set[str]:
    """Return the resource's primitives that the cluster will start. There are none if a probe may yet find one."""
    parts = {part.xml_id for part in view.instances(resource)}
    steps = predict(editor.cib.read(), int(time.time())).steps
    own = [step for step in steps if step.resource.partition(":")[0] in parts and node in (None, step.node)]
    if any(step.is_probe for step in own):
        return set()
    return {step.resource.partition(":")[0] for step in own if step.operation == "start"}


def _last_operations(cluster: Cluster, places: set[tuple[str, str]]) -> Iterator[LastOperation]:
    """Yield the last operations that show an instance as active, for these pairs of node id and primitive."""
    names = {node.id: node.name for node in cluster.nodes}
    for state in cluster.document.root.iterfind("status/node_state"):
        primitives = {part for node_id, part in places if is_same_node(state.get("uname"), names[node_id])}
        for history in state.iterfind("lrm/lrm_resources/lrm_resource") if primitives else ():
            name = history.get("id") or ""
            for element in history if name.partition(":")[0] in primitives else ():
                entry = {str(key): str(value) for key, value in element.attrib.items()}
                if entry.get("id") == name + LAST and leaves_active([entry]):
                    yield LastOperation(state.get("id") or "", name, entry)


def request(root: Root, restart: Restart, program: str) -> None:
    """Write the request. When this returns, it is on the members' disks. Raises ClientError."""
    require_running_cluster("a restart")
    cib = connect(root, program)
    try:
        written = cib.write_durable_status(restart.status_xml())
    finally:
        cib.close()
    if written.rc == Exit.NO_PRIVILEGE:
        raise ClientError(written.rc, f"ACLs do not let this user stop {restart.name}, and so not restart it either")
    if written.outcome == "unknown":
        raise ClientError(written.rc or Exit.ERROR, f"the restart may have been requested: {written.reason}")
    if written.outcome != "committed":
        raise ClientError(written.rc or Exit.ERROR, f"the restart was refused: {written.reason}")


def await_end(root: Root, restart: Restart, timeout_s: float) -> None:
    """Wait until the cluster is idle. Raises ClientError, with 124 after `timeout_s`; the restart then goes on."""
    with ClientError.wrapping(NotConnected, Exit.NOT_CONNECTED, f"the restart of {restart.name} goes on, but "):
        if not await_idle(root, time.monotonic() + timeout_s, unless_stalled=True):
            text = f"the cluster was still busy after {timeout_s:g} s, and goes on with the restart of {restart.name}"
            raise ClientError(Exit.TIMEOUT, text, "see ha status")


def check_outcome(editor: Editor, restart: Restart) -> list[str]:
    """Return a sentence for each fencing and failed start, and for each resource that has moved or changed its role.

    `editor` shows the idle cluster. Raises ClientError unless the resource has stopped, and runs again with its
    dependants.
    """
    _require_restarted(editor, restart)
    cluster = editor.cluster
    failed = [
        f"start of {each.resource_id} failed on {each.node.name}: {view.reason_of(each)}"
        for each in cluster.failed
        if each.element.get("operation") == "start" and each.element.get("transition-key", "") not in restart.failures
    ]
    now = placements(cluster)
    changed = {
        name: now[name] for name, before in restart.placements.items() if before and now.get(name, before) != before
    }
    reduced = sorted(name for name, nodes in changed.items() if len(nodes) < len(restart.placements[name]))
    if failed and reduced:
        text = f"{restart.name} runs again, but not all of {listed(reduced)} came back: {failed[0]}"
        raise ClientError(Exit.ERROR, text, f"see ha explain {reduced[0]}")
    for name in sorted(restart.members & changed.keys()):
        if has_promoted(restart.placements[name]) and not has_promoted(changed[name]):
            raise ClientError(Exit.ERROR, f"{name} runs again, but no instance is promoted", f"see ha explain {name}")
    fenced = sorted(fenced_for_stops(cluster) - restart.fencings)
    return [*fenced, *failed, *(f"{name} now runs on {', '.join(nodes)}" for name, nodes in changed.items() if nodes)]


def _require_restarted(editor: Editor, restart: Restart) -> None:
    name, where, remedy = restart.name, restart.where, f"see ha explain {restart.name}"
    resource = editor.resource(name)
    places = {(node.id, part.xml_id) for part in view.instances(resource) for node in part.active}
    earlier = {(each.node_id, each.history): each.entry for each in restart.operations}
    for each in _last_operations(editor.cluster, places):
        if (before := earlier.get((each.node_id, each.history))) is None:
            continue
        is_unchanged = each.entry.get("transition-key") == before.get("transition-key")
        if is_unchanged or each.entry["operation"] == "stop" or restart_state(each.entry) == WITHDRAWN:
            raise ClientError(Exit.ERROR, f"{name} did not stop{where}, and the restart is given up", remedy)
        if each.entry["operation"] == "monitor":
            text = f"{name} runs{where}, but a refresh has erased the record of whether it was restarted"
            raise ClientError(Exit.ERROR, text, "see ha log show")
    missing = restart.members - {part.xml_id for part in _running(resource, restart.node)}
    if missing and all(view.disabled(part) for part in view.instances(resource) if part.xml_id in missing):
        text = f"{listed(sorted(missing))} stays stopped, because it was disabled during the restart"
        raise ClientError(Exit.ERROR, text, f"to start it, run: ha resource start {name}")
    if missing == restart.members:
        raise ClientError(Exit.ERROR, f"{name} was stopped and does not run again{where}", remedy)
    if missing:
        text = f"{name} was stopped, and runs again{where} without {listed(sorted(missing))}"
        raise ClientError(Exit.ERROR, text, remedy)
