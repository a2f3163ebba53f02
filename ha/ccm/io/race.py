# SPDX-License-Identifier: GPL-2.0-or-later
"""Tests whether a register's compare-and-swap is atomic, by racing writers on a trial key.

In each round all writers read one version and try to replace it at the same moment. Two winners disprove the server.
Creating and replacing are raced separately, because servers implement them separately. The trial key has a random
name, so tests by several nodes and by `ha config check` cannot disturb each other or the claim.
"""

from __future__ import annotations

import contextlib
import secrets
import threading
import time
from collections.abc import Callable
from functools import partial
from queue import SimpleQueue

from ha.ccm.io.register import Register, attempt
from ha.ccm.model.proof import Proof, Verdict
from ha.ccm.model.register import Contents, Failed, GrantError, Outdated, WriteOutcome, Written, decode

WRITERS = 4
MIN_ROUNDS, MAX_ROUNDS = 8, 50
"""The number of rounds that test creating the key, and again of those that test replacing it."""
EXTRA_ROUNDS_S = 2.0
"""Rounds beyond MIN_ROUNDS are run for this long. A fast server has a short window for a race, and needs more."""
MAX_VOID_ROUNDS = 3
"""Consecutive rounds without a winner that end the test. S3 may reject all writers of a race."""
START_TIMEOUT_S = 0.5
"""How long connected writers wait for the others."""


class _Stop(Exception):
    """Ends a test that has not proven the register."""

    def __init__(self, verdict: Verdict, trouble: str) -> None:
        self.verdict, self.trouble = verdict, trouble


def claim_trouble(register: Register) -> str:
    """Return why the claim cannot be read; empty if it can, or if there is none yet."""
    found = attempt(register, register.read)
    if isinstance(found, Failed):
        return found.reason
    try:
        if found.version:
            decode(found.data)
    except GrantError as error:
        return f"{register.name} holds something other than a claim: {error}"
    return ""


class Race:
    """Tests one register. Repeated runs use one trial key, so a server that forbids deleting keeps just one."""

    def __init__(self, register: Register, on_progress: Callable[[], object] = lambda: None) -> None:
        self._register = register
        self._on_progress = on_progress
        self._suffix = f".trial-{secrets.token_hex(8)}"

    def run(self) -> Proof:
        """Run the test. It blocks, usually for a few seconds."""
        name = self._register.name
        if trouble := claim_trouble(self._register):
            return Proof(name, "unproven", trouble)
        self._on_progress()
        writers = self._register.trial_writers(self._suffix, WRITERS)
        try:
            self._check_trial_key_is_separate(writers[0])
        except _Stop as stop:
            return Proof(name, stop.verdict, stop.trouble)
        try:
            self._run_rounds(writers, creating=True)
            self._run_rounds(writers, creating=False)
        except _Stop as stop:
            return Proof(name, stop.verdict, stop.trouble)
        finally:
            attempt(writers[0], writers[0].remove)  # a trial key that stays behind does no harm
        return Proof(name, "proven")

    def _check_trial_key_is_separate(self, writer: Register) -> None:
        """A server that maps every path to one object would have the test overwrite the claim."""
        found = self._read(writer)
        if found.version and self._suffix.encode() not in found.data:
            raise _Stop("unproven", f"{self._register.name}: the server returns data for a key that was never written")

    def _run_rounds(self, writers: list[Register], *, creating: bool) -> None:
        deadline = time.monotonic() + EXTRA_ROUNDS_S
        won = void = 0
        while won < MIN_ROUNDS or (won < MAX_ROUNDS and time.monotonic() < deadline):
            if creating:
                attempt(writers[0], writers[0].remove)  # where it fails, the round replaces instead
            if trouble := self._run_round(writers):
                void += 1
                if void == MAX_VOID_ROUNDS:
                    raise _Stop("unproven", trouble)
            else:
                won, void = won + 1, 0
            self._on_progress()

    def _run_round(self, writers: list[Register]) -> str:
        """Return why the round proves nothing; empty if exactly one writer won."""
        name = self._register.name
        version = self._read(writers[0]).version
        # Never the same data twice: an ETag is often a hash of the data.
        offers = [f'{{"trial":"{self._suffix}","offer":"{secrets.token_hex(8)}"}}'.encode() for _ in writers]
        outcomes = _write_together(writers, version, offers)
        winners = [offer for offer, outcome in outcomes.items() if isinstance(outcome, Written)]
        if len(winners) > 1:
            raise _Stop(
                "unsafe",
                f"{name}: {len(winners)} of {len(writers)} simultaneous conditional writes succeeded, "
                "so both halves of a partition could get quorum",
            )
        for outcome in outcomes.values():
            if isinstance(outcome, Failed):
                return self._without_suffix(outcome.reason)
        if not winners:
            return f"{name}: every write is rejected as a conflict: does the parent folder exist?"
        stored = attempt(writers[0], writers[0].read)
        if isinstance(stored, Failed):
            # Apache's ETags are weak for a second. Creating needs none, and may yet show two winners.
            return self._without_suffix(stored.reason) if version else ""
        if isinstance(outcomes.get(stored.data), Outdated):
            raise _Stop("unsafe", f"{name}: the server stored a write that it had rejected")
        return "" if stored.data == winners[0] else f"{name}: a successful write cannot be read back"

    def _read(self, writer: Register) -> Contents:
        found = attempt(writer, writer.read)
        if isinstance(found, Failed):
            raise _Stop("unproven", self._without_suffix(found.reason))
        return found

    def _without_suffix(self, reason: str) -> str:
        """Return the reason with the pattern that an access rule has to allow, in place of the random name."""
        return reason.replace(self._suffix, ".trial-*")


def _write_together(writers: list[Register], version: str, offers: list[bytes]) -> dict[bytes, WriteOutcome]:
    """Return the outcome of each offer. The threads are daemons, so a hung server cannot keep ccm from exiting."""
    start = threading.Barrier(len(writers))
    results: SimpleQueue[tuple[bytes, WriteOutcome | BaseException]] = SimpleQueue()

    def wait_for_others() -> None:
        with contextlib.suppress(threading.BrokenBarrierError):  # another writer is late, or has failed
            start.wait(START_TIMEOUT_S)

    def write(writer: Register, offer: bytes) -> None:
        try:
            results.put((offer, attempt(writer, partial(writer.write, version, offer, wait_for_others))))
        except BaseException as error:
            results.put((offer, error))

    for writer, offer in zip(writers, offers, strict=True):
        threading.Thread(target=write, args=(writer, offer), name="tie-breaker race", daemon=True).start()
    outcomes = {}
    for _ in writers:
        offer, outcome = results.get()
        if isinstance(outcome, BaseException):
            raise outcome
        outcomes[offer] = outcome
    return outcomes
