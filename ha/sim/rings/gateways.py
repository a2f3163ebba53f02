# SPDX-License-Identifier: GPL-2.0-or-later
"""The two workers that the modules connect to. Killing one loses only the messages in flight.

A message from a module that docs/internals/cluster-layer.md does not list fails an assertion.
"""

from __future__ import annotations

from ha.ccm.msg import (
    MAX_MULTICAST_BYTES,
    ChangeNodes,
    ConfirmedDown,
    MembershipEvent,
    Multicast,
    NodesChanged,
    Synchronized,
)
from ha.heartbeat.msg import Deliver, NothingRuns, Transmit
from ha.machine import Connected, Effect, Event, Instant, Local, Lost, Outbox, Received, Remote, Stopping
from ha.sim.rings.channels import Channels
from ha.sim.rings.membership import Membership, event_of

FIXED_NODES = "this cluster layer cannot change the nodes of ha.cf"


class HeartbeatGateway:
    def __init__(self, node: str, channels: Channels) -> None:
        self._node = node
        self._outbox = Outbox()
        self._channels = channels
        self._nothing_runs = False
        channels.signed_on[node] = []

    def step(self, event: Event, now: Instant) -> list[Effect]:
        self._outbox.begin(now)
        node, channels = self._node, self._channels
        match event:
            case Connected(Local(module)) if module != "ccm":
                self._nothing_runs = self._nothing_runs and module != "crmd"
                channels.sign(node, module, up=True)
            case Lost(Local(module)) if module != "ccm":
                channels.sign(node, module, up=False)
            case Received(Local(module), Transmit() as message):
                channels.transmit(node, module, message)
            case Received(Local("crmd"), NothingRuns()):
                self._nothing_runs = True
            case Received(Remote(module=module), message):
                if module in channels.signed_on[node]:
                    self._outbox.send(Local(module), message)
            case Received(Local(module), message):
                raise AssertionError(f"{module} sends heartbeat an unexpected {message}")
            case Stopping() if self._nothing_runs:
                channels.connectivity.end(node, channels.connectivity.incarnation(node), "left")
        return self._outbox.take()


class CcmGateway:
    def __init__(self, node: str, membership: Membership) -> None:
        self._node = node
        self._outbox = Outbox()
        self._membership = membership
        self._view = membership.view_of(node)
        self._linked: list[str] = []

    def step(self, event: Event, now: Instant) -> list[Effect]:
        self._outbox.begin(now)
        match event:
            case Connected(Local(module)) if module != "heartbeat":
                self._linked.append(module)
                if self._view is not None:
                    self._outbox.send(Local(module), event_of(self._view))
            case Lost(Local(module)) if module in self._linked:
                self._linked.remove(module)
            case Received(Remote(), MembershipEvent(view=view) as message) if view is not None:
                self._view = view
                text = f"ring {view.id.instance} ({', '.join(view.names())}) {'with' if view.quorate else 'WITHOUT'}"
                self._outbox.log("notice", f"{text} quorum")
                for module in self._linked:
                    self._outbox.send(Local(module), message)
            case Received(Remote(module=module), message):
                if module in self._linked:
                    self._outbox.send(Local(module), message)
            case Received(Local(module), message):
                self._on_local_message(module, message)
        return self._outbox.take()

    def _on_local_message(self, module: str, message: object) -> None:
        node, membership = self._node, self._membership
        match module, message:
            case _, Multicast(to_module=to_module, body=body) if to_module == module:
                assert len(body) <= MAX_MULTICAST_BYTES, f"{module} multicasts {len(body)} bytes"
                membership.multicast(node, Deliver(from_node=node, from_module=module, body=body))
            case "cib", Synchronized(view=view):
                membership.synchronized(node, view)
            case "crmd", ConfirmedDown(nodes=targets):
                for target in targets:
                    membership.confirmed_down(node, target)
            case "crmd", ChangeNodes(request_id=request_id):
                self._outbox.send(Local(module), NodesChanged(request_id=request_id, refused=FIXED_NODES))
            case _:
                raise AssertionError(f"{module} sends ccm an unexpected {message}")
