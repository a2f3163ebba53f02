# SPDX-License-Identifier: GPL-2.0-or-later
"""What programs ask of stonithd: devices, history, drills, readiness; and a person's word that a node is down."""

from __future__ import annotations

from msgspec.structs import replace

from ha.cib.language.node_names import node_key
from ha.machine import Client, Message, Outbox
from ha.stonith.core.cluster import EVERY_STONITHD, Cluster
from ha.stonith.core.drills import DrillMaster
from ha.stonith.core.history import FenceLog
from ha.stonith.core.leader import Leader
from ha.stonith.core.readiness import findings, node_fencing
from ha.stonith.core.registry import Registry
from ha.stonith.msg import (
    ConfirmFenced,
    Devices,
    DrillDevices,
    DrillOrder,
    DrillsBegun,
    FenceHistory,
    FencingStatus,
    ForgetFenceHistory,
    GetFenceHistory,
    GetFencingStatus,
    ListDevices,
)


class Questions:
    def __init__(
        self, outbox: Outbox, cluster: Cluster, registry: Registry, leader: Leader, log: FenceLog, drills: DrillMaster
    ) -> None:
        self._outbox = outbox
        self._cluster = cluster
        self._node = cluster.node
        self._registry = registry
        self._leader = leader
        self._log = log
        self._drills = drills

    def asked(self, client: Client, message: Message) -> None:
        match message:
            case ConfirmFenced():
                self._leader.confirm(message.request_id, message.target, client)
            case ListDevices():
                self._outbox.reply(
                    client, Devices(request_id=message.request_id, devices=self._devices(message.target))
                )
            case GetFenceHistory():
                self._outbox.reply(client, self._history(message.request_id, node_key(message.target)))
            case ForgetFenceHistory():
                message = replace(message, target=node_key(message.target))
                self._log.forget(message.target)
                self._outbox.send(EVERY_STONITHD, message)
                self._outbox.reply(client, self._history(message.request_id, ""))
            case DrillDevices(request_id=request_id, device=device):
                order = f"{client.program} {self._node} {self._outbox.now} {request_id}"
                begun = DrillsBegun(request_id=request_id, order=order, expected=self._drills.expected(device))
                self._outbox.reply(client, begun)
                self._outbox.send(EVERY_STONITHD, DrillOrder(order=order, device=device))
                self._drills.ordered(order, device)
            case GetFencingStatus():
                self._outbox.reply(client, self._status(message.request_id))
            case _:
                self._outbox.log("warning", f"ignoring unexpected {type(message).__name__} from {client.program}")

    def _devices(self, target: str) -> list[str]:
        if not target:
            watchdog = [self._registry.configuration.watchdog.id] if self._registry.armed() else []
            return [*self._registry.configuration.devices, *watchdog]
        return [device.id for device in self._registry.able(node_key(target))]

    def _history(self, request_id: str, target: str) -> FenceHistory:
        pending = [event for event in self._leader.pending() if target in ("", event.target)]
        return FenceHistory(request_id=request_id, events=[*self._log.of(target), *pending])

    def _status(self, request_id: str) -> FencingStatus:
        configuration = self._registry.configuration
        nodes = sorted({*configuration.node_attributes, *self._cluster.members})
        unix_s = self._cluster.unix_s
        options = configuration.options
        return FencingStatus(
            request_id=request_id,
            enabled=options.enabled,
            nodes=node_fencing(self._registry, self._log, nodes),
            drills=[drill for _, drill in sorted(self._drills.known.items())],
            findings=list(findings(self._registry, self._drills, self._cluster.members, nodes, unix_s)),
            drill_interval_ms=options.drill_interval_ms,
            disarmed_until_s=options.disarmed_until_s if options.disarmed_at(unix_s) else 0,
            held=self._leader.held(),
            orders=list(self._drills.answered),
            watchdogs=self._registry.armed(),
        )
