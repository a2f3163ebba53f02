# SPDX-License-Identifier: GPL-2.0-or-later
"""Reloads a node from another process, and waits for the result, so that the next node can be reloaded safely.

The running rmd may be of release 0.1.0 or 0.2.0, which report only their workers. So the request is SIGHUP, and the
workers' pids show when they have been replaced. The new image reports the rest.
"""

from __future__ import annotations

import os
import signal
import time
from collections.abc import Callable
from typing import TypeVar

from msgspec import Struct

from ha.ccm.msg import GetMembership, MembershipEvent
from ha.crm.msg import GetState, State
from ha.ipc.client import Connection, NotConnected
from ha.lib.machine import Message
from ha.rmd.io import clock, pidfile
from ha.rmd.io.stopping import STOP_ASKED
from ha.rmd.model import CRMD
from ha.rmd.model.timeouts import CHECK_TIMEOUT_MS, START_TIMEOUT_MS
from ha.rmd.msg import GetWorkers, Progress, Workers
from ha.root import Root

POLL_S = 0.1
ANSWER_TIMEOUT_MS = 2_000
FIRST_ANSWER_TIMEOUT_MS = 30_000
"""An rmd that is starting answers only after it has loaded the workers' code."""
REPLACE_TIMEOUT_MS = CHECK_TIMEOUT_MS + START_TIMEOUT_MS
"""For rmd's check and the loading of the new image, and again for the workers' start. Stopping programs takes extra."""
REJOIN_TIMEOUT_MS = 120_000

JOINED_DC_STATES = ("S_POLICY_ENGINE", "S_TRANSITION_ENGINE", "S_IDLE")
"""The states of a DC that has integrated all members."""

T = TypeVar("T")


class ReloadFailed(Exception):
    """The reload was refused or is incomplete. The message names the cause."""


class Standing(Struct, frozen=True):
    """The node's place in the cluster. All is False on a node without a CRM."""

    has_quorum: bool
    has_dc: bool
    """crmd has a DC, and the DC has integrated all members."""


class NodeReload:
    """One reload of the node whose rmd is `pid`."""

    def __init__(self, root: Root, pid: int) -> None:
        self._root = root
        self._pid = pid
        self._see_log = f"see {root.log_dir / 'rmd.log'}"

    def run(self) -> None:
        """Return when the new workers run, and the node has its quorum and a DC again. Raises ReloadFailed."""
        former = self._await_answer()
        standing = self._standing()
        os.kill(self._pid, signal.SIGHUP)
        self._await_replacement(former)
        current = self._await_start()
        if lost := sorted(_running(former).intersection(_progress(current).missing)):
            raise ReloadFailed(f"{', '.join(lost)} did not start after the reload; {self._see_log}")
        if CRMD in _running(current):
            self._await_return(standing)

    def _await_answer(self) -> Workers:
        deadline = clock.now() + FIRST_ANSWER_TIMEOUT_MS
        while (workers := self._workers()) is None:
            _pause(deadline, f"cannot reload: rmd (pid {self._pid}) does not answer; {self._see_log}")
        return workers

    def _await_replacement(self, former: Workers) -> None:
        deadline = clock.now() + REPLACE_TIMEOUT_MS
        while True:
            if (workers := self._workers()) is not None:
                progress = _progress(workers)
                if not _pids(workers) & _pids(former) and not progress.is_reloading:
                    return
                if progress.refused_reloads > _progress(former).refused_reloads:
                    raise ReloadFailed(f"cannot reload: {progress.refusal}")
                if any(line.state == "STOPPING" for line in workers.workers):  # its stopwaitsecs limits that
                    deadline = clock.now() + REPLACE_TIMEOUT_MS
            _pause(deadline, f"rmd has not replaced its workers, and may have refused the reload; {self._see_log}")

    def _await_start(self) -> Workers:
        deadline = clock.now() + REPLACE_TIMEOUT_MS
        while (workers := self._workers()) is None or not _progress(workers).is_ready:
            _pause(deadline, f"the new workers have not started; {self._see_log}")
        return workers

    def _await_return(self, former: Standing) -> None:
        deadline = clock.now() + REJOIN_TIMEOUT_MS
        while True:
            self._workers()
            standing = self._standing()
            if former.has_quorum and not standing.has_quorum:
                lacking = "quorum"
            elif (former.has_quorum or former.has_dc) and not standing.has_dc:
                lacking = "DC"
            else:
                return
            _pause(
                deadline,
                f"the workers were replaced, but after {REJOIN_TIMEOUT_MS // 1000} s this node has no {lacking}. "
                "Reload no other node; see ha status",
            )

    def _workers(self) -> Workers | None:
        """Return rmd's report, or None if it does not answer now. Raises ReloadFailed if rmd or the node is ending."""
        workers = self._ask("rmd", Workers, lambda _: GetWorkers())
        if workers is not None and (failure := _progress(workers).failure):
            raise ReloadFailed(f"the reload has failed, and this node is leaving the cluster: {failure}")
        if (self._root.run_dir / STOP_ASKED).exists():
            raise ReloadFailed("cannot reload: this node is stopping")
        # Read without testing the lock, which could take it from a successor.
        if pidfile.locker(self._root.run_dir / "rmd.pid") != self._pid or not _is_alive(self._pid):
            raise ReloadFailed(
                f"rmd has exited during the reload, so the node has stopped or runs its former code; {self._see_log}"
            )
        return workers

    def _standing(self) -> Standing:
        membership = self._ask("ccm", MembershipEvent, lambda _: GetMembership())
        own = self._ask(CRMD, State, lambda request_id: GetState(request_id=request_id))
        dc = None
        if own is not None and own.dc:
            dc = self._ask(CRMD, State, lambda request_id: GetState(request_id=request_id, node="dc"))
        return Standing(
            has_quorum=membership is not None and membership.view is not None and membership.view.quorate,
            has_dc=dc is not None and dc.fsm in JOINED_DC_STATES,
        )

    def _ask(self, worker: str, kind: type[T], request: Callable[[str], Message]) -> T | None:
        """Return the worker's answer, or None if it is absent or has no answer of this kind yet."""
        try:
            with Connection.open(self._root, worker, program="rmd", timeout_ms=ANSWER_TIMEOUT_MS) as link:
                answer = link.ask(request(link.new_request_id()), ANSWER_TIMEOUT_MS)
        except NotConnected:
            return None
        return answer if isinstance(answer, kind) else None


def _pause(deadline: int, problem: str) -> None:
    """Wait until the next poll. Raises ReloadFailed with `problem` once the deadline has passed."""
    if clock.now() > deadline:
        raise ReloadFailed(problem)
    time.sleep(POLL_S)


def _progress(workers: Workers) -> Progress:
    """Return the progress that rmd reports, or what the workers of an older rmd show of it."""
    return workers.progress or Progress(is_ready=all(line.state != "STARTING" for line in workers.workers))


def _pids(workers: Workers) -> set[int]:
    return {line.pid for line in workers.workers if line.pid}


def _running(workers: Workers) -> set[str]:
    return {line.worker for line in workers.workers if line.state == "RUNNING"}


def _is_alive(pid: int) -> bool:
    try:
        os.kill(pid, 0)
    except ProcessLookupError:
        return False
    return True
