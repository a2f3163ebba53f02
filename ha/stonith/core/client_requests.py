# SPDX-License-Identifier: GPL-2.0-or-later
"""Answers command-line tools: device lists, history, device tests, fencing status and manual confirmations."""

from __future__ import annotations

from msgspec.structs import replace

from ha.cib.language.node_names import node_key
from ha.lib.machine import Client, Message, Outbox
from ha.stonith.core.absent_peer import AbsentPeer
from ha.stonith.core.cluster import EVERY_STONITHD, Cluster
from ha.stonith.core.coordinator import Coordinator
from ha.stonith.core.device_queries import DeviceQueries
from ha.stonith.core.device_tests import DeviceTests
from ha.stonith.core.history import FenceLog
from ha.stonith.core.power_questions import PowerQuestions
from ha.stonith.core.readiness import findings, node_fencing, unchecked_slots
from ha.stonith.core.registry import Registry
from ha.stonith.msg import (
    ConfirmFenced,
    DrillDevices,
    DrillOrder,
    DrillsBegun,
    FenceHistory,
    FencingStatus,
    ForgetFenceHistory,
    GetFenceHistory,
    GetFencingStatus,
    ListDevices,
    MonitorDevice,
)


class ClientRequests:
    def __init__(
        self,
        outbox: Outbox,
        cluster: Cluster,
        registry: Registry,
        coordinator: Coordinator,
        log: FenceLog,
        device_tests: DeviceTests,
        queries: DeviceQueries,
        power: PowerQuestions,
        absent_peer: AbsentPeer,
    ) -> None:
        self._outbox = outbox
        self._cluster = cluster
        self._node = cluster.node
        self._registry = registry
        self._coordinator = coordinator
        self._log = log
        self._device_tests = device_tests
        self._queries = queries
        self._power = power
        self._absent_peer = absent_peer

    def on_request(self, client: Client, message: Message) -> None:
        match message:
            case ConfirmFenced():
                self._coordinator.confirm(message.request_id, message.target, client)
            case ListDevices():
                self._queries.list_devices(client, message)
            case MonitorDevice():
                self._queries.monitor(client, message)
            case GetFenceHistory():
                self._outbox.reply(client, self.history(message.request_id, message.target))
            case ForgetFenceHistory():
                message = replace(message, target=node_key(message.target))
                self._log.forget(message.target)
                self._outbox.send(EVERY_STONITHD, message)
                self._outbox.reply(client, self.history(message.request_id, ""))
            case DrillDevices(request_id=request_id, device=device):
                order = f"{client.program} {self._node} {self._outbox.now} {request_id}"
                begun = DrillsBegun(request_id=request_id, order=order, expected=self._device_tests.expected(device))
                self._outbox.reply(client, begun)
                self._outbox.send(EVERY_STONITHD, DrillOrder(order=order, device=device))
                self._device_tests.on_test_request(order, device)
            case GetFencingStatus():
                self._outbox.reply(client, self._status(message.request_id))
            case _:
                self._outbox.log("warning", f"ignoring unexpected {type(message).__name__} from {client.program}")

    def history(self, request_id: str, target: str) -> FenceHistory:
        """Return the finished and pending fencings of `target`, or of all nodes for ""."""
        target = node_key(target)
        pending = [event for event in self._coordinator.pending() if target in ("", event.target)]
        return FenceHistory(request_id=request_id, events=[*self._log.of(target), *pending])

    def _status(self, request_id: str) -> FencingStatus:
        configuration = self._registry.configuration
        nodes = sorted({*configuration.targets, *self._cluster.members})
        unix_s = self._cluster.unix_s
        options = configuration.options
        return FencingStatus(
            request_id=request_id,
            enabled=options.enabled,
            nodes=node_fencing(self._registry, self._log, nodes),
            drills=self._device_tests.current_results(),
            findings=list(findings(self._registry, self._device_tests, self._cluster, nodes, unix_s)),
            drill_interval_ms=options.drill_interval_ms,
            disarmed_until_s=options.disarmed_until_s if options.disarmed_at(unix_s) else 0,
            held=self._coordinator.held(),
            orders=list(self._device_tests.answered),
            watchdogs=self._registry.armed(),
            power_off_detection=self._power.obstacles(),
            sbd_lease_waits=self._registry.sbd.lease_waits(),
            sbd_lease_obstacles=self._registry.sbd.lease_obstacles(),
            power_off_limits=self._power.limits(),
            missing_proof=dict(self._absent_peer.missing_proof),
            sbd_slots=self._registry.sbd.slots(),
            sbd_unchecked_slots=unchecked_slots(self._registry, self._cluster.members),
        )
