# SPDX-License-Identifier: GPL-2.0-or-later
"""The sd_notify protocol: parsing, its effect on monitoring, and who may send."""

from __future__ import annotations

import os
import signal
import socket
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Literal

import pytest
from hypothesis import given
from hypothesis import strategies as st

from ha.apphbd.io.ancestry import descends
from ha.apphbd.io.notices import MAX_NOTICES_PER_TURN, PAUSE_MS, Notices
from ha.apphbd.model.notices import MAX_NOTICE_BYTES, MAX_STATUS_LENGTH, MAX_WATCHDOG_MS, NoticeError, parse
from ha.apphbd.msg import Clients, ExpectProgram, GetClients, Gone, Notice, Promised
from ha.lib.machine import Client, Received, Reply, Send
from tests.unit.apphbd.test_core import World

# Datagrams -----------------------------------------------------------------------------------------------------------


@pytest.mark.parametrize(
    ("data", "said"),
    [
        (b"READY=1", {"ready": True}),
        (b"READY=1\nSTATUS=serving\nWATCHDOG=1\n", {"ready": True, "status": "serving", "watchdog": "1"}),
        (b"WATCHDOG=trigger", {"watchdog": "trigger"}),
        (b"WATCHDOG_USEC=2000000", {"watchdog_ms": 2000}),
        (b"WATCHDOG_USEC=0", {"watchdog_ms": 0}),
        (b"WATCHDOG_USEC=18446744073709551615", {"watchdog_ms": 0}),
        (b"WATCHDOG_USEC=9999999999999999", {"watchdog_ms": MAX_WATCHDOG_MS}),
        (b"STOPPING=1\nMAINPID=77", {"stopping": True, "main_pid": 77}),
        (b"STATUS=a=b\x1b[2J", {"status": "a=b?[2J"}),
        (b"STATUS=", {"status": ""}),
        (b"STATUS=" + b"x" * 1000, {"status": "x" * MAX_STATUS_LENGTH}),
        (b"STATUS=one\nSTATUS=two", {"status": "two"}),
        (b"RELOADING=1\nMONOTONIC_USEC=1\nFDSTORE=1\nBARRIER=1", {}),
        (b"", {}),
    ],
)
def test_valid_notifications_are_parsed(data: bytes, said: dict[str, object]) -> None:
    assert parse(data, "player", 7) == (Notice(module="player", pid=7, **said), [])  # type: ignore[arg-type]


@pytest.mark.parametrize(
    ("data", "complaint"),
    [
        (b"READY=0", "invalid READY '0': expected 1"),
        (b"WATCHDOG=often", "invalid WATCHDOG 'often': expected 1 or trigger"),
        (b"WATCHDOG_USEC=-1", "invalid WATCHDOG_USEC"),
        (b"WATCHDOG_USEC=", "invalid WATCHDOG_USEC"),
        (b"WATCHDOG_USEC=9999", "less than 10 ms"),
        (b"MAINPID=99999999999999999999999999", "invalid MAINPID"),
        ("MAINPID=\u0663".encode(), "invalid MAINPID"),
    ],
)
def test_one_bad_assignment_does_not_lose_the_others(data: bytes, complaint: str) -> None:
    notice, [said] = parse(data + b"\nSTATUS=well", "player", 7)
    assert complaint in said
    assert notice == Notice(module="player", pid=7, status="well")


@pytest.mark.parametrize("data", [b"hello", b"READY=1\n\xff", b"x" * (MAX_NOTICE_BYTES + 1)])
def test_malformed_notifications_are_rejected(data: bytes) -> None:
    with pytest.raises(NoticeError):
        parse(data, "player", 7)


NAMES = st.sampled_from(["READY", "WATCHDOG", "WATCHDOG_USEC", "STOPPING", "STATUS", "MAINPID", "X", ""])


