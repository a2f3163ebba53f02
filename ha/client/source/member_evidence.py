# SPDX-License-Identifier: GPL-2.0-or-later
"""What the other members have to show, asked over the cluster's own messages: no ssh, no keys, no waiting for the dead.

This node's logd asks the one on each other node, which has `ha report` make an archive there, without secrets.
"""

from __future__ import annotations

import io
import time

import msgspec
from msgspec.structs import replace

from ha.cib.language.node_names import find_node_name
from ha.client.source.report_archive import ArchiveError, Evidence, read_archive
from ha.heartbeat.msg import GetNodes, Nodes
from ha.ipc.client import Connection, NotConnected, TimedOut
from ha.logd.msg import EvidencePart, GetEvidence
from ha.root import Root

NODES_TIMEOUT_MS = 2_000
REPEAT_S = 1.0
"""A request that has no answer by then is repeated."""
SILENCE_S = 5.0
"""Who has said nothing for so long is given up; one that is still collecting says so."""
LONGEST_S = 120.0
"""On a machine that can hardly breathe; a report takes half a second of a processor."""


def evidence_of_members(
    root: Root, seconds: int, *, logs_only: bool = False, only: frozenset[str] = frozenset()
) -> list[Evidence]:
    """Of each other node, or of those in `only`: what it has to show of the last `seconds`, or a remark why nothing.

    Raises NotConnected when heartbeat or logd of this node are not there.
    """
    with Connection.open(root, "heartbeat", program="ha") as heartbeat:
        answer = heartbeat.ask(GetNodes(), NODES_TIMEOUT_MS)
        own = heartbeat.node
    if not isinstance(answer, Nodes):
        raise NotConnected(f"heartbeat answered {type(answer).__name__}")
    others = [line for line in answer.nodes if line.kind == "normal" and line.node != own]
    others = [line for line in others if not only or find_node_name(line.node, only)]
    there = [line.node for line in others if line.state in ("up", "active")]
    found = [_nothing(line.node, f"not asked: {_why_absent(line.state)}") for line in others if line.node not in there]
    if there:
        with Connection.open(root, "logd", program="ha") as logd:
            found += _Inquiry(logd, there, seconds, logs_only).answers()
    return sorted(found, key=lambda each: each.node)


def _why_absent(state: str) -> str:
    return {"left": "it has shut down", "init": "it has not been seen yet"}.get(state, f"it is {state}")


def _nothing(node: str, why: str) -> Evidence:
    return Evidence(node, remarks=[why])


class _Asked(msgspec.Struct):
    """`heard_s` and `sent_s`: when (monotonic) the node last answered, and was last asked."""

    request: GetEvidence
    heard_s: float
    sent_s: float
    archive: bytearray = bytearray()


class _Inquiry:
    """All nodes are asked at once; of each one part is under way."""

    def __init__(self, logd: Connection, nodes: list[str], seconds: int, logs_only: bool) -> None:
        self.logd = logd
        self.began_s = time.monotonic()
        self.open: dict[str, _Asked] = {}
        self.found: list[Evidence] = []
        for node in nodes:
            request = GetEvidence(request_id=logd.new_request_id(), node=node, seconds=seconds, logs_only=logs_only)
            self.open[node] = _Asked(request, self.began_s, self.began_s)
            logd.send(request)

    def answers(self) -> list[Evidence]:
        while self.open:
            try:
                message = self.logd.receive(int(REPEAT_S * 250))
            except TimedOut:
                message = None
            now_s = time.monotonic()
            if isinstance(message, EvidencePart) and message.node in self.open:
                self._heard(message, now_s)
            self._repeat(now_s)
        return self.found

    def _heard(self, part: EvidencePart, now_s: float) -> None:
        asked = self.open[part.node]
        asked.heard_s = now_s
        if part.trouble:
            self._end(part.node, _nothing(part.node, part.trouble))
            return
        if not part.data or part.offset != len(asked.archive):
            return  # still being made, or the answer to a request that was repeated
        asked.archive += part.data
        if len(asked.archive) < part.total:
            asked.request = replace(asked.request, offset=len(asked.archive))
            asked.sent_s = now_s
            self.logd.send(asked.request)
            return
        try:
            for evidence in read_archive(io.BytesIO(asked.archive)):
                self._end(part.node, evidence)
        except ArchiveError as error:
            self._end(part.node, _nothing(part.node, str(error)))

    def _repeat(self, now_s: float) -> None:
        for node, asked in list(self.open.items()):
            if now_s - self.began_s > LONGEST_S:
                self._end(node, _nothing(node, f"it took longer than {LONGEST_S:g} s"))
            elif now_s - asked.heard_s > SILENCE_S:
                self._end(node, _nothing(node, f"no answer within {SILENCE_S:g} s; check that its logd runs"))
            elif now_s - max(asked.heard_s, asked.sent_s) > REPEAT_S:
                asked.sent_s = now_s
                self.logd.send(asked.request)

    def _end(self, node: str, evidence: Evidence) -> None:
        self.open.pop(node, None)
        self.found.append(evidence)
