# SPDX-License-Identifier: GPL-2.0-or-later
"""Serves the requests to Pacemaker's fencer that only read: its history. That is all that a remote host may do."""

from __future__ import annotations

import errno
from collections.abc import Iterable

from lxml import etree

from ha.lib.escaping import printable
from ha.proxy.core.calls import Call, Element, name_in, number_in, wrapped
from ha.proxy.core.tasks import STONITHD, Ask, Asking, Task, Unanswered
from ha.stonith.msg import FenceEvent, FenceHistory, GetFenceHistory

_CLEAN_UP = 0x80000
_STATES = {"pending": "1", "success": "2", "failed": "4"}


def serve(call: Call) -> Task:
    """Handle one request. Raises Refused."""
    operation = name_in(call.request, "st_op")
    if operation == "register":
        call.reply(etree.Element("reply", st_op="register", st_clientid=call.session.identity))
    elif operation == "st_notify":
        call.acknowledge()
    elif asks_for_history(call):
        try:
            events = yield from history_of(name_in(arguments_of(call), "st_target"))
        except Unanswered:
            call.reply(result(call, errno.ETIME))
        else:
            reply_with_history(call, events)
    else:
        call.reply(result(call, errno.EOPNOTSUPP))


def asks_for_history(call: Call) -> bool:
    return call.request.get("st_op") == "st_fence_history" and not number_in(call.request, "st_callopt") & _CLEAN_UP


def arguments_of(call: Call) -> Element:
    """Return the element with a request's arguments, or an empty one."""
    data = call.request.find("st_calldata/*")
    return etree.Element("none") if data is None else data


def history_of(target: str) -> Asking[list[FenceEvent]]:
    """Return the fencings of a node, or of all for "". Raises Unanswered."""
    history: FenceHistory = yield Ask(STONITHD, GetFenceHistory(request_id="", target=target))
    return history.events


def reply_with_history(call: Call, events: Iterable[FenceEvent]) -> None:
    entries = etree.Element("st_history")
    entries.extend(map(history_entry, events))
    call.reply(wrapped(result(call, 0), "st_calldata", entries))


def result(call: Call, error: int) -> Element:
    """Return the reply to a request, with 0 or an error number."""
    reply = etree.Element("st-reply", t="stonith-ng", st_rc=str(-error))
    for name in ("st_op", "st_callid", "st_callopt"):
        reply.set(name, name_in(call.request, name))
    return reply


def history_entry(event: FenceEvent) -> Element:
    attributes = {
        "st_target": event.target,
        "st_device_action": event.action,
        "st_origin": event.origin,
        "st_delegate": event.executor,
        "st_clientname": event.client,
        "st_date": str(event.at_s),
        "st_date_nsec": "0",
        "st_state": _STATES[event.state],
        "exit-reason": event.reason,
    }
    return etree.Element("st_execute", {name: printable(value) for name, value in attributes.items() if value})