@given(st.binary(max_size=200) | st.lists(st.tuples(NAMES, st.text(max_size=30))).map(
    lambda pairs: "\n".join(f"{name}={value}" for name, value in pairs).encode("utf-8", "replace")
))  # fmt: skip
def test_arbitrary_input_is_rejected_or_gives_bounded_values(data: bytes) -> None:
    try:
        notice, _ = parse(data, "player", 7)
    except NoticeError:
        return
    assert notice.watchdog_ms is None or 0 <= notice.watchdog_ms <= MAX_WATCHDOG_MS
    assert notice.main_pid is None or 0 < notice.main_pid <= 2**22
    assert notice.status is None or (notice.status.isprintable() and len(notice.status) <= MAX_STATUS_LENGTH)


# Effect on monitoring ------------------------------------------------------------------------------------------------


class Service(World):
    """An apphbd that monitors the program `player`, pid 7, for rmd."""

    def __init__(self, *, start_deadline_ms: int = 500, watchdog_ms: int = 1000) -> None:
        super().__init__()
        self.beat_of_rmd(deadline=1_000_000)
        self.order(expectation(start_deadline_ms=start_deadline_ms, watchdog_ms=watchdog_ms))

    def says(self, text: str) -> None:
        self.hear(parse(text.encode(), "player", 7)[0])

    def shown(self) -> tuple[str, int, str]:
        [reply] = self.step_of(GetClients())
        assert isinstance(reply, Reply) and isinstance(reply.message, Clients)
        [line] = [line for line in reply.message.clients if line.module == "player"]
        assert line.kind == "program"
        return line.state, line.deadline_ms, line.status

    def step_of(self, message: GetClients) -> list[object]:
        return list(self.step(Received(Client("ha", 1, 0), message)))

    def promises(self) -> list[Promised]:
        return [e.message for _, e in self.effects if isinstance(e, Send) and isinstance(e.message, Promised)]


def expectation(
    *, pid: int = 7, access: Literal["main", "all"] = "main", start_deadline_ms: int = 0, watchdog_ms: int = 0
) -> ExpectProgram:
    return ExpectProgram(
        module="player", pid=pid, main_pid=pid, access=access,
        start_deadline_ms=start_deadline_ms, watchdog_ms=watchdog_ms,
    )  # fmt: skip


def test_a_service_is_late_after_three_quarters_of_its_interval_and_hung_after_all() -> None:
    service = Service()
    service.run_to(400)
    service.says("READY=1\nSTATUS=serving")
    assert service.shown() == ("well", 1000, "serving")
    service.run_to(900)
    service.says("WATCHDOG=1")
    service.run_to(5000)
    assert service.told("player") == [(400, "HBREG"), (1650, "HBWARN"), (1900, "NOHB")]
    service.says("WATCHDOG=1")
    assert service.told("player")[-1] == (5000, "HBAGAIN")


def test_a_silent_service_is_hung_and_a_first_heartbeat_counts_as_ready() -> None:
    silent = Service()
    silent.run_to(5000)
    assert silent.told("player") == [(500, "NOHB")]
    beating = Service()
    beating.run_to(100)
    beating.says("WATCHDOG=1")
    assert beating.told("player") == [(100, "HBREG")]
    assert beating.shown()[1] == 1000


def test_a_status_alone_is_not_a_heartbeat() -> None:
    service = Service()
    service.run_to(400)
    service.says("STATUS=still loading")
    service.run_to(600)
    assert service.told("player") == [(500, "NOHB")]


def test_a_program_is_not_monitored_until_it_sets_a_watchdog_interval() -> None:
    service = Service(start_deadline_ms=0, watchdog_ms=0)
    service.run_to(1_000_000)
    assert service.told("player") == [] and service.shown() == ("well", 0, "")
    service.says("READY=1\nWATCHDOG=1\nWATCHDOG_USEC=200000")
    service.run_to(1_000_500)
    assert service.told("player") == [(1_000_150, "HBWARN"), (1_000_200, "NOHB")]
    assert service.promises() == [Promised(module="player", pid=7, main_pid=7, watchdog_ms=200)]


