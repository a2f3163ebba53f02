# SPDX-License-Identifier: GPL-2.0-or-later
"""Keeps the proof of a running node's tie-breaker current, in a thread beside ccm's loop.

The register is raced at each start of ccm and once a day. In between, its claim is read once a minute, so that an
outage or an expired password is reported before a partition needs the register.
"""

from __future__ import annotations

import threading
import time
from collections.abc import Callable
from pathlib import Path

from ha.ccm import proof_file
from ha.ccm.io.race import Race, claim_trouble
from ha.ccm.io.register import Register
from ha.ccm.model.proof import Proof, problem, untested, updated
from ha.ccm.msg import TieBreakerTested
from ha.heartbeat.model.tie_breaker import TieBreakerConfig
from ha.lib.machine import Level

FIRST_RETRY_S = 1.0
READ_INTERVAL_S = 60.0
"""Also the longest pause after failures."""
RACE_INTERVAL_S = 24 * 3600.0
WITHDRAWAL_POLL_S = 1.0
"""How often a disproved register's file is looked for. An operator removes it to have the register raced again."""


class Prover:
    """Tests the tie-breaker periodically and stores the result.

    `run` is the body of a thread, which also calls `log`, and `announce` with each new result.
    """

    def __init__(
        self, register: Register, config: TieBreakerConfig, path: Path, log: Callable[[Level, str], None],
        announce: Callable[[TieBreakerTested], None],
    ) -> None:  # fmt: skip
        self._register = register
        self._config = config
        self._path = path
        self._log = log
        self._announce = announce
        self._announced: Proof | None = None
        self._race = Race(register)
        self._proof = untested(register.name)
        self._stored: Proof | None = None
        self._logged: Proof | None = None
        self._is_loaded = threading.Event()
        self._wake = threading.Event()
        self._tested = threading.Condition()
        self._stopped = threading.Event()

    def refusal(self) -> str:
        """Return why the register must not be used; empty if it is proven.

        For an unproven register this starts a test, and waits for its end up to the tie-breaker's timeout.
        """
        self._is_loaded.wait()
        with self._tested:
            if self._proof.verdict == "unproven":
                self._wake.set()
                self._tested.wait(self._config.timeout_ms / 1000)
            return "" if self._proof.verdict == "proven" else problem(self._proof)

    def stop(self) -> None:
        self._stopped.set()
        self._wake.set()

    def run(self) -> None:
        self._load()
        self._store()
        next_race, retry_s = time.monotonic(), FIRST_RETRY_S
        while not self._stopped.is_set():
            if self._proof.verdict == "unsafe":
                self._await_withdrawal()
                next_race = time.monotonic()
                continue
            if time.monotonic() >= next_race:
                latest = self._race.run()
                if latest.verdict == "proven":
                    next_race = time.monotonic() + RACE_INTERVAL_S
            else:
                latest = Proof(self._register.name, "proven", claim_trouble(self._register))
            with self._tested:
                self._proof = updated(self._proof, latest)
                self._wake.clear()
                self._tested.notify_all()
            self._store()
            self._report()
            if self._proof.verdict != "unsafe" and not self._stopped.is_set():
                self._wake.wait(retry_s if latest.trouble else READ_INTERVAL_S)
            retry_s = min(2 * retry_s, READ_INTERVAL_S) if latest.trouble else FIRST_RETRY_S

    def _await_withdrawal(self) -> None:
        self._report()
        while not self._stopped.is_set() and (self._stored != self._proof or self._path.exists()):
            self._stopped.wait(WITHDRAWAL_POLL_S if self._stored == self._proof else READ_INTERVAL_S)
            self._store()
        if not self._stopped.is_set():
            self._proof = untested(self._register.name)
            self._store()

    def _load(self) -> None:
        try:
            self._stored = proof_file.load(self._path)
        except OSError as error:
            self._log("warning", f"cannot read {self._path}: {error.strerror or error}; testing the tie-breaker again")
        if self._stored is not None and self._stored.register == self._register.name:
            self._proof = self._stored
        self._is_loaded.set()

    def _store(self) -> None:
        if self._proof != self._announced:
            self._announced = proof = self._proof
            remedy = proof_file.remedy(proof, self._config, self._path) if proof.trouble else ""
            self._announce(TieBreakerTested(verdict=proof.verdict, problem=problem(proof), remedy=remedy))
        if self._proof == self._stored:
            return
        try:
            proof_file.save(self._path, self._proof)
        except OSError as error:
            self._log("error", f"cannot write {self._path}: {error.strerror}; ha status and a restarted ccm will not "
                      "know the result of the tie-breaker's test")  # fmt: skip
        else:
            self._stored = self._proof

    def _report(self) -> None:
        proof = self._proof
        if proof == self._logged:
            return
        self._logged = proof
        if proof.trouble:
            self._log("error", f"{problem(proof)} -- remedy: {proof_file.remedy(proof, self._config, self._path)}")
        else:
            self._log("info", f"the tie-breaker is proven: {proof.register} lets one of several racing writers win")
