# SPDX-License-Identifier: GPL-2.0-or-later
"""The DC's copy of the status section: the state and the operation history of each node.

The DC is the only writer of the status, apart from attrd's transient attributes. So it changes its copy, and writes the
differences to the CIB. The format is Pacemaker's `node_state`.
"""

from __future__ import annotations

from collections.abc import Collection, Container, Iterable, Iterator, Mapping
from typing import Literal, NamedTuple

from lxml import etree
from msgspec import Struct

from ha.cib.language.history import (
    CONNECTION_HOST,
    FIRST_STARTS,
    LAST,
    LAST_FAILURE,
    SESSION,
    SHOWN,
    UNVERIFIED,
    WITHOUT_DEGRADATION,
    parse_transition_key,
)
from ha.cib.language.parse import parse_own
from ha.cib.language.restart_requests import REQUESTED, RESTART, restart_state
from ha.cib.language.survivor import ATTRIBUTE as SURVIVOR
from ha.cib.language.survivor import Survivor, parse_survivor
from ha.cib.language.values import boolean, integer
from ha.cib.model.document import attributes_of
from ha.crm.model.history import call_id, changed_s, is_held, is_promoted, leaves_active, shows_failure
from ha.crm.model.history_text import history_text
from ha.crm.model.restart_requests import with_restart_request
from ha.lrm.msg import Resource
from ha.pe.model.commitments import StopCommitment, read_commitment


class StatusWrite(NamedTuple):
    """One write to the CIB: either delete all elements that `xpath` selects, or merge `xml` into the status section."""

    operation: Literal["delete-all", "modify"]
    xpath: str
    xml: str


class Migration(NamedTuple):
    """A pending migrate_to. `entry_id` is the id of its lrm_rsc_op."""

    resource_id: str
    source: str
    target: str
    transition_key: str
    entry_id: str


class ShownOperation(NamedTuple):
    """An lrm_rsc_op that is only for display. It is not part of any history, so that no decision depends on it."""

    node: str
    resource: Resource
    entry: dict[str, str]


PATHS_AT_ONCE = 16
PATHS_LENGTH = 4_000
"""One deletion has at most PATHS_AT_ONCE paths with this total length, because cib rejects a longer XPath."""

SHUTDOWN = "shutdown"
"""The transient attribute with which a node requests its shutdown, as in Pacemaker."""

MAINTENANCE = "maintenance"

WITHOUT_HISTORY = "without-history"
"""Marks a displayed operation for which the lrm_resource was created. That must not be read as an empty history."""
_ONLY_FOR_DISPLAY = f"lrm_rsc_op/@{WITHOUT_HISTORY} and not(lrm_rsc_op[not(@crm-debug-origin='{SHOWN}')])"


GRACE = "takeover-grace"
"""The value of the node_state attribute `awaited` while the node's takeover grace is running."""


class ResourceRecord(Struct):
    """The history of one resource on one node."""

    resource: Resource
    operations: dict[str, dict[str, str]] = {}
    """The attributes of each lrm_rsc_op, by id. If it is empty, the resource's state is unknown and it may be active.
    """
    lock: str = ""
    """The Unix time since which shutdown-lock holds the resource for this node. "" and "0" mean that it is not locked.
    """
    unverified: str = ""
    """The attribute UNVERIFIED. A merge cannot delete an attribute, so it becomes "false" after it was "true"."""
    container: str | None = None
    """For the connection to a guest node: the resource in which the guest runs. "" if it is no longer a guest."""

    @property
    def is_unverified(self) -> bool:
        return self.unverified == "true"

    @property
    def pending_keys(self) -> set[str]:
        """The transition keys of the operations that may be running."""
        return {each.get("transition-key", "") for each in self.operations.values() if each.get("op-status") == "-1"}

    @property
    def has_result(self) -> bool:
        return any(entry.get("op-status") != "-1" for entry in self.operations.values())

    @property
    def is_locked(self) -> bool:
        return self.lock not in ("", "0")

    @property
    def is_restart_requested(self) -> bool:
        return restart_state(self.operations.get(self.resource.id + LAST, {})) == REQUESTED