def test_a_new_interval_counts_from_its_notification() -> None:
    service = Service(start_deadline_ms=0, watchdog_ms=0)
    service.run_to(60_000)
    service.says("READY=1\nWATCHDOG_USEC=1000000")
    service.run_to(70_000)
    assert service.told("player") == [(60_750, "HBWARN"), (61_000, "NOHB")]


def test_a_changed_interval_and_main_pid_are_reported_to_rmd_once() -> None:
    service = Service()
    service.says("MAINPID=9\nWATCHDOG_USEC=300000")
    service.says("MAINPID=9\nREADY=1")
    assert service.promises() == [Promised(module="player", pid=7, main_pid=9, watchdog_ms=300)]
    assert service.shown()[1] == 300
    service.says("WATCHDOG_USEC=0")
    service.run_to(100_000)
    assert service.told("player") == [(0, "HBREG")]


def test_watchdog_trigger_reports_a_hang_immediately_and_only_once() -> None:
    service = Service()
    service.says("READY=1")
    service.says("WATCHDOG=trigger")
    service.says("WATCHDOG=trigger")
    assert service.told("player") == [(0, "HBREG"), (0, "NOHB")]


def test_a_stopping_service_is_not_monitored_but_is_listed_until_it_exits() -> None:
    service = Service()
    service.says("READY=1")
    service.says("STOPPING=1")
    service.says("WATCHDOG_USEC=20000\nWATCHDOG=1\nREADY=1")
    service.run_to(100_000)
    assert service.told("player") == [(0, "HBREG"), (0, "HBUNREG")]
    assert service.shown() == ("well", 0, "stopping")
    service.order(Gone(module="player", pid=7))
    with pytest.raises(ValueError, match="not enough values"):
        service.shown()


def test_a_notice_of_an_unknown_or_ended_process_changes_nothing() -> None:
    service = Service()
    service.hear(Notice(module="player", pid=8, ready=True))
    service.hear(Notice(module="cib", pid=1, watchdog="trigger"))
    service.order(Gone(module="player", pid=7))
    service.says("READY=1")
    assert service.told() == []


# Sender permissions --------------------------------------------------------------------------------------------------


class Host:
    def __init__(self) -> None:
        self.time = 0
        self.readers: dict[int, Callable[[], None]] = {}
        self.heard: list[Notice] = []
        self.refused: list[str] = []

    def now(self) -> int:
        return self.time

    def watch(self, fd: int, on_readable: Callable[[], None]) -> None:
        self.readers[fd] = on_readable

    def unwatch(self, fd: int) -> None:
        self.readers.pop(fd, None)

    def noticed(self, notice: Notice) -> None:
        self.heard.append(notice)

    def note(self, level: str, text: str) -> None:
        self.refused.append(text)


class Program:
    """Uses this process as the program, and one end of a socket pair as its notification socket."""

    def __init__(self, access: Literal["main", "all"] = "main", pid: int = 0) -> None:
        self.host = Host()
        self.notices = Notices(self.host)
        self.said, heard = socket.socketpair(socket.AF_UNIX, socket.SOCK_DGRAM)
        heard.setsockopt(socket.SOL_SOCKET, socket.SO_PASSCRED, 1)
        heard.setblocking(False)
        self.said.setblocking(False)
        self.pid = pid or os.getpid()
        self.notices.on_rmd_message(expectation(pid=self.pid, access=access), heard.detach())

    def turn(self) -> None:
        for reader in list(self.host.readers.values()):
            reader()

    def close(self) -> None:
        self.notices.on_rmd_message(Gone(module="player", pid=self.pid), None)
        self.said.close()


@pytest.fixture
def program() -> Iterator[Program]:
    program = Program()
    yield program
    program.close()
    assert program.host.readers == {}


def from_a_child(program: Program, text: bytes) -> int:
    """Send `text` from a forked child and return its pid. The child keeps running."""
    ready, say = os.pipe()
    pid = os.fork()
    if pid == 0:
        program.said.send(text)
        os.write(say, b"x")
        signal.pause()
    os.read(ready, 1)
    os.close(ready)
    os.close(say)
    return pid


