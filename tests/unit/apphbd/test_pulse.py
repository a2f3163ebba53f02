# SPDX-License-Identifier: GPL-2.0-or-later
"""Heartbeats in shared memory: apphbd reads the latest, and only the first one wakes it."""

from __future__ import annotations

import mmap
import os
import socket

import pytest

from ha.apphbd.io.progress import DONE, STEP_OFFSET, Progress, last_step
from ha.apphbd.io.pulse import DEADLINE, Pulse, Pulses, make_page
from ha.apphbd.msg import Beat, Expect, Gone
from ha.ipc import codec
from ha.lib.machine import Client, Event, Finished, Fired, Local, Lost, Received, Remote, Stopping, Wire
from ha.rmd.io.pair import BeatLine
from ha.rmd.model import APPHBD
from ha.shell.beats import Beater, BeatTimes

TIMES = BeatTimes()
EXPECTED = Expect(module="cib", pid=7, deadline_ms=1000)


def test_only_the_first_heartbeat_is_a_datagram_and_later_ones_are_read_on_demand() -> None:
    line, page, heard = BeatLine(), make_page("cib"), list[Beat]()
    pulses = Pulses(heard.append)
    pulses.on_expect(EXPECTED, os.dup(page))
    with (
        socket.socket(fileno=os.dup(line.end_of("cib"))) as end,
        socket.socket(fileno=os.dup(line.end_of(APPHBD))) as inbox,
    ):
        beater = Beater("cib", end, TIMES, page)
        for now in (10_000, 10_100, 10_200):
            beater.beat(now)
        first = codec.decode(inbox.recv(4096))
        assert isinstance(first, Beat)
        assert first.at_ms == 10_000
        with pytest.raises(BlockingIOError):
            inbox.recv(4096)
        pulses.read(10_200)
        beater.beat(10_300)
        pulses.read(10_300)  # the worker is not due yet
        assert [beat.at_ms for beat in heard] == [10_200]
        pulses.read_all()
        assert [beat.at_ms for beat in heard] == [10_200, 10_300]
        assert (heard[0].module, heard[0].pid, heard[0].deadline_ms) == ("cib", 7, TIMES.deadline_ms)


def test_a_new_apphbd_reads_earlier_heartbeats_and_ignores_exited_workers() -> None:
    page, heard = make_page("cib"), list[Beat]()
    pulse = Pulse(os.dup(page), 400, 700, 1000)
    pulse.beat(10_000)
    pulses = Pulses(heard.append)
    pulses.on_expect(EXPECTED, page)
    assert [beat.at_ms for beat in heard] == [10_000]
    pulses.gone(Gone(module="cib", pid=7))
    pulse.beat(20_000)
    pulses.read_all()
    assert len(heard) == 1


def test_a_worker_can_neither_truncate_its_page_nor_beat_without_a_deadline() -> None:
    page, heard = make_page("cib"), list[Beat]()
    with pytest.raises(PermissionError):
        os.ftruncate(page, 0)
    pulse = Pulse(os.dup(page), 400, 700, 1000)
    pulse._words[DEADLINE] = 0
    pulse.beat(10_000)
    Pulses(heard.append).on_expect(EXPECTED, page)
    assert heard == []


@pytest.mark.parametrize(
    ("event", "words"),
    [
        (Received(Local("rmd"), EXPECTED), "Expect: rmd"),
        (Received(Remote("n2", "cib"), EXPECTED), "Expect: n2"),
        (Received(Wire("ucast lo"), EXPECTED), "Expect: ucast lo"),
        (Lost(Client("crm\n\x1bmon\udcff", 1, 0)), "Lost: crm??mon?"),
        (Fired("t" * 5000), "Fired: " + "t" * 96),
        (Finished("start db", None), "Finished: start db"),
        (Stopping(), "Stopping"),
    ],
)
def test_rmd_reads_the_last_step_without_remnants_of_the_previous_one(event: Event, words: str) -> None:
    page = make_page("cib")
    with open(page, "rb"):
        progress = Progress(Pulse(os.dup(page), 400, 700, 1000).page)
        assert last_step(page) == "no step on record"
        progress.deciding(Fired("a timer with a long name"), 4)
        progress.deciding(event, 3)
        progress.reached(DONE, 7)
        assert last_step(page) == f"after step 2 ({words}), 3 events and 7 effects waiting"


@pytest.mark.parametrize("offset", [0, STEP_OFFSET])
def test_any_page_content_gives_one_short_printable_line(offset: int) -> None:
    page = make_page("cib")
    with open(page, "rb"):
        Progress(Pulse(os.dup(page), 400, 700, 1000).page).deciding(Stopping(), 0)
        os.pwrite(page, (b"\xff\n\0\x1b" * mmap.PAGESIZE)[: mmap.PAGESIZE - offset], offset)
        line = last_step(page)
    assert line.isprintable() and len(line) < 300
