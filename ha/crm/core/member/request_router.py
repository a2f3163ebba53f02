# SPDX-License-Identifier: GPL-2.0-or-later
"""Routes the requests of programs to the crmd that can answer them, which is usually the DC, and the answers back."""

from __future__ import annotations

from collections.abc import Callable
from typing import TypeAlias

from msgspec import Struct
from msgspec.structs import replace

from ha.cib.language.node_names import node_key
from ha.crm.core.member.context import Context
from ha.crm.core.member.membership import Membership
from ha.crm.core.member.role import Role
from ha.crm.msg import (
    Absence,
    AddNode,
    ChecksTried,
    Cleanup,
    Done,
    DrillProgress,
    FailResource,
    FollowDrill,
    FollowTrial,
    GetState,
    NodeReport,
    Relay,
    Relayed,
    RemoveNode,
    State,
    Timeline,
    TrialResults,
    TryChecks,
    WatchTimeline,
)
from ha.lib.machine import Client, Local

Request: TypeAlias = (
    GetState | Cleanup | FailResource | AddNode | RemoveNode | WatchTimeline | FollowTrial | FollowDrill | TryChecks
)
Answer: TypeAlias = State | Done | Timeline | TrialResults | DrillProgress | ChecksTried

RELAY_WAIT_MS = 5_000
MAX_RELAYED = 256
THE_DC = "dc"
"""In place of a node name: the node that is currently the DC."""

RC_REFUSED, RC_NO_DC, RC_NO_OBJECT = 1, 102, 105
"""The tools' exit codes for an error, for not being connected, and for an unknown object."""


class RemoteCaller(Struct, frozen=True):
    """A program on another node, whose crmd has forwarded its request under this serial."""

    node: str
    serial: int


class OwnCaller(Struct, frozen=True):
    """A part of this crmd that waits for a peer's report."""

    deliver: Callable[[NodeReport], None]


class Call(Struct, frozen=True):
    """A request, with the caller that waits for its answer."""

    caller: Client | Local | RemoteCaller | OwnCaller
    """A Local is connectd, which asks on behalf of a tool on a remote node."""
    request: Request


class RequestRouter:
    def __init__(self, context: Context, membership: Membership, role: Role) -> None:
        self._context, self._membership, self._role = context, membership, role
        self.forwarded: dict[int, Call] = {}

    def on_request(self, client: Client | Local, request: Request) -> Call | None:
        """Return the call if this crmd must answer it. Otherwise forward or refuse the request, and return None."""
        if not isinstance(request, WatchTimeline):
            request = replace(request, node=node_key(request.node))
        call, target = Call(client, request), self._target_of(request)
        if target == self._context.node:
            return call
        if not target or target not in self._membership.members:
            self._refuse(call, f"{target} is not a cluster member" if target else "there is no DC", "not a member")
        elif isinstance(request, GetState) and request.with_report and self._membership.is_reported_down(target):
            self._refuse(call, f"the crmd of {target} is down", "down")
        elif len(self.forwarded) >= MAX_RELAYED:
            self._refuse(call, "too many pending requests; try again", "busy")
        else:
            self._forward(call, target)
        return None

    def ask_for_report(self, peer: str, deliver: Callable[[NodeReport], None]) -> None:
        """Have a peer's report delivered. Nothing is, if the peer is silent or runs an earlier release."""
        self._forward(Call(OwnCaller(deliver), GetState(request_id="", node=peer, with_report=True)), peer)

    def _forward(self, call: Call, target: str) -> None:
        serial = self._context.next_serial()
        self.forwarded[serial] = call
        self._context.send_to_peer(target, Relay(serial=serial, request=call.request))
        self._context.arm_in(f"requests/{serial}", _wait_ms(call.request))

    def on_relay(self, sender: str, message: Relay) -> Call | None:
        """Return the call that a peer has forwarded. If it needs the DC and this node is not, refuse it instead."""
        call = Call(RemoteCaller(sender, message.serial), message.request)
        is_for_member = isinstance(message.request, GetState | WatchTimeline | FollowTrial | FollowDrill | TryChecks)
        if is_for_member or self._role.is_dc:
            return call
        self._refuse(call, f"{self._context.node} is not DC")
        return None

    def answer(self, call: Call, answer: Answer) -> None:
        if isinstance(call.caller, Client):
            self._context.reply(call.caller, answer)
        elif isinstance(call.caller, Local):
            self._context.send_to_worker(call.caller.module, answer)
        elif isinstance(call.caller, RemoteCaller):
            self._context.send_to_peer(call.caller.node, Relayed(serial=call.caller.serial, answer=answer))
        elif isinstance(answer, State) and answer.report is not None:
            call.caller.deliver(answer.report)

    def on_relayed_answer(self, message: Relayed) -> None:
        if (call := self.forwarded.pop(message.serial, None)) is not None:
            self._context.disarm(f"requests/{message.serial}")
            self.answer(call, message.answer)

    def on_timer(self, timer: str) -> None:
        if (call := self.forwarded.pop(int(timer.partition("/")[2]), None)) is not None:
            self._refuse(call, f"no reply within {_wait_ms(call.request)} ms", "silent")

    def on_client_closed(self, client: Client | Local) -> None:
        for serial in [serial for serial, call in self.forwarded.items() if call.caller == client]:
            del self.forwarded[serial]
            self._context.disarm(f"requests/{serial}")

    def _target_of(self, request: Request) -> str:
        """Return the node that must answer the request, or "" if that is the DC and there is none."""
        if isinstance(request, GetState):
            if request.node == THE_DC and THE_DC not in self._membership.nodes:
                return self._role.dc_node
            return request.node or self._context.node
        if isinstance(request, FollowDrill | FollowTrial | TryChecks):
            return request.node
        if isinstance(request, WatchTimeline):
            return self._role.dc_node or self._context.node
        return self._role.dc_node

    def _refuse(self, call: Call, reason: str, absence: Absence | None = None) -> None:
        request = call.request
        if isinstance(request, GetState):
            dc = self._role.dc_node
            self.answer(call, State(request_id=request.request_id, node=request.node, fsm="", dc=dc, absence=absence))
        elif isinstance(request, FollowTrial):
            self.answer(call, TrialResults(request_id=request.request_id, failure=reason))
        elif isinstance(request, TryChecks):
            self.answer(call, ChecksTried(request_id=request.request_id, failure=reason))
        elif isinstance(request, FollowDrill):
            self.answer(call, DrillProgress(request_id=request.request_id, failure=reason))
        else:
            self.answer(call, Done(request_id=request.request_id, rc=RC_NO_DC, reason=reason))


def _wait_ms(request: Request) -> int:
    return RELAY_WAIT_MS + (request.within_ms if isinstance(request, TryChecks) else 0)
