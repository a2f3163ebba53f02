# SPDX-License-Identifier: GPL-2.0-or-later
"""Finds the node that a request to the fencer is about. DLM gives corosync's id instead of a name.

Only the cluster layer knows those ids. The ids in the CIB can differ from them, and could lead to the wrong node.
"""

from __future__ import annotations

from collections.abc import Callable

from ha.cib.language.node_names import node_key
from ha.gateway.model.connections import NodeIds, ReadNodeIds
from ha.lib.machine import Execute, Outbox
from ha.proxy.core.calls import Call, name_in, number_in
from ha.proxy.core.fencer_server import arguments_of

_TARGET_IS_ID = 0x200

OnTarget = Callable[[str | None], None]


class Targets:
    def __init__(self, outbox: Outbox) -> None:
        self._outbox = outbox
        self._waiting: list[tuple[int, OnTarget]] = []

    def find(self, call: Call, on_target: OnTarget) -> None:
        """Pass on the node's name, "" if the request names none, or None if no node has its id. Raises Refused."""
        arguments = arguments_of(call)
        target = name_in(arguments, "st_target")
        if not target or not number_in(call.request, "st_callopt") & _TARGET_IS_ID:
            on_target(node_key(target))
            return
        if not self._waiting:
            self._outbox.emit(Execute("node-ids", ReadNodeIds()))
        self._waiting.append((number_in(arguments, "st_target") % 2**32, on_target))  # the library prints it as signed

    def on_node_ids(self, ids: NodeIds) -> None:
        waiting, self._waiting = self._waiting, []
        for number, on_target in waiting:
            on_target(ids.names.get(number))
