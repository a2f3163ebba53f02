# SPDX-License-Identifier: GPL-2.0-or-later
"""Collects logs and diagnostic files from the other members through cluster messages, without ssh.

This node's logd forwards the request to the logd of each member, which runs `ha report` to build an archive without
secrets. Nodes that are down are not waited for.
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
RESEND_INTERVAL_S = 1.0
"""An unanswered request is resent after this time."""
ANSWER_TIMEOUT_S = 5.0
"""A node that sends nothing for this long is skipped. A node that is still collecting sends empty answers."""
TOTAL_TIMEOUT_S = 120.0
"""The limit for the whole collection. It allows for overloaded nodes: a report needs half a second of CPU time."""
_ABSENCES = {"left": "it has shut down", "init": "it has not been seen yet"}


def evidence_of_members(
    root: Root, seconds: int, *, logs_only: bool = False, only: frozenset[str] = frozenset()
) -> list[Evidence]:
    """Return the files for the last `seconds` from each other node, or from those in `only`.

    A node that delivers nothing gets an entry with the reason. Raises NotConnected if the local heartbeat or logd is
    down.
    """
    with Connection.open(root, "heartbeat", program="ha") as heartbeat:
        answer = heartbeat.ask(GetNodes(), NODES_TIMEOUT_MS)
        own = heartbeat.node
    if not isinstance(answer, Nodes):
        raise NotConnected(f"heartbeat answered {type(answer).__name__}")
    others = [line for line in answer.nodes if line.kind == "normal" and line.node != own]
    others = [line for line in others if not only or find_node_name(line.node, only)]
    there = [line.node for line in others if line.state in ("up", "active")]
    absent = {line.node: _ABSENCES.get(line.state, f"it is {line.state}") for line in others if line.node not in there}
    found = [Evidence(node, remarks=[f"not asked: {why}"]) for node, why in absent.items()]
    if there:
        with Connection.open(root, "logd", program="ha") as logd:
            found += _Collector(logd, there, seconds, logs_only).answers()
    return sorted(found, key=lambda each: each.node)


class _Download(msgspec.Struct):
    """The state of the download from one node."""

    request: GetEvidence
    answered_s: float
    """The monotonic time of the node's last answer."""
    sent_s: float
    """The monotonic time of the last request to the node."""
    archive: bytearray = bytearray()


class _Collector:
    """Downloads the archives of all nodes in parallel, with one part in flight per node."""

    def __init__(self, logd: Connection, nodes: list[str], seconds: int, logs_only: bool) -> None:
        self.logd = logd
        self.began_s = time.monotonic()
        self.open: dict[str, _Download] = {}
        self.found: list[Evidence] = []
        for node in nodes:
            request = GetEvidence(request_id=logd.new_request_id(), node=node, seconds=seconds, logs_only=logs_only)
            self.open[node] = _Download(request, self.began_s, self.began_s)
            logd.send(request)

    def answers(self) -> list[Evidence]:
        while self.open:
            try:
                message = self.logd.receive(int(RESEND_INTERVAL_S * 250))
            except TimedOut:
                message = None
            now_s = time.monotonic()
            if isinstance(message, EvidencePart) and message.node in self.open:
                self._on_part(message, now_s)
            self._resend_or_time_out(now_s)
        return self.found

    def _on_part(self, part: EvidencePart, now_s: float) -> None:
        asked = self.open[part.node]
        asked.answered_s = now_s
        if part.trouble:
            self._skip(part.node, part.trouble)
            return
        if not part.data or part.offset != len(asked.archive):
            return  # the archive is not ready, or this answers a resent request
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
            self._skip(part.node, str(error))

    def _resend_or_time_out(self, now_s: float) -> None:
        for node, asked in list(self.open.items()):
            if now_s - self.began_s > TOTAL_TIMEOUT_S:
                self._skip(node, f"it took longer than {TOTAL_TIMEOUT_S:g} s")
            elif now_s - asked.answered_s > ANSWER_TIMEOUT_S:
                self._skip(node, f"no answer within {ANSWER_TIMEOUT_S:g} s; check that its logd runs")
            elif now_s - max(asked.answered_s, asked.sent_s) > RESEND_INTERVAL_S:
                asked.sent_s = now_s
                self.logd.send(asked.request)

    def _skip(self, node: str, why: str) -> None:
        self._end(node, Evidence(node, remarks=[why]))

    def _end(self, node: str, evidence: Evidence) -> None:
        self.open.pop(node, None)
        self.found.append(evidence)