class NodeRecord(Struct):
    """The node_state of one node."""

    id: str
    name: str = ""
    attributes: dict[str, str] = {}
    """The attributes of the element, except id and uname."""
    known: dict[str, ResourceRecord] = {}
    unread: bytes = b""
    """The history as XML, until `resources` is first used. Parsing 1,000 resources on 32 nodes at once would take a
    second.
    """
    highest_call_id: int = 0
    """No entry in the history has a higher call id."""
    failed: set[str] = set()
    """The resources that may have a last_failure entry."""
    shutting_down: bool = False
    """The attribute `shutdown` may be set, which makes the scheduler assume that the node is shutting down cleanly."""
    maintenance: set[str] = set()
    """The ids of the transient attributes that put the node in maintenance."""

    @property
    def resources(self) -> dict[str, ResourceRecord]:
        if self.unread:
            history, self.unread = parse_own(self.unread), b""
            for element in history.iterfind("lrm_resources/lrm_resource"):
                found = _read_resource(element)
                if not found.operations and element.xpath(_ONLY_FOR_DISPLAY):
                    continue
                self.known[element.get("id", "")] = found
                self.highest_call_id = max(self.highest_call_id, *map(call_id, found.operations.values()), 0)
                if f"{found.resource.id}{LAST_FAILURE}" in found.operations:
                    self.failed.add(found.resource.id)
        return self.known

    @property
    def is_history_parsed(self) -> bool:
        return not self.unread

    def is_active(self, resource_id: str) -> bool:
        record = self.resources.get(resource_id)
        return record is not None and leaves_active(record.operations.values())

    def active_resources(self) -> tuple[str, ...]:
        """Return the sorted ids of the resources that may be active on this node, without fence devices."""
        services = (name for name, each in self.resources.items() if each.resource.agent_class != "stonith")
        return tuple(sorted(filter(self.is_active, services)))

    def active_among(self, primitives: Container[str]) -> tuple[str, ...]:
        """Return the active resources that are one of `primitives`, or an instance of one."""
        return tuple(name for name in self.active_resources() if name.partition(":")[0] in primitives)

    def has_pending_probe(self) -> bool:
        return any(
            (entry.get("operation"), entry.get("interval"), entry.get("op-status")) == ("monitor", "0", "-1")
            for each in self.resources.values()
            for entry in each.operations.values()
        )

    def failures(self) -> Iterator[tuple[str, str]]:
        """Yield the primitive id and operation of each failure that is neither cleaned up nor recovered from.

        A probe that found its resource running is not a failure here, and neither is a degraded result.
        """
        resources = self.resources
        for name in sorted(self.failed & resources.keys()):
            operations = resources[name].operations
            entry = operations.get(f"{name}{LAST_FAILURE}")
            if not entry or not shows_failure(entry):
                continue
            if integer(entry.get("rc-code")) in WITHOUT_DEGRADATION and not _is_unexpected(entry):
                continue
            if not any(_recovers(other, entry) for other in operations.values()):
                yield name.partition(":")[0], entry.get("operation", "")

    @property
    def in_cluster(self) -> bool:
        return self.attributes.get("in_ccm") == "true"

    @property
    def is_remote(self) -> bool:
        """True for a remote node or a guest node."""
        return self.attributes.get("remote_node") == "true"

    @property
    def session(self) -> str:
        return self.attributes.get(SESSION, "")

    @property
    def connection_host(self) -> str:
        return self.attributes.get(CONNECTION_HOST, "")

    @property
    def container(self) -> str:
        """The resource in which this guest node runs, or "" for other nodes."""
        return self.attributes.get("container", "")

    @property
    def joined(self) -> bool:
        return self.attributes.get("join") == "member"

    @property
    def is_pending_recovery(self) -> bool:
        """True if the node is unreachable and its resources may not be started elsewhere yet."""
        return bool(self.attributes.get("awaited"))

    @property
    def is_down(self) -> bool:
        """True if the node is outside the cluster and known to run nothing."""
        return self.attributes.get("expected") == "down" and not self.is_pending_recovery

    @property
    def needs_confirmation(self) -> bool:
        """True if the node's resources are not recovered until it rejoins or an operator confirms that it is down."""
        return bool(self.confirmation_reason)

    @property
    def confirmation_reason(self) -> str:
        """Why the node's resources are not recovered until it rejoins or is confirmed down, or ""."""
        why = self.attributes.get("awaited", "")
        return "" if why == GRACE else why

    @property
    def commitment(self) -> StopCommitment | None:
        return read_commitment(self.attributes.get)

    @property
    def survivor(self) -> Survivor | None:
        return parse_survivor(self.attributes.get(SURVIVOR))

    @property
    def is_lost(self) -> bool:
        """True if the node is outside the cluster, and has neither shut down cleanly nor been fenced."""
        return not self.in_cluster and self.attributes.get("expected") == "member"


