# SPDX-License-Identifier: GPL-2.0-or-later
"""logd sends its report to other nodes in parts, limits concurrent reports, and ignores other remote messages."""

from __future__ import annotations

import pytest

from ha.lib.machine import (
    Client,
    Effect,
    Execute,
    Finished,
    Fired,
    Lost,
    Machine,
    Message,
    Received,
    Remote,
    Reply,
    Send,
)
from ha.logd.core.evidence import KEPT_MS, MAX_ARCHIVES, PART_BYTES
from ha.logd.core.logd import build
from ha.logd.model import Collect, Collected, Settings
from ha.logd.msg import EvidencePart, GetEvidence, Record, Reopen, SetLevel

PROGRAM = Client("ha", 1, 0)
PEER = Remote("n2", "logd")


def request(number: int = 1, offset: int = 0, node: str = "n1") -> GetEvidence:
    return GetEvidence(request_id=f"r{number}", node=node, seconds=60, offset=offset)


def machine() -> Machine:
    return build(node="n1", pid=9, settings=Settings())


def hear(logd: Machine, message: Message, now: int = 0, peer: Remote = PEER) -> list[Effect]:
    return logd.step(Received(peer, message), now)


def parts(effects: list[Effect]) -> list[EvidencePart]:
    return [e.message for e in effects if isinstance(e, Send | Reply) and isinstance(e.message, EvidencePart)]


def collect(logd: Machine, number: int, outcome: Collected, now: int = 0) -> list[EvidencePart]:
    """Request a report, finish its collection with `outcome`, and return the parts that logd sends."""
    (order,) = [e for e in hear(logd, request(number), now) if isinstance(e, Execute)]
    assert order.request == Collect(60, False, order.request.max_bytes)  # type: ignore[attr-defined]
    return parts(logd.step(Finished(order.operation, outcome), now))


def test_an_archive_is_sent_in_parts_that_can_be_requested_again() -> None:
    logd, archive = machine(), bytes(range(256)) * (PART_BYTES // 100)
    (waiting,) = parts(hear(logd, request()))
    assert (waiting.total, waiting.data) == (0, b""), "the archive is still being collected"
    assert not [e for e in hear(logd, request()) if isinstance(e, Execute)], "the archive is collected only once"
    first = parts(logd.step(Finished("evidence/n2/r1", Collected(archive)), 5))[0]
    got = first.data
    assert parts(hear(logd, request())) == [first]
    while len(got) < first.total:
        got += parts(hear(logd, request(offset=len(got))))[0].data
    assert got == archive and len(first.data) == PART_BYTES


def test_requests_over_the_limit_are_refused_until_an_archive_is_delivered() -> None:
    logd = machine()
    for number in range(MAX_ARCHIVES):
        hear(logd, request(number))
    assert "try again" in parts(hear(logd, request(99)))[0].trouble
    logd.step(Finished("evidence/n2/r0", Collected(b"all of it")), 0)
    assert not parts(hear(logd, request(99)))[0].trouble


def test_an_abandoned_archive_expires() -> None:
    logd = machine()
    collect(logd, 1, Collected(b"x" * (PART_BYTES + 1)))
    logd.step(Fired("evidence/forget"), KEPT_MS)
    assert "has expired" in parts(hear(logd, request(offset=PART_BYTES)))[0].trouble


def test_a_collection_error_is_reported() -> None:
    assert [part.trouble for part in collect(machine(), 1, Collected(trouble="no disk"))] == ["no disk"]


def test_a_clients_request_is_forwarded_and_only_the_named_node_may_answer() -> None:
    logd, wanted = machine(), request(node="n2")
    assert logd.step(Received(PROGRAM, wanted), 0) == [Send(PEER, wanted)]
    part = EvidencePart(request_id="r1", node="n2", total=1, data=b"x")
    assert hear(logd, part) == [Reply(PROGRAM, part)]
    assert hear(logd, part, peer=Remote("n3", "logd")) == [], "n3 must not answer for n2"
    logd.step(Lost(PROGRAM), 0)
    assert hear(logd, part) == []


@pytest.mark.parametrize("message", [
    Record(at_ms=0, boot_ms=0, module="cib", node="n1", pid=1, level="error", text="forged"),
    SetLevel(level="critical"), Reopen(),
])  # fmt: skip
def test_log_records_and_commands_from_other_nodes_are_ignored(message: Message) -> None:
    assert hear(machine(), message) == []
    assert hear(machine(), request(), peer=Remote("n2", "cib")) == []
