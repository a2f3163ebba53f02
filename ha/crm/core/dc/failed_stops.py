# SPDX-License-Identifier: GPL-2.0-or-later
"""Decides whether a failed stop gets its node fenced, and bans the resource from that node.

Problem. Fencing ends a resource that cannot be stopped, but it cures neither a mistyped parameter nor a broken
installation. It also erases the node's failures, so the resource would return and get the node fenced at every boot.

Rule. A failed stop gets its node fenced, and leaves a stop ban there until a cleanup. It blocks the resource instead if

* it follows a probe that has found the resource misconfigured, so that the cluster has started nothing there;
* the node has a stop ban for the resource already; or
* the resource has never started with its parameters, and its stop has failed before on any node (`first_starts`).

In a cluster with tickets, the ban alone spares no node that has started the resource: another site relies on its end.

The history entry of such a stop gets the attribute SPARES_NODE, which the scheduler honours unless the stop has an
on-fail. The DC decides as it records the results, so of several stops that fail at once, only one is the first. The
record is on disk before the scheduler runs, and so outlasts the fencing of the DC itself.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping

from lxml import etree

from ha.cib.language.history import FIRST_STARTS, NOT_CONFIGURED, SPARES_NODE, spares_node
from ha.cib.language.stop_bans import StopBan, read_stop_bans, with_stop_bans
from ha.crm.core.dc.first_starts import FirstStarts
from ha.crm.core.dc.status_writer import StatusWriter
from ha.crm.core.member.configuration import KnownConfiguration
from ha.crm.model.first_starts import identity_of, primitive_id
from ha.crm.model.history import is_failure, is_held, last_operation
from ha.lrm.msg import OperationResult


class FailedStops:
    def __init__(self, configuration: KnownConfiguration, status: StatusWriter) -> None:
        self._configuration, self._status = configuration, status
        self._first_starts = FirstStarts(configuration, status)
        self._has_tickets = False

    def on_configuration(self, configuration: etree._Element) -> None:
        self._has_tickets = configuration.find("constraints/rsc_ticket") is not None

    def on_result(self, node: str, result: OperationResult, entries: Iterable[dict[str, str]]) -> None:
        """Judge a result before it is recorded, and add SPARES_NODE to its new history `entries` if the rule says so.

        A result that its node sends again gets the same decision.
        """
        if result.operation != "stop" or not is_failure(result):
            self._first_starts.on_result(node, result)
            return
        recorded = self._record_on(node)
        is_awaited = self._has_tickets and is_held(self._history(node, result))
        is_spared = (
            self._follows_misconfiguration(node, result)
            or (self._has_earlier_ban(node, result) and not is_awaited)
            or self._first_starts.record_failed_stop(node, result)
        )
        for entry in entries if is_spared else ():
            entry[SPARES_NODE] = entry["transition-magic"]
        on_fail = result.meta.get("on_fail", "").lower()
        if (on_fail == "fence" or not (on_fail or is_spared)) and self._gets_node_fenced(node, result):
            self._ban(node, result)
        if self._record_on(node) != recorded:
            self._status.make_durable()

    def lift_bans(self, resource_id: str, node: str) -> None:
        """Remove the stop bans of a resource on a node. "" stands for all resources, or all nodes."""
        name = resource_id.partition(":")[0]
        self._remove_bans([node] if node else self._status.copy.nodes, lambda banned: name in ("", banned))

    def drop_deleted(self) -> None:
        """Remove the stop bans of deleted resources, so that a new resource of the same name does not inherit them."""
        self._remove_bans(self._status.copy.nodes, lambda banned: not self._configuration.current.has(banned))

    def _follows_misconfiguration(self, node: str, result: OperationResult) -> bool:
        """Return True if the last operation is a probe that returned "not configured", or a stop that was spared."""
        last = last_operation(self._history(node, result))
        return (last.get("operation"), last.get("rc-code")) == ("monitor", str(NOT_CONFIGURED)) or spares_node(last)

    def _history(self, node: str, result: OperationResult) -> Iterable[Mapping[str, str]]:
        record = self._status.copy.find(node, result.resource.id)
        return record.operations.values() if record is not None else ()

    def _has_earlier_ban(self, node: str, result: OperationResult) -> bool:
        ban = self._bans_on(node).get(primitive_id(result))
        return ban is not None and ban.failed_stop != identity_of(node, result)

    def _gets_node_fenced(self, node: str, result: OperationResult) -> bool:
        """Return False if no machine is fenced, or if it is fenced for another reason than this resource."""
        configuration = self._configuration.current
        is_in_container = bool(self._status.copy.nodes[node].container) or "container" in result.meta
        is_of_connection = result.resource.is_connection or result.status == "not connected"
        is_configured = configuration.has(primitive_id(result))
        return configuration.options.fencing_enabled and is_configured and not (is_in_container or is_of_connection)

    def _ban(self, node: str, result: OperationResult) -> None:
        bans, name = self._bans_on(node), primitive_id(result)
        if name not in bans or self._has_earlier_ban(node, result):
            self._store(node, bans | {name: StopBan(identity_of(node, result), is_final=name in bans)})

    def _remove_bans(self, nodes: Iterable[str], is_selected: Callable[[str], bool]) -> None:
        for node in nodes:
            bans = self._bans_on(node)
            if any(map(is_selected, bans)):
                self._store(node, {name: ban for name, ban in bans.items() if not is_selected(name)})
                self._status.make_durable()

    def _bans_on(self, node: str) -> dict[str, StopBan]:
        return read_stop_bans(self._record_on(node))

    def _store(self, node: str, bans: dict[str, StopBan]) -> None:
        self._status.copy.set_state(node, {FIRST_STARTS: with_stop_bans(self._record_on(node), bans)})

    def _record_on(self, node: str) -> str:
        return self._status.copy.nodes[node].attributes.get(FIRST_STARTS, "")