def _is_unexpected(degraded: Mapping[str, str]) -> bool:
    """Return True if a degraded result shows another role than its transition key expects."""
    key = parse_transition_key(degraded.get("transition-key"))
    return key is None or key.target_rc != WITHOUT_DEGRADATION[int(degraded["rc-code"])]


def _recovers(entry: Mapping[str, str], failure: Mapping[str, str]) -> bool:
    """Return True if the entry is a later success of a start, of a stop, or of the recurring operation that failed."""
    is_the_same = failure.get("interval", "0") != "0" and entry["id"] == failure.get("operation_key")
    return (
        (is_the_same or entry.get("operation") in ("start", "stop"))
        and entry.get("op-status") == "0"
        and entry.get("rc-code") in ("0", "8")
        and (call_id(entry), changed_s(entry)) > (call_id(failure), changed_s(failure))
    )


class Status:
    """A copy of the status section that tracks its changes. `take_writes` returns the writes that apply them to the
    CIB.
    """

    def __init__(self) -> None:
        self.nodes: dict[str, NodeRecord] = {}
        self._changed: dict[str, dict[str, set[str]]] = {}
        self._deleted: dict[str, None] = {}
        self._changed_states: set[str] = set()
        """The nodes whose own attributes have changed. The writes for other nodes omit the long FIRST_STARTS."""
        self._migrating: set[tuple[str, str]] = set()
        """The pairs of node and resource that may have a migrate_to. This index spares each probe and stop a full
        search.
        """
        self._restarting: set[tuple[str, str]] = set()
        """The pairs of node and resource that may have an open restart request."""
        self.shown: dict[str, ShownOperation] = {}
        """By transition key."""
        self._newly_shown: dict[str, ShownOperation] = {}
        """Those of them that `take_writes` has not returned yet."""
        self.shown_on: set[str] = set()
        """The nodes for which this copy has ever displayed an operation."""

    @classmethod
    def read(cls, section: etree._Element | None) -> Status:
        """Read a <status> element that cib has validated. None gives an empty status.

        The entries that are only for display are left out, and the first writes delete them.
        """
        status = cls()
        for state in section.iterfind("node_state") if section is not None else ():
            uname = state.get("uname") or state.get("id") or ""
            if not uname:
                continue
            first, history = status.nodes.get(uname), history_text(state)
            if first is not None and first.is_remote and b"<lrm_resource " not in history:
                # A DC of release 0.1.0 adds an empty node_state when it fences a remote node.
                status._delete(f"{_state_path(uname)}[@id!={xpath_literal(first.id)}]")
                continue
            record = NodeRecord(
                id=state.get("id", uname),
                name=uname,
                unread=history,
                shutting_down=state.find(f"transient_attributes//nvpair[@name='{SHUTDOWN}']") is not None,
            )
            record.attributes = {str(n): str(v) for n, v in state.attrib.items() if n not in ("id", "uname")}
            pairs = state.iterfind(f"transient_attributes//nvpair[@name='{MAINTENANCE}']")
            record.maintenance = {pair.get("id", "") for pair in pairs if boolean(pair.get("value"))}
            status.nodes[uname] = record
            if f'crm-debug-origin="{SHOWN}"'.encode() in record.unread:
                status.drop_shown(uname)
            if b"migrate_to" in record.unread:
                status._migrating.update((uname, name) for name in record.resources)
            if f' {RESTART}="{REQUESTED};'.encode() in history:
                status._read_restart_requests(uname)
        return status

    def _read_restart_requests(self, uname: str) -> None:
        """Index a node's requests. One names an earlier operation if a result has overtaken the operator's write."""
        for name, stored in self.nodes[uname].resources.items():
            if RESTART in (entry := stored.operations.get(name + LAST, {})):
                self._restarting.add((uname, name))
                self.put(uname, stored.resource, [entry], follows_gap=True)

    def restart_requests(self) -> set[tuple[str, str]]:
        """Return the node and the resource of each open restart request."""
        self._restarting = {
            place for place in self._restarting if (stored := self.find(*place)) and stored.is_restart_requested
        }
        return set(self._restarting)

    @property
    def cluster_nodes(self) -> dict[str, NodeRecord]:
        return {name: record for name, record in self.nodes.items() if not record.is_remote}

    @property
    def remote_nodes(self) -> dict[str, NodeRecord]:
        return {name: record for name, record in self.nodes.items() if record.is_remote}

    def router_of(self, uname: str) -> str:
        """Return the member through which a remote node was last reached, or the name of any other node."""
        record = self.nodes.get(uname)
        return record.connection_host if record is not None and record.is_remote else uname

    def held_by(self, members: Collection[str]) -> Survivor:
        """Return what these members have started or found running, themselves or on their remote nodes."""
        connected = [each for each in self.remote_nodes.values() if each.in_cluster and each.connection_host in members]
        histories = [
            (name, record.resources[name].operations.values())
            for record in (*(self.nodes[node] for node in members if node in self.nodes), *connected)
            for name in record.active_resources()
        ]
        return Survivor(
            frozenset(name for name, operations in histories if is_held(operations)),
            frozenset(name for name, operations in histories if is_promoted(operations)),
        )

    def migration_sources(self) -> list[tuple[str, ResourceRecord]]:
        """Return the node and the history of each resource that has a migrate_to entry, pending or finished."""
        found = [
            (node, stored)
            for node, name in sorted(self._migrating)
            if (stored := self.find(node, name)) is not None
            and any(entry.get("operation") == "migrate_to" for entry in stored.operations.values())
        ]
        self._migrating = {(node, stored.resource.id) for node, stored in found}
        return found

    def migrations(self) -> list[Migration]:
        return [
            Migration(
                stored.resource.id, node, entry.get("migrate_target", ""), entry.get("transition-key", ""), entry_id
            )
            for node, stored in self.migration_sources()
            for entry_id, entry in stored.operations.items()
            if (entry.get("operation"), entry.get("op-status")) == ("migrate_to", "-1")
        ]

    def node(self, uname: str, node_id: str) -> NodeRecord:
        """Return the record of a node, and create it if there is none."""
        if uname not in self.nodes:
            self.nodes[uname] = NodeRecord(id=node_id, name=uname)
        return self.nodes[uname]

    def set_state(self, uname: str, attributes: Mapping[str, str]) -> bool:
        """Set attributes of a node_state. Return True if any has changed."""
        record = self.nodes[uname]
        if all(record.attributes.get(name) == value for name, value in attributes.items()):
            return False
        record.attributes.update(attributes)
        self._changed_states.add(uname)
        self._changed.setdefault(uname, {})
        return True

    def put(
        self, uname: str, resource: Resource, entries: Iterable[Mapping[str, str]], *, follows_gap: bool = False
    ) -> bool:
        """Store lrm_rsc_op entries. Return True if any is new or different.

        An entry inherits the restart request of the one that it replaces; see `with_restart_request`.
        """
        record = self.nodes[uname]
        stored = record.resources.setdefault(resource.id, ResourceRecord(resource))
        changed = False
        for entry in entries:
            attributes = dict(entry)
            entry_id = attributes["id"]
            if (mark := stored.operations.get(entry_id, {}).get(RESTART)) is not None:
                attributes = with_restart_request(attributes, mark, follows_gap=follows_gap)
            if stored.operations.get(entry_id) != attributes:
                stored.operations[entry_id] = attributes
                if attributes.get("operation") == "migrate_to":
                    self._migrating.add((uname, resource.id))
                if entry_id.endswith(LAST_FAILURE):
                    record.failed.add(resource.id)
                record.highest_call_id = max(record.highest_call_id, call_id(attributes))
                self._changed.setdefault(uname, {}).setdefault(resource.id, set()).add(entry_id)
                changed = True
        return changed

    def show(self, key: str, operation: ShownOperation) -> None:
        """Display the running operation with this transition key, until `stop_showing` is called."""
        assert operation.entry["crm-debug-origin"] == SHOWN, "the entry would be read as history"
        self.shown[key] = self._newly_shown[key] = operation
        self._changed.setdefault(operation.node, {})
        self.shown_on.add(operation.node)

    def drop_shown(self, uname: str) -> None:
        """Delete the node's operations that an earlier copy has displayed."""
        histories = f"{_state_path(uname)}/lrm/lrm_resources/lrm_resource"
        entries = f"{histories}[not({_ONLY_FOR_DISPLAY})]/lrm_rsc_op[@crm-debug-origin='{SHOWN}']"
        self._delete(f"{histories}[{_ONLY_FOR_DISPLAY}]|{entries}")

    def stop_showing(self, key: str) -> None:
        """Delete a displayed operation, and the lrm_resource if only that operation needed it."""
        operation = self.shown.pop(key, None)
        if operation is None or self._newly_shown.pop(key, None) is not None:
            return
        path = _resource_path(operation.node, operation.resource.id)
        has_history = self.find(operation.node, operation.resource.id) is not None
        self._delete(f"{path}/lrm_rsc_op[@id={xpath_literal(operation.entry['id'])}]" if has_history else path)

    def set_lock(self, uname: str, resource_id: str, lock: str) -> None:
        self._set_field(uname, resource_id, "lock", lock)

    def set_container(self, uname: str, resource_id: str, container: str | None) -> None:
        self._set_field(uname, resource_id, "container", container)

    def set_unverified(self, uname: str, resource_id: str, is_unverified: bool) -> None:
        stored = self.find(uname, resource_id)
        if stored is not None and stored.is_unverified != is_unverified:
            self._set_field(uname, resource_id, "unverified", "true" if is_unverified else "false")

    def _set_field(self, uname: str, resource_id: str, field: str, value: str | None) -> None:
        stored = self.nodes[uname].resources.get(resource_id)
        if stored is not None and getattr(stored, field) != value:
            setattr(stored, field, value)
            self._changed.setdefault(uname, {}).setdefault(resource_id, set())

    def restore_history(self, newer: NodeRecord) -> None:
        """Make a node's history equal to that in a record of another copy."""
        uname, loaded = newer.name, self.nodes[newer.name].resources
        if FIRST_STARTS in newer.attributes:
            self.set_state(uname, {FIRST_STARTS: newer.attributes[FIRST_STARTS]})
        for name in [name for name in loaded if name not in newer.resources]:
            self.drop_resource(uname, name)
        for name, kept in newer.resources.items():
            operations = loaded[name].operations if name in loaded else {}
            for entry_id in [entry_id for entry_id in operations if entry_id not in kept.operations]:
                self.drop_operation(uname, name, entry_id)
            if newer.is_remote and name not in loaded and not kept.operations:
                self.mark_unknown(uname, kept.resource)
            self.put(uname, kept.resource, kept.operations.values(), follows_gap=True)
            self.set_lock(uname, name, kept.lock)
            self.set_container(uname, name, kept.container)
            self.set_unverified(uname, name, kept.is_unverified)

    def find(self, uname: str, resource_id: str) -> ResourceRecord | None:
        record = self.nodes.get(uname)
        return record.resources.get(resource_id) if record is not None else None

    def is_active(self, uname: str, resource_id: str) -> bool:
        return uname in self.nodes and self.nodes[uname].is_active(resource_id)

    def set_shutting_down(self, uname: str) -> None:
        """Note that the node's attribute `shutdown` is set. attrd has written it, so this causes no write."""
        self.nodes[uname].shutting_down = True

    def drop_operation(self, uname: str, resource_id: str, operation_id: str) -> bool:
        stored = self.find(uname, resource_id)
        if stored is None or stored.operations.pop(operation_id, None) is None:
            return False
        self._delete(f"{_resource_path(uname, resource_id)}/lrm_rsc_op[@id={xpath_literal(operation_id)}]")
        return True

    def drop_resource(self, uname: str, resource_id: str) -> bool:
        record = self.nodes.get(uname)
        if record is None or record.resources.pop(resource_id, None) is None:
            return False
        self._delete(_resource_path(uname, resource_id))
        return True

    def mark_unknown(self, uname: str, resource: Resource) -> None:
        """Leave an entry without operations for the resource, which means that it may be active on the node."""
        self.nodes[uname].resources.setdefault(resource.id, ResourceRecord(resource))
        self.drop_operations(uname, resource.id)
        for key in [key for key, each in self.shown.items() if (each.node, each.resource.id) == (uname, resource.id)]:
            self.stop_showing(key)  # it may have the mark WITHOUT_HISTORY
        self._changed.setdefault(uname, {}).setdefault(resource.id, set())

    def drop_operations(self, uname: str, resource_id: str) -> None:
        """Delete all operations of a resource, and keep its empty entry."""
        record = self.nodes[uname].resources[resource_id]
        if record.operations:
            record.operations = {}
            self._delete(f"{_resource_path(uname, resource_id)}/lrm_rsc_op")

    def drop_history(self, uname: str) -> bool:
        """Delete the whole history of a node. Return True if it had any."""
        record = self.nodes.get(uname)
        if record is None or not record.resources:
            return False
        record.resources.clear()
        record.highest_call_id = 0
        self._delete(f"{_state_path(uname)}/lrm")
        return True

    def drop_transient(self, uname: str) -> bool:
        record = self.nodes.get(uname)
        if record is None:
            return False
        record.shutting_down = False
        record.maintenance.clear()
        self._delete(f"{_state_path(uname)}/transient_attributes")
        return True

    def drop_shutdown(self, uname: str) -> bool:
        """Delete the node's attribute `shutdown`. Return True if it was set."""
        record = self.nodes.get(uname)
        if record is None or not record.shutting_down:
            return False
        record.shutting_down = False
        self._delete(f"{_state_path(uname)}/transient_attributes//nvpair[@name='{SHUTDOWN}']")
        return True

    def drop_node(self, uname: str) -> bool:
        if self.nodes.pop(uname, None) is None:
            return False
        self._changed.pop(uname, None)
        self._delete(_state_path(uname))
        return True

    @property
    def has_changes(self) -> bool:
        """True if the copy has changes that `take_writes` has not returned yet."""
        return bool(self._changed or self._deleted)

    @property
    def changed_resources(self) -> int:
        """The number of resource histories that the next write merges."""
        return sum(map(len, self._changed.values()))

    def take_writes(self) -> list[StatusWrite]:
        """Return the writes for all changes since the last call, in the required order: deletions first, then one
        merge.
        """
        writes = [StatusWrite("delete-all", paths, "") for paths in _joined(self._deleted)]
        if self._changed:
            section = etree.Element("status")
            for uname in sorted(self._changed):
                if uname in self.nodes:
                    self._append_state(section, uname, self._changed[uname])
            if len(section):
                writes.append(StatusWrite("modify", "", etree.tostring(section, encoding="unicode")))
        self._deleted, self._changed, self._newly_shown = {}, {}, {}
        self._changed_states = set()
        return writes

    def _append_state(self, section: etree._Element, uname: str, changed: Mapping[str, set[str]]) -> None:
        record = self.nodes[uname]
        state = etree.SubElement(section, "node_state", {"id": record.id, "uname": uname, **record.attributes})
        if uname not in self._changed_states:
            state.attrib.pop(FIRST_STARTS, "")
        lrm = etree.SubElement(etree.SubElement(state, "lrm", {"id": record.id}), "lrm_resources")
        elements: dict[str, etree._Element] = {}
        for resource_id in sorted(changed):
            stored = record.resources.get(resource_id)
            if stored is None:
                continue
            element = elements[resource_id] = etree.SubElement(lrm, "lrm_resource", _resource_attributes(stored))
            for entry_id in sorted(changed[resource_id]):
                if entry_id in stored.operations:
                    etree.SubElement(element, "lrm_rsc_op", stored.operations[entry_id])
                    _forget_ended_restart(stored.operations[entry_id])
        for _, resource, entry in (each for each in self._newly_shown.values() if each.node == uname):
            stored = record.resources.get(resource.id)
            if resource.id not in elements:
                attributes = _resource_attributes(stored or ResourceRecord(resource))
                elements[resource.id] = etree.SubElement(lrm, "lrm_resource", attributes)
            mark = {WITHOUT_HISTORY: "true"} if stored is None else {}
            etree.SubElement(elements[resource.id], "lrm_rsc_op", entry | mark)

    def _delete(self, path: str) -> None:
        self._deleted[path] = None


