# SPDX-License-Identifier: GPL-2.0-or-later
"""Asks the crmd of each member for its report: its release, its workers, and lrmd's account of its operations.

This node's crmd forwards the requests, all at once. The members collect nothing until they are asked.
"""

from __future__ import annotations

import time
from collections.abc import Collection, Mapping
from typing import Literal, TypeAlias

from msgspec import Struct
from msgspec.structs import replace

from ha.crm.msg import GetState, NodeReport, State
from ha.ipc.client import Connection, NotConnected, TimedOut
from ha.root import Root

ANSWER_TIMEOUT_MS = 2_500
"""The wait for all members together. Each crmd waits for 1.5 s at most for its own workers."""

Gap: TypeAlias = Literal["earlier release", "crmd down", "crmd silent", "not a member", "not asked"]
"""Why a member has no report. "not asked" means that this node's crmd could not forward the request."""


class MemberReport(Struct, frozen=True):
    """A member's answer. It has either a report or a gap."""

    node: str
    state: State | None = None
    """The state of its crmd, if that has answered."""
    gap: Gap | None = None
    release: str = ""
    """Such as "0.2.0", or "" if it is not known."""

    @property
    def report(self) -> NodeReport | None:
        return None if self.state is None else self.state.report

    @property
    def is_before_0_4(self) -> bool:
        """True if the member must not be sent the requests that release 0.4.0 has added."""
        return self.gap == "earlier release" or self.release.startswith("0.3.")


def member_reports(
    root: Root, nodes: Collection[str], timeout_ms: int = ANSWER_TIMEOUT_MS, *, with_links: bool = False,
    with_votes: bool = False,
) -> dict[str, MemberReport]:  # fmt: skip
    """Return an entry for each of these cluster nodes, within about `timeout_ms`. A failure becomes an entry's gap."""
    states: dict[str, State] = {}
    own, deadline_s = root.node_name(), time.monotonic() + timeout_ms / 1000
    try:
        with Connection.open(root, "crmd", program="ha", timeout_ms=timeout_ms) as crmd:
            asked = {crmd.new_request_id(): node for node in dict.fromkeys([own, *nodes])}
            for request_id, node in asked.items():
                question = GetState(request_id=request_id, node=node, with_report=True, with_disks=True)
                crmd.send(replace(question, with_links=with_links, with_votes=with_votes))
            while asked:
                answer = crmd.receive(int((deadline_s - time.monotonic()) * 1000))
                if isinstance(answer, State) and answer.request_id in asked:
                    states[asked.pop(answer.request_id)] = answer
    except TimedOut:
        return reports_from(own, nodes, states)
    except NotConnected:
        return reports_from(own, nodes, states, is_own_crmd_down=True)
    return reports_from(own, nodes, states)


def reports_from(
    own: str, nodes: Collection[str], states: Mapping[str, State], *, is_own_crmd_down: bool = False
) -> dict[str, MemberReport]:
    """Return an entry for each node, from the answers that have reached a program on the node `own`."""
    relay = states.get(own)
    found = {}
    for node in nodes:
        if node in states:
            found[node] = _from_answer(node, states[node], is_relay_current=bool(relay and relay.report))
        elif node == own:
            found[node] = MemberReport(node, gap="crmd down" if is_own_crmd_down else "crmd silent")
        else:
            found[node] = MemberReport(node, gap="not asked" if relay is None or is_own_crmd_down else "crmd silent")
    return found


def _from_answer(node: str, state: State, *, is_relay_current: bool) -> MemberReport:
    """Interpret an answer. A relaying crmd of an earlier release drops the fields that it does not know."""
    if not state.fsm:
        return MemberReport(node, gap=_GAPS.get(state.absence or "", "not asked"))
    if state.report is not None:
        return MemberReport(node, state, release=state.report.release)
    if not (is_relay_current and state.dc):
        return MemberReport(node, state, "earlier release")
    return MemberReport(node, state, "earlier release", "0.1.0" if state.view is None else "0.2.0")


_GAPS: dict[str, Gap] = {"not a member": "not a member", "down": "crmd down", "silent": "crmd silent"}
