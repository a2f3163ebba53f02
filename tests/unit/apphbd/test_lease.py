# SPDX-License-Identifier: GPL-2.0-or-later
"""The watchdog is not fed after its lease expires, and a node with a valid lease is not reset."""

from __future__ import annotations

import errno
from pathlib import Path

import pytest
from hypothesis import given
from hypothesis import strategies as st

from ha.apphbd.core.machine import build
from ha.apphbd.io import lease_file
from ha.apphbd.model import End
from ha.apphbd.msg import LEASE_MS, Beat, Expect, Lease, LeaseLapsed, ShuttingDown, Watchdog
from ha.lib import whole_file
from ha.lib.machine import (
    Arm,
    Disarm,
    Effect,
    Event,
    Execute,
    Fired,
    Local,
    Note,
    Received,
    Send,
    Started,
    Stopping,
    Tickle,
)
from ha.root import Root

RMD = Local("rmd")
TIMEOUT_MS = 5_000
INTERVAL_MS = 1_000


class Node:
    """apphbd's core with its timers, an rmd that sends heartbeats, and a watchdog with a timeout of `TIMEOUT_MS`."""

    def __init__(self, lease_until: int | None = None, now: int = 0) -> None:
        self.now = now
        self.timers: dict[str, int] = {}
        self.pets: list[int] = []
        self.heard: list[Effect] = []
        self.machine = build(
            rmd_pid=100, watchdog_interval_ms=INTERVAL_MS, watchdog_timeout_ms=TIMEOUT_MS, lease_until=lease_until
        )
        self.step(Started("i", 1, {}))
        self.rmd_beats()

    def step(self, event: Event) -> None:
        for effect in self.machine.step(event, self.now):
            match effect:
                case Arm(timer, deadline):
                    self.timers[timer] = deadline
                case Disarm(timer):
                    self.timers.pop(timer, None)
                case Tickle():
                    self.pets.append(self.now)
                case _:
                    self.heard.append(effect)

    def run_to(self, now: int) -> None:
        while (due := sorted((at, name) for name, at in self.timers.items() if at <= now)) != []:
            at, name = due[0]
            self.now = max(self.now, at)
            del self.timers[name]
            self.step(Fired(name))
        self.now = now
        self.rmd_beats()

    def rmd_beats(self) -> None:
        self.step(Received(RMD, Beat(module="rmd", pid=100, interval_ms=500, warntime_ms=900_000, deadline_ms=900_000)))

    def lease(self, until: int | None) -> None:
        self.step(Received(RMD, Lease(until=until)))

    def said(self, kind: type) -> list[Effect]:
        return [e for e in self.heard if isinstance(e, Send) and isinstance(e.message, kind)]

    @property
    def notes(self) -> str:
        return "\n".join(e.text for e in self.heard if isinstance(e, Note))


def test_the_watchdog_timeout_is_reported_to_rmd() -> None:
    assert Node().said(Watchdog) == [Send(RMD, Watchdog(timeout_ms=TIMEOUT_MS))]


def test_without_a_lease_the_watchdog_is_fed_indefinitely() -> None:
    node = Node()
    node.run_to(60_000)
    assert len(node.pets) == 61


def test_an_expired_lease_stops_the_feeding_and_rmd_is_the_fallback() -> None:
    node = Node()
    node.lease(2_500)
    node.run_to(2_500 + TIMEOUT_MS - 1)
    assert node.pets == [0, 1_000, 2_000]
    assert "will reset this node within 5000 ms" in node.notes and node.said(LeaseLapsed) == []
    node.run_to(20_000)
    assert node.said(LeaseLapsed) == [Send(RMD, LeaseLapsed(late_ms=TIMEOUT_MS))]
    node.lease(22_000)
    node.run_to(25_000)
    assert node.pets[-1] == 2_000, "feeding must not resume after the lease has lapsed"


def test_a_renewal_before_the_reset_resumes_feeding_immediately() -> None:
    node = Node()
    node.lease(2_500)
    node.run_to(6_900)
    node.lease(8_000)
    assert node.pets[-1] == 6_900 and "feeding the watchdog again" in node.notes
    node.run_to(9_500)
    assert node.pets[-1] == 7_000


