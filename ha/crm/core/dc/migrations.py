# SPDX-License-Identifier: GPL-2.0-or-later
"""Live migrations.

Problem. A migrate_to makes a resource active on its target, although no agent has run there. If the source is lost
meanwhile, nothing in the target's history shows that the resource may be running.

Rule. The target is marked first, and the mark lasts until the target has checked for itself.

1. The DC probes the target with the meta attribute ARRIVES_FROM. The target's history now *expects* the resource.
2. The migrate_to is recorded in the CIB and then sent. The migration is *in flight*.
3. The migrate_to ends, or its source is down. The resource can no longer arrive.
4. A migrate_from, a probe or a stop on the target shows the real state.

An expected resource counts as active for the scheduler, the takeover grace, a shutdown and the watchdog lease. Between
steps 2 and 3, every probe and stop on the target carries ARRIVES_FROM again. So nothing depends on what the source
remembers, or on any clock.
"""

from __future__ import annotations

from msgspec.structs import replace

from ha.cib.language.history import ANNOUNCED, NOT_RUNNING, parse_transition_key
from ha.crm.core.dc.joins import Joins
from ha.crm.core.dc.status_writer import StatusWriter
from ha.crm.core.dc.triggers import Triggers
from ha.crm.core.member.membership import Membership
from ha.crm.model.history import migrated_to
from ha.crm.model.status import Migration, Status
from ha.lrm.msg import ARRIVES_FROM, OF_ONE_OPERATION
from ha.te.msg import RequestAction


class Migrations:
    def __init__(self, membership: Membership, status: StatusWriter, joins: Joins, triggers: Triggers) -> None:
        self._membership, self._status, self._joins, self._triggers = membership, status, joins, triggers
        self._requested: set[str] = set()
        """The resources that the current transition migrates."""

    def on_transition_start(self) -> None:
        self._requested = set()

    def on_request(self, request: RequestAction) -> None:
        """Request a follow-up run if this action cleans up after the migration of an earlier transition."""
        if (request.router or request.node) not in self._membership.members:
            return
        name = request.resource.get("id", "")
        if request.task == "migrate_to":
            self._requested.add(name)
        elif request.task == "stop" and name not in self._requested:
            record = self._status.copy.find(request.node, name)
            if record is not None and migrated_to(record.operations.values()):
                # The scheduler first completes a half-done migration, wherever the resource belongs by now.
                self._triggers.request_follow_up("a migration of an earlier transition has finished")
        elif _is_one_shot(request, "monitor") and self._was_migrated_to(request.node, name):
            # "Not running" is the expected result of a probe, but here it means that the resource was lost in transit.
            self._triggers.request_follow_up("the target of a migration was probed")

    def _was_migrated_to(self, target: str, resource_id: str) -> bool:
        sources = (each for _, each in self._status.copy.migration_sources() if each.resource.id == resource_id)
        return any(migrated_to(each.operations.values()) == target for each in sources)

    def in_flight(self, resource_id: str = "", *, source: str = "", target: str = "") -> list[Migration]:
        """Return the migrations that the status shows as pending. An empty argument matches any value."""
        return [
            each
            for each in self._status.copy.migrations()
            if resource_id in ("", each.resource_id) and source in ("", each.source) and target in ("", each.target)
        ]

    def involves(self, node: str, resource_id: str) -> bool:
        """Return True if the resource is migrating from or to the node. Its history there must then be kept."""
        return any(node in (each.source, each.target) for each in self.in_flight(resource_id))

    def meta_attributes_for(self, request: RequestAction) -> dict[str, str]:
        """Return the extra meta attributes of an operation that is part of a migration or runs on its target."""
        if request.task in ("migrate_to", "migrate_from"):
            return {ANNOUNCED: "true"}
        if not _is_one_shot(request, "monitor", "stop"):
            return {}
        incoming = self.in_flight(request.resource["id"], target=request.node)
        return {ARRIVES_FROM: incoming[0].source} if incoming else {}

    def may_begin(self, request: RequestAction) -> bool:
        """Return True if the source of a migrate_to runs the resource, and its target has joined and expects it."""
        target, name, status = request.meta.get("migrate_target", ""), request.resource["id"], self._status.copy
        has_joined = self._joins.is_confirmed(status.router_of(target))
        return status.is_active(request.node, name) and has_joined and status.is_active(target, name)

    def on_source_down(self, node: str) -> None:
        """End the migrations from a node that is down, and schedule again so that their targets are probed."""
        for each in self.in_flight(source=node):
            self._status.copy.drop_operation(node, each.resource_id, each.entry_id)
            self._triggers.request_run(f"the migration of {each.resource_id} to {each.target} was interrupted")


def _is_one_shot(request: RequestAction, *tasks: str) -> bool:
    """Return True if the request is for one of these operations and does not recur."""
    return request.task in tasks and request.meta.get("interval", "0") == "0"


def target_probe(request: RequestAction, status: Status) -> RequestAction:
    """Return the probe of the target that precedes a migrate_to. tengine sees both as one action."""
    key = parse_transition_key(request.transition_key)
    assert key is not None, "the transition engine gives every action a key"
    target = request.meta.get("migrate_target", "")
    meta = {name: value for name, value in request.meta.items() if name not in (*OF_ONE_OPERATION, "on_node_uuid")}
    return replace(
        request,
        task="monitor",
        node=target,
        router=status.router_of(target),
        attributes=request.attributes if request.target_attributes is None else request.target_attributes,
        transition_key=str(key._replace(target_rc=NOT_RUNNING)),
        target_rc=NOT_RUNNING,
        meta={**meta, "on_node": target, "timeout": str(request.timeout_ms), ARRIVES_FROM: request.node},
    )
