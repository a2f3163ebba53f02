# SPDX-License-Identifier: GPL-2.0-or-later
"""Serves the requests to Pacemaker's fencer. A remote host may read the fencing history, and nothing else."""

from __future__ import annotations

import errno

from lxml import etree

from ha.escaping import printable
from ha.remote.core.proxy.calls import Call, Element, name_in, number_in, wrapped
from ha.remote.core.proxy.tasks import STONITHD, Ask, Task, Unanswered
from ha.stonith.msg import FenceEvent, FenceHistory, GetFenceHistory

_CLEAN_UP = 0x80000
_STATES = {"pending": "1", "success": "2", "failed": "4"}


def serve(call: Call) -> Task:
    """Handle one request. Raises Refused."""
    request, operation = call.request, name_in(call.request, "st_op")
    if operation == "register":
        call.reply(etree.Element("reply", st_op="register", st_clientid=call.session.identity))
    elif operation == "st_notify":
        call.acknowledge()
    elif operation == "st_fence_history" and not number_in(request, "st_callopt") & _CLEAN_UP:
        data = request.find("st_calldata/*")
        target = "" if data is None else name_in(data, "st_target")
        try:
            history: FenceHistory = yield Ask(STONITHD, GetFenceHistory(request_id="", target=target))
        except Unanswered:
            call.reply(_result(call, errno.ETIME))
        else:
            entries = etree.Element("st_history")
            entries.extend(map(_entry, history.events))
            call.reply(wrapped(_result(call, 0), "st_calldata", entries))
    else:
        call.reply(_result(call, errno.EOPNOTSUPP))


def _result(call: Call, error: int) -> Element:
    reply = etree.Element("st-reply", t="stonith-ng", st_rc=str(-error))
    for name in ("st_op", "st_callid", "st_callopt"):
        reply.set(name, name_in(call.request, name))
    return reply


def _entry(event: FenceEvent) -> Element:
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
