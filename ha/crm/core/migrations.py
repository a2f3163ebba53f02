# SPDX-License-Identifier: GPL-2.0-or-later
"""Live migrations on the DC. A migrate_to makes a resource active on a node that runs no agent for it (P1).

    1. the target is probed, with ARRIVES_FROM      it *expects* the resource, by its own LRM and so by the status
    2. the migrate_to is recorded, then given       the resource is *on its way*
    3. the migrate_to ends, or its node is down     it cannot come any more
    4. migrate_from, or else a probe or a stop      the target knows

Where a resource is expected it counts as active: for the policy engine, the takeover grace, a shutdown and the
watchdog's lease. Between 2 and 3 every probe and stop on the target carries ARRIVES_FROM again. So nothing depends on
what the source remembers afterwards, nor on anybody's clock.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from msgspec.structs import replace

from ha.cib.language.history import ANNOUNCED, NOT_RUNNING, parse_transition_key
from ha.crm.model.history import migrated_to
from ha.crm.model.status import Migration
from ha.lrm.msg import ARRIVES_FROM, OF_ONE_OPERATION
from ha.te.msg import RequestAction

if TYPE_CHECKING:
    from ha.crm.core.crmd import Crmd


class Migrations:
    def __init__(self, crmd: Crmd) -> None:
        self.crmd = crmd
        self._begun: set[str] = set()

    def requested(self, request: RequestAction) -> None:
        """Any action of the running transition."""
        if request.node not in self.crmd.context.members():
            return
        if request.task == "migrate_to":
            self._begun.add(request.resource["id"])
        elif request.task == "stop" and request.resource["id"] not in self._begun:
            there = self.crmd.status.copy.find(request.node, request.resource["id"])
            if there is not None and migrated_to(there.operations.values()):
                # The policy engine finishes what it finds half done, wherever the resource is wanted by now.
                self.crmd.scheduling.follow_up = "a migration of an earlier transition has finished"
        elif _is_once(request, "monitor") and self._was_sent_to(request.node, request.resource["id"]):
            # That it is not there is the result that is expected, and yet news: it was lost on its way.
            self.crmd.scheduling.follow_up = "the target of a migration was probed"

    def _was_sent_to(self, target: str, resource_id: str) -> bool:
        sent = (each for _, each in self.crmd.status.copy.senders() if each.resource.id == resource_id)
        return any(migrated_to(each.operations.values()) == target for each in sent)

    def transition_begins(self) -> None:
        self._begun = set()

    def on_their_way(self, resource_id: str = "", *, source: str = "", target: str = "") -> list[Migration]:
        """By the status; "" stands for any."""
        return [
            each
            for each in self.crmd.status.copy.migrations()
            if resource_id in ("", each.resource_id) and source in ("", each.source) and target in ("", each.target)
        ]

    def concern(self, node: str, resource_id: str) -> bool:
        """Whether the resource is on its way from the node, or to it: then its history there is not to be forgotten."""
        return any(node in (each.source, each.target) for each in self.on_their_way(resource_id))

    def marks(self, request: RequestAction) -> dict[str, str]:
        """Meta attributes for its order. What a probe or stop finds does not last while the resource is on its way."""
        if request.task in ("migrate_to", "migrate_from"):
            return {ANNOUNCED: "true"}
        if not _is_once(request, "monitor", "stop"):
            return {}
        coming = self.on_their_way(request.resource["id"], target=request.node)
        return {ARRIVES_FROM: coming[0].source} if coming else {}

    def may_begin(self, request: RequestAction) -> bool:
        """Whether the target of a migrate_to is with us, and expects the resource."""
        target = request.meta.get("migrate_target", "")
        return self.crmd.join.is_confirmed(target) and self.crmd.status.is_active(target, request.resource["id"])

    def source_is_down(self, node: str) -> None:
        """Nothing comes from there any more. What is decided already has not looked at the targets since."""
        for each in self.on_their_way(source=node):
            self.crmd.status.copy.drop_operation(node, each.resource_id, each.entry_id)
            self.crmd.scheduling.news(f"the migration of {each.resource_id} to {each.target} was interrupted")


def _is_once(request: RequestAction, *tasks: str) -> bool:
    """Whether it is one of these, and does not recur."""
    return request.task in tasks and request.meta.get("interval", "0") == "0"


def announcement(request: RequestAction) -> RequestAction:
    """The probe of its target that goes before a migrate_to, as a part of the same action."""
    key = parse_transition_key(request.transition_key)
    assert key is not None, "the transition engine gives every action a key"
    target = request.meta.get("migrate_target", "")
    meta = {name: value for name, value in request.meta.items() if name not in (*OF_ONE_OPERATION, "on_node_uuid")}
    return replace(
        request,
        task="monitor",
        node=target,
        attributes=request.attributes if request.target_attributes is None else request.target_attributes,
        transition_key=str(key._replace(target_rc=NOT_RUNNING)),
        target_rc=NOT_RUNNING,
        meta={**meta, "on_node": target, "timeout": str(request.timeout_ms), ARRIVES_FROM: request.node},
    )