def end(pid: int) -> None:
    os.kill(pid, signal.SIGKILL)
    os.waitpid(pid, 0)


def test_the_main_process_may_send_notifications(program: Program) -> None:
    program.said.send(b"READY=1")
    program.turn()
    assert program.host.heard == [Notice(module="player", pid=os.getpid(), ready=True)]
    assert program.host.refused == []


@pytest.mark.parametrize(("access", "heard"), [("main", 0), ("all", 1)])
def test_a_child_may_send_notifications_only_with_access_all(access: Literal["main", "all"], heard: int) -> None:
    program = Program(access)
    child = from_a_child(program, b"READY=1")
    try:
        program.turn()
    finally:
        end(child)
        program.close()
    assert len(program.host.heard) == heard
    reason = f"pid {child} may not send notifications for it (HA_NOTIFY main)"
    refusals = [f"player (pid {os.getpid()}): rejecting a notification: {reason}"]
    assert program.host.refused == ([] if heard else refusals)


def test_an_unrelated_process_is_rejected_even_with_access_all() -> None:
    program = Program("all", pid=from_a_child(Program(), b""))
    program.said.send(b"READY=1")
    program.turn()
    end(program.pid)
    program.close()
    assert program.host.heard == [] and len(program.host.refused) == 1


def test_mainpid_moves_the_permission_to_a_child_but_not_to_an_unrelated_process(program: Program) -> None:
    program.said.send(b"MAINPID=1")
    child = from_a_child(program, b"")
    program.said.send(b"MAINPID=%d" % child)
    program.said.send(b"WATCHDOG=1")
    program.turn()
    end(child)
    assert [notice.main_pid for notice in program.host.heard] == [child]
    assert len(program.host.refused) == 3, "pid 1, the child before it was named, the former main process"


def test_bad_datagrams_are_rejected_and_the_next_is_accepted(program: Program) -> None:
    for data in (b"x" * (MAX_NOTICE_BYTES + 1), b"\xff", b"nonsense"):
        program.said.send(data)
    program.said.send(b"WATCHDOG=1")
    program.turn()
    assert len(program.host.refused) == 3
    assert [notice.watchdog for notice in program.host.heard] == ["1"]


def test_received_descriptors_are_closed_so_that_a_barrier_completes(program: Program) -> None:
    read, write = os.pipe()
    os.set_blocking(read, False)
    socket.send_fds(program.said, [b"BARRIER=1"], [write])
    os.close(write)
    program.turn()
    assert os.read(read, 1) == b""
    os.close(read)


def test_a_flood_is_read_in_bounded_portions_with_pauses(program: Program) -> None:
    def flood() -> None:
        try:
            while True:
                program.said.send(b"STATUS=flood")
        except BlockingIOError:
            return

    flood()
    queued = 0
    portions = []
    while program.host.readers or program.notices.due is not None:
        program.turn()
        portions.append(len(program.host.heard) - queued)
        queued = len(program.host.heard)
        assert program.host.readers == {}, "reading must pause"
        assert program.notices.due == program.host.time + PAUSE_MS
        program.host.time += PAUSE_MS
        program.notices.read_paused()
        if len(program.host.heard) == queued:
            break
    assert max(portions) <= 2 * MAX_NOTICES_PER_TURN and sum(portions) > 0


def test_a_descriptor_without_a_program_is_closed() -> None:
    host = Host()
    ours, theirs = socket.socketpair(socket.AF_UNIX, socket.SOCK_DGRAM)
    Notices(host).on_rmd_message(Gone(module="player", pid=1), theirs.detach())
    with pytest.raises(ConnectionError):
        ours.send(b"READY=1")
    ours.close()


def test_descends_follows_the_chain_of_parents() -> None:
    assert descends(os.getpid(), os.getpid()) and descends(os.getpid(), os.getppid())
    assert not descends(os.getppid(), os.getpid())
    assert not descends(2**22 - 1, os.getpid()) or Path(f"/proc/{2**22 - 1}").exists()
    assert not descends(0, os.getpid())
