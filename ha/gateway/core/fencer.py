# SPDX-License-Identifier: GPL-2.0-or-later
"""Serves the requests for a fencing, and the history as `stonith_api_time` reads it.

`stonith_api_kick` and `stonith_api_time` are for daemons such as DLM's. Their requests count as automatic, so disarmed
fencing and the rate limit apply. All other programs count as an operator's tools, as on stonithd's own socket.
"""

from __future__ import annotations

import errno
from typing import get_args

from ha.lib.escaping import printable
from ha.proxy.core.calls import Call, number_in
from ha.proxy.core.fencer_server import arguments_of, history_of, reply_with_history, result
from ha.proxy.core.tasks import STONITHD, Ask, Task, Unanswered
from ha.stonith.msg import FenceAction, Fenced, FenceForProgram, FenceNode

DAEMON_CLIENT = "stonith-api"
DEFAULT_TIMEOUT_S = 120
_IS_CONFIRMATION = 0x8
_FAILED, _NOT_CONNECTED, _NO_DEVICE = "4", "8", "10"
"""Pacemaker's numbers for the status of an execution."""


def asks_for_fencing(call: Call) -> bool:
    """Return True for a request to fence. An operator's confirmation that a node is down looks almost the same."""
    return call.request.get("st_op") == "st_fence" and not number_in(call.request, "st_callopt") & _IS_CONFIRMATION


def history(call: Call, target: str | None, client_name: str) -> Task:
    """Reply with the history of a node, of all nodes for "", or of an unknown one for None. Raises Refused."""
    events = [] if target is None else (yield from history_of(target))
    if client_name == DAEMON_CLIENT:  # it would take an unfencing for the proof that the node is down
        events = [event for event in events if event.action != "on"]
    reply_with_history(call, events)


def fence(call: Call, target: str | None, client_name: str, unix_s: int) -> Task:
    """Have a node fenced, and reply with the result. Raises Refused."""
    arguments = arguments_of(call)
    action = next((each for each in get_args(FenceAction) if each == arguments.get("st_device_action")), None)
    if action is None:
        _fail(call, errno.EINVAL, _FAILED, "invalid action: expected on, off or reboot")
        return
    if not target:
        _fail(call, errno.ENODEV, _NO_DEVICE, "the request names no node of the cluster")
        return
    if (tolerance_s := number_in(arguments, "st_tolerance")) > 0:
        done = [each for each in (yield from history_of(target)) if (each.state, each.action) == ("success", action)]
        if any(event.at_s >= unix_s - tolerance_s for event in done):
            call.reply(result(call, 0))
            return
    timeout_s, delay_s = (_seconds(number_in(arguments, name)) for name in ("st_timeout", "st_delay"))
    request = FenceNode(
        request_id="", target=target, action=action, timeout_ms=(timeout_s or DEFAULT_TIMEOUT_S) * 1000,
        delay_ms=delay_s * 1000, skips_delays=number_in(arguments, "st_delay") < 0,
    )  # fmt: skip
    relayed = FenceForProgram(
        request_id="", request=request, program=printable(client_name), is_automatic=client_name == DAEMON_CLIENT
    )
    try:
        fenced: Fenced = yield Ask(STONITHD, relayed, is_repeatable=False)
    except Unanswered as error:
        _fail(call, errno.ENOTCONN, _NOT_CONNECTED, f"{error}; {target} may still be fenced")
        return
    if fenced.ok:
        call.reply(result(call, 0))
    elif fenced.has_no_device:
        _fail(call, errno.ENODEV, _NO_DEVICE, fenced.reason)
    else:
        _fail(call, errno.EIO, _FAILED, fenced.reason)


def _seconds(number: int) -> int:
    return min(max(number, 0), 2**31 - 1)


def _fail(call: Call, error: int, status: str, reason: str) -> None:
    reply = result(call, error)
    reply.attrib.update({"rc-code": "1", "op-status": status, "exit-reason": printable(reason)})
    call.reply(reply)
