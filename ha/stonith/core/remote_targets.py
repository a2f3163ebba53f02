# SPDX-License-Identifier: GPL-2.0-or-later
"""Finds the session of a remote node that an operator wants fenced.

Problem. Some agents return only after the target has booted. By then a remote node may have been connected again and
run resources. ccm does not know such a node, so no view shows that.

Rule. A fencing holds for the session that was the latest before the first device was called, and its result names that
session. The DC supplies it with its own requests, and does not count a result for another one. For an operator's
request it is read from the CIB. An outdated or missing answer costs at most one redundant fencing.
"""

from __future__ import annotations

from lxml import etree

from ha.cib.language.history import SESSION
from ha.cib.language.node_names import is_same_node
from ha.cib.language.parse import parse_own
from ha.cib.msg import Answer, Query
from ha.lib.machine import Instant, Outbox
from ha.stonith.core.registry import CIB
from ha.stonith.core.request import Request
from ha.stonith.msg import RemoteTarget

STATES_PATH = "/cib/status/node_state[@remote_node='true']"
QUERY_PREFIX = "stonithd-target-"
QUERY_TIMEOUT_MS = 500
"""Fencing must not depend on the cib, so a request goes ahead without the session after this time."""


class RemoteTargets:
    def __init__(self, outbox: Outbox) -> None:
        self._outbox = outbox
        self._asked: dict[str, tuple[Request, Instant]] = {}
        """The requests that wait for the CIB and until when, by the id of their query."""
        self._serial = 0

    def look_up(self, request: Request) -> Instant:
        """Ask the cib once for the state of the request's target. Return until when to wait for the answer."""
        for asked, deadline in self._asked.values():
            if asked is request:
                return deadline
        self._serial += 1
        query_id = f"{QUERY_PREFIX}{self._outbox.now}-{self._serial}"
        deadline = self._outbox.now + QUERY_TIMEOUT_MS
        self._asked[query_id] = request, deadline
        self._outbox.send(CIB, Query(request_id=query_id, xpath=STATES_PATH, no_children=True))
        return deadline

    def cancel(self, request: Request) -> None:
        self._asked = {query_id: each for query_id, each in self._asked.items() if each[0] is not request}

    def on_answer(self, message: Answer) -> None:
        """Store the target's state in the request that waits for this answer."""
        request, _ = self._asked.pop(message.request_id, (None, 0))
        if request is None or request.remote is not None:
            return
        request.remote = RemoteTarget()
        try:
            states = list(parse_own(message.xml).iter("node_state")) if message.rc == 0 else []
        except etree.XMLSyntaxError as error:
            self._outbox.log("error", f"cannot read the node_state of {request.target} from the CIB: {error}")
            return
        for state in states:
            if is_same_node(state.get("uname"), request.target):
                request.remote = RemoteTarget(state.get(SESSION, ""), is_connected=state.get("in_ccm") == "true")