def test_releasing_the_lease_resumes_feeding() -> None:
    node = Node()
    node.lease(2_500)
    node.run_to(4_000)
    node.lease(None)
    node.run_to(30_000)
    assert node.pets[-1] == 30_000 and node.said(LeaseLapsed) == []


def test_the_lease_duration_is_capped() -> None:
    node = Node()
    node.lease(1_000_000)
    node.run_to(20_000)
    assert node.pets[-1] < LEASE_MS


def test_a_new_apphbd_honours_the_previous_lease() -> None:
    node = Node(lease_until=900, now=1_000)
    node.run_to(4_000)
    assert node.pets == []
    node.lease(6_000)
    assert node.pets == [4_000]


@pytest.mark.parametrize("with_the_node", [False, True])
@pytest.mark.parametrize(("until", "armed"), [(None, False), (2_500, True)])
def test_the_watchdog_is_disarmed_on_exit_only_without_a_lease(
    until: int | None, armed: bool, with_the_node: bool
) -> None:
    node = Node()
    node.lease(until)
    if with_the_node:
        node.step(Received(RMD, ShuttingDown()))
    node.step(Stopping())
    assert any(isinstance(e, Execute) and isinstance(e.request, End) for e in node.heard) is armed


def test_without_a_device_a_lease_changes_nothing() -> None:
    machine = build(rmd_pid=None)
    machine.step(Started("i", 1, {}), 0)
    machine.step(Received(RMD, Expect(module="crmd", pid=7, deadline_ms=0)), 1)
    assert machine.step(Received(RMD, Lease(until=5)), 2) == []


COURSE = st.tuples(st.integers(1, 3_000), st.sampled_from(["renew", "short", "nothing", "apphbd dies"]))


@given(st.lists(COURSE, max_size=40))
def test_the_watchdog_is_fed_regularly_during_a_lease_and_never_after_it(course: list[tuple[int, str]]) -> None:
    """Every feed precedes the end of the newest lease, and during a lease no gap exceeds the interval."""
    node, until = Node(), LEASE_MS
    node.lease(until)
    for wait_ms, what in course:
        before = node.now
        node.run_to(node.now + wait_ms)
        alive = before + wait_ms < until + TIMEOUT_MS  # otherwise the node has been reset
        assert all(pet < until for pet in node.pets if pet > before)
        if node.now < until:
            assert node.now - node.pets[-1] <= INTERVAL_MS
        if not alive:
            return
        if what == "apphbd dies":
            pets = node.pets
            node = Node(lease_until=until, now=node.now)
            node.pets = [*pets, *node.pets]
        elif what in ("renew", "short"):
            until = node.now + (LEASE_MS if what == "renew" else 300)
            node.lease(until)


def test_the_lease_file_round_trips_and_is_validated(tmp_path: Path) -> None:
    root = Root(str(tmp_path))
    root.run_dir.mkdir(parents=True)
    assert lease_file.load(root) is None
    lease_file.keep(root, 4_711)
    assert lease_file.load(root) == 4_711
    for garbage in (b"", b"x", b"a b c", b"boot -5", b"\xff\xfe x", b"boot " + b"9" * 300):
        lease_file.path(root).write_bytes(garbage)
        with pytest.raises(lease_file.LeaseFileError):
            lease_file.load(root)
    lease_file.path(root).write_bytes(b"another-boot 5\n")
    assert lease_file.load(root) is None, "a lease must not survive a reboot"
    lease_file.keep(root, None)
    lease_file.keep(root, None)
    assert lease_file.load(root) is None


def test_a_renewal_is_saved_without_free_space(tmp_path, monkeypatch):
    def fail(*_, **__):
        raise OSError(errno.ENOSPC, "No space left on device")

    root = Root(str(tmp_path))
    root.run_dir.mkdir(parents=True)
    lease_file.keep(root, 10_000)
    monkeypatch.setattr(whole_file, "replace", fail)
    lease_file.keep(root, 9_999)
    assert lease_file.load(root) == 9_999
    lease_file.keep(root, None)
    with pytest.raises(OSError, match="No space"):
        lease_file.keep(root, 11_000)
