# SPDX-License-Identifier: GPL-2.0-or-later
"""logd sends its report to other nodes in parts, limits concurrent reports, and ignores other remote messages."""

from __future__ import annotations

import pytest

from ha.logd.core import build
from ha.logd.core.evidence import KEPT_MS, MAX_ARCHIVES, PART_BYTES
from ha.logd.model import Collect, Collected, Settings
from ha.logd.msg import EvidencePart, GetEvidence, Record, Reopen, SetLevel
from ha.machine import Client, Effect, Execute, Finished, Fired, Lost, Machine, Message, Received, Remote, Reply, Send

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
    """A request, and what is sent when its archive is there."""
    (order,) = [e for e in hear(logd, request(number), now) if isinstance(e, Execute)]
    assert order.request == Collect(60, False, order.request.max_bytes)  # type: ignore[attr-defined]
    return parts(logd.step(Finished(order.operation, outcome), now))


def test_an_archive_goes_out_part_by_part_and_each_can_be_had_twice() -> None:
    logd, archive = machine(), bytes(range(256)) * (PART_BYTES // 100)
    (waiting,) = parts(hear(logd, request()))
    assert (waiting.total, waiting.data) == (0, b""), "it is being made"
    assert not [e for e in hear(logd, request()) if isinstance(e, Execute)], "once, however often it is asked for"
    first = parts(logd.step(Finished("evidence/n2/r1", Collected(archive)), 5))[0]
    got = first.data
    assert parts(hear(logd, request())) == [first]
    while len(got) < first.total:
        got += parts(hear(logd, request(offset=len(got))))[0].data
    assert got == archive and len(first.data) == PART_BYTES


def test_who_asks_for_too_much_at_once_is_told_so_until_one_is_handed_over() -> None:
    logd = machine()
    for number in range(MAX_ARCHIVES):
        hear(logd, request(number))
    assert "try again" in parts(hear(logd, request(99)))[0].trouble
    logd.step(Finished("evidence/n2/r0", Collected(b"all of it")), 0)
    assert not parts(hear(logd, request(99)))[0].trouble


def test_what_nobody_asks_for_any_more_is_forgotten() -> None:
    logd = machine()
    collect(logd, 1, Collected(b"x" * (PART_BYTES + 1)))
    logd.step(Fired("evidence/forget"), KEPT_MS)
    assert "has expired" in parts(hear(logd, request(offset=PART_BYTES)))[0].trouble


def test_trouble_is_told() -> None:
    assert [part.trouble for part in collect(machine(), 1, Collected(trouble="no disk"))] == ["no disk"]


def test_a_program_is_led_to_the_node_it_names_and_hears_that_one_alone() -> None:
    logd, wanted = machine(), request(node="n2")
    assert logd.step(Received(PROGRAM, wanted), 0) == [Send(PEER, wanted)]
    part = EvidencePart(request_id="r1", node="n2", total=1, data=b"x")
    assert hear(logd, part) == [Reply(PROGRAM, part)]
    assert hear(logd, part, peer=Remote("n3", "logd")) == [], "nobody speaks for another node"
    logd.step(Lost(PROGRAM), 0)
    assert hear(logd, part) == []


@pytest.mark.parametrize("message", [
    Record(at_ms=0, boot_ms=0, module="cib", node="n1", pid=1, level="error", text="forged"),
    SetLevel(level="critical"), Reopen(),
])  # fmt: skip
def test_no_line_and_no_order_is_taken_from_another_node(message: Message) -> None:
    assert hear(machine(), message) == []
    assert hear(machine(), request(), peer=Remote("n2", "cib")) == []