def _read_resource(element: etree._Element) -> ResourceRecord:
    resource = Resource(
        id=element.get("id", ""),
        agent_class=element.get("class", ""),
        agent_type=element.get("type", ""),
        provider=element.get("provider", ""),
    )
    operations = {
        op.get("id", ""): attributes_of(op)
        for op in element.iterchildren("lrm_rsc_op")
        if op.get("crm-debug-origin") != SHOWN
    }
    for entry in operations.values():
        _forget_ended_restart(entry)
    lock, unverified = element.get("shutdown-lock", ""), element.get(UNVERIFIED, "")
    return ResourceRecord(resource, operations, lock, unverified, element.get("container"))


def _forget_ended_restart(entry: dict[str, str]) -> None:
    """Drop an empty RESTART that the CIB has. Writing it again could overwrite an operator's new request."""
    if entry.get(RESTART) == "":
        del entry[RESTART]


def _resource_attributes(record: ResourceRecord) -> dict[str, str]:
    resource = record.resource
    attributes = {"id": resource.id, "class": resource.agent_class, "type": resource.agent_type}
    if record.container is not None:
        attributes["container"] = record.container
    optional = {"provider": resource.provider, "shutdown-lock": record.lock, UNVERIFIED: record.unverified}
    return attributes | {name: value for name, value in optional.items() if value}


def _joined(paths: Iterable[str]) -> Iterator[str]:
    """Combine paths into few XPath unions, because one cleanup can delete the history of thousands of resources."""
    together: list[str] = []
    for path in paths:
        if len(together) == PATHS_AT_ONCE or sum(map(len, together)) + len(path) > PATHS_LENGTH:
            yield "|".join(together)
            together = []
        together.append(path)
    if together:
        yield "|".join(together)


def _state_path(uname: str) -> str:
    return f"/cib/status/node_state[@uname={xpath_literal(uname)}]"


def _resource_path(uname: str, resource_id: str) -> str:
    return f"{_state_path(uname)}/lrm/lrm_resources/lrm_resource[@id={xpath_literal(resource_id)}]"


def xpath_literal(text: str) -> str:
    """Return an XPath 1.0 expression for a string. A string with both kinds of quote needs concat()."""
    if "'" not in text:
        return f"'{text}'"
    if '"' not in text:
        return f'"{text}"'
    return "concat(" + ', "\'", '.join(f"'{part}'" for part in text.split("'")) + ")"
