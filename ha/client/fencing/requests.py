# SPDX-License-Identifier: GPL-2.0-or-later
"""Requests to this node's stonithd. All functions raise ClientError. `program` names the caller in the history."""

from __future__ import annotations

import time

from ha.cib.language.node_names import node_key
from ha.client.errors import ClientError
from ha.client.exit_codes import Exit
from ha.client.fence_state.reading import status as status
from ha.client.source.workers import ASK_TIMEOUT_MS, ask, ask_while_responsive, require_running_cluster
from ha.root import Root
from ha.stonith.msg import (
    ConfirmFenced,
    DrillDevices,
    DrillsBegun,
    FenceAction,
    Fenced,
    FenceEvent,
    FenceHistory,
    FenceNode,
    FencingStatus,
    ForgetFenceHistory,
    GetFenceHistory,
    Race,
)

FENCE_TIMEOUT_S = 120
POLL_S = 0.2


def fence(
    root: Root, node: str, action: FenceAction = "reboot", *, timeout_s: float = FENCE_TIMEOUT_S, delay_s: float = 0,
    race: Race | None = None, program: str = "ha",
) -> Fenced:  # fmt: skip
    """Fence a node, and return when a device has confirmed it. Fails with 105 if no device can fence the node.

    `timeout_s` limits each attempt, so with several devices or nodes the call can take longer. It ends without a result
    only if stonithd dies (102) or hangs (124). A negative `delay_s` also turns off the delays of the devices.
    With `race`, stonithd waits for this node's turn.
    """
    require_running_cluster("fencing")
    target, timeout_ms, delay_ms = node_key(node), int(timeout_s * 1000), max(0, int(delay_s * 1000))

    def request(number: str) -> FenceNode:
        return FenceNode(
            request_id=number,
            target=target,
            action=action,
            timeout_ms=timeout_ms,
            delay_ms=delay_ms,
            skips_delays=delay_s < 0,
            race=race,
        )

    def probe(number: str) -> GetFenceHistory:
        return GetFenceHistory(request_id=number, target=target)

    unknown = (f"{target} may still be fenced", "see: ha fencing history")
    answer = ask_while_responsive(root, "stonithd", Fenced, request, probe, if_unanswered=unknown, program=program)
    if not answer.ok:
        code = Exit.NO_SUCH_OBJECT if _has_no_device(answer) else Exit.ERROR
        raise ClientError(code, f"{target} was not fenced ({action}): {answer.reason}")
    return answer


def _has_no_device(answer: Fenced) -> bool:
    """The stonithd of release 0.3.0 or earlier does not send the field, so its reason decides."""
    return answer.reason.startswith("none of ") if answer.has_no_device is None else answer.has_no_device


def confirm(root: Root, node: str, *, timeout_ms: int = ASK_TIMEOUT_MS, program: str = "ha") -> None:
    """Tell the cluster that a node is powered off. If that is not true, its resources can run twice."""
    require_running_cluster("confirming a fencing")
    answer = ask(
        root, "stonithd", Fenced, lambda number: ConfirmFenced(request_id=number, target=node_key(node)),
        timeout_ms=timeout_ms, program=program,
    )  # fmt: skip
    if not answer.ok:
        raise ClientError(Exit.ERROR, f"the confirmation for {node} was refused: {answer.reason}")


def history(
    root: Root, node: str = "", *, forget: bool = False, timeout_ms: int = ASK_TIMEOUT_MS, program: str = "ha"
) -> list[FenceEvent]:
    """Return the fencing history of a node, or of all nodes, oldest first. With `forget`, erase it on every node."""
    if forget:
        require_running_cluster("erasing the fencing history")
    kind = ForgetFenceHistory if forget else GetFenceHistory
    answer = ask(
        root, "stonithd", FenceHistory, lambda number: kind(request_id=number, target=node_key(node)),
        timeout_ms=timeout_ms, program=program,
    )  # fmt: skip
    return answer.events


def drill(root: Root, device: str = "", *, timeout_s: float = FENCE_TIMEOUT_S) -> FencingStatus:
    """Test a device, or all, from every node that may use it, without switching anything. Return the new status."""
    require_running_cluster("a test of fence devices")
    deadline = time.monotonic() + timeout_s
    begun = ask(root, "stonithd", DrillsBegun, lambda number: DrillDevices(request_id=number, device=device))
    if not begun.expected:
        text = f"there is no fence device {device}" if device else "no fence device is configured"
        raise ClientError(Exit.NO_SUCH_OBJECT, text)
    while True:
        answer = status(root)
        finished = {(name, node) for order, name, node in answer.orders if order == begun.order}
        missing = [f"{name} from {node}" for name, node in begun.expected if (name, node) not in finished]
        if not missing:
            return answer
        if time.monotonic() > deadline:
            raise ClientError(Exit.TIMEOUT, f"no result within {timeout_s:g} s for {', '.join(missing)}")
        time.sleep(POLL_S)


def await_arming(root: Root, disarmed_until_s: int, timeout_s: float) -> None:
    """Wait until stonithd reports that fencing is disarmed until this Unix time, or armed if the time is 0."""
    deadline = time.monotonic() + timeout_s
    while status(root).disarmed_until_s != (disarmed_until_s if disarmed_until_s > time.time() else 0):
        if time.monotonic() > deadline:
            raise ClientError(Exit.TIMEOUT, f"stonithd has not applied the change after {timeout_s:g} s")
        time.sleep(POLL_S / 10)
