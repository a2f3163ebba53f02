# SPDX-License-Identifier: GPL-2.0-or-later
"""One review for one recipient: reads the cluster, updates the history, and sends the messages that are due.

The history is a shared record (`ha.client.source.shared_records`) that no fencing clears. Three more hold the warnings
about readiness, the alerts that Alertmanager has got, and the cases of a partition without quorum, whose history is
overwritten when the partitions merge.

A message is stored before it is sent and removed afterwards. If the DC fails in between, the next one sends it again.
"""

from __future__ import annotations

import contextlib
import hashlib
import time
from collections.abc import Callable, Sequence
from typing import TypeVar

from ha.client.alerts import cases, firing, threats
from ha.client.alerts.courier import Courier
from ha.client.alerts.evidence import Evidence
from ha.client.alerts.model import Case, DeliveryError, Firing, History, Notice, Refused, Threats
from ha.client.alerts.release_0_3 import from_stored, to_stored
from ha.client.errors import SourceError
from ha.client.process.audit import AuditLog
from ha.client.process.clock import Clock
from ha.client.source import attributes, shared_records
from ha.client.source.log_lines import own_logs, read_log
from ha.client.status.reading import read_status
from ha.client.timeline.incidents import Incident, incidents_in
from ha.ipc.client import Connection, NotConnected
from ha.lib.directives import ConfigError
from ha.lib.log_events import RecoveryClusterRestarted
from ha.lib.machine import Level
from ha.root import Root

PROGRAM = "alerts"
HISTORY_NODE = "#alerts"
THREATS, FIRING, MINORITY = "-threats", "-firing", "-minority"
"""Appended to the name of the history, for the other records."""
ATTRD_TIMEOUT_MS = 20_000
MEMBERS_TIMEOUT_MS = 2_000
MAX_UNSENT = 20
RETRY_FOR_MS = 3_600_000
LOOK_BACK_MS = 600_000
"""An older failure in this node's log is from a time when another node was the DC, and is not reported."""
MAX_LOG_BYTES = 2 * 1024 * 1024

R = TypeVar("R")


class Review:
    """`receiver` has the ids of the alert and of the recipient."""

    def __init__(self, root: Root, receiver: str, clock: Clock = time) -> None:
        self._root, self._receiver, self._clock = root, receiver, clock
        self._attribute = hashlib.sha256(receiver.encode()).hexdigest()[:32]

    def run(self, since_ms: int, courier: Courier, *, repeats: bool = False) -> None:
        """Report what has happened after `since_ms`, and with `repeats` the open cases and recent ends again.

        Raises ClientError, NotConnected, and what the courier raises for a message that is to be sent again.
        """
        stored, now_ms = self._load("", History, lambda: History(sentence_keys=set())), self._now_ms()
        known, minority = self._load(THREATS, Threats, Threats), self._load(MINORITY, list[Case], list)
        # The log is read last, so that it has the cause of each error in the status.
        status = read_status(self._root)
        incidents = self._incidents(min([now_ms, *(case.began_ms for case in stored.cases)]) - LOOK_BACK_MS)
        evidence = Evidence(self._root.node_name(), now_ms, status, incidents, since_ms)
        current = cases.reviewed(
            from_stored(stored, evidence.problems), evidence, max(since_ms, now_ms - LOOK_BACK_MS),
            minority if status.quorum else (),
        )  # fmt: skip
        tracked, notices = threats.reviewed(known, evidence)
        history = to_stored(current, evidence.problems)
        history.unsent += notices
        while history.unsent and (len(history.unsent) > MAX_UNSENT or now_ms - history.unsent[0].at_ms > RETRY_FOR_MS):
            self._log("error", f"discarding a message that could not be delivered: {history.unsent.pop(0).subject}")
        if history != stored:
            self._store("", history)
        if tracked != known:
            self._store(THREATS, tracked)
        if (without_quorum := [] if status.quorum else current.cases) != minority:
            self._store(MINORITY, without_quorum)
        if history.unsent and history.unsent != stored.unsent:
            self._await_members(THREATS if notices else "")
        if not courier.is_ready():
            return
        if repeats:
            reminders = [*cases.reminders(current, evidence), *threats.reminders(tracked, evidence)]
            self._deliver_with_repeats(history, reminders, courier)
        else:
            self._deliver(history, lambda notice: self._send(notice, courier))

    def _deliver(self, history: History, send: Callable[[Notice], bool]) -> None:
        while history.unsent:
            is_sent = send(notice := history.unsent.pop(0))
            self._store("", history)
            if is_sent:
                self._log("notice", f"sent {notice.subject}")

    def _deliver_with_repeats(self, history: History, reminders: Sequence[Notice], courier: Courier) -> None:
        record = self._load(FIRING, dict[str, Firing], dict)

        def keep(changed: dict[str, Firing]) -> None:
            nonlocal record
            if changed != record:
                self._store(FIRING, changed)
            record = changed

        def send(notice: Notice) -> bool:
            message, delivered = firing.outgoing(record, notice, self._now_ms())
            try:
                is_sent = self._send(message, courier)
            except DeliveryError:
                keep(firing.interrupted(record, self._now_ms()))
                raise
            keep(delivered if is_sent else firing.without(record, notice.incident))
            return is_sent

        fresh, pending = {each.incident for each in history.unsent}, [*history.unsent, *reminders]
        keep(firing.current(record, pending, self._now_ms()))
        self._deliver(history, send)
        for notice in [*(each for each in reminders if each.incident not in fresh), *firing.ends(record, pending)]:
            send(notice)

    def _send(self, notice: Notice, courier: Courier) -> bool:
        """Send a message, and return False if it is refused for good."""
        try:
            courier.send(notice)
        except Refused as refusal:
            self._log("error", f"discarding a message, because {refusal}: {notice.subject}")
            return False
        return True

    def _incidents(self, since_ms: int) -> list[Incident]:
        try:
            paths = list(own_logs(self._root))
            recent = (path for path in paths if path.stat().st_mtime * 1000 >= since_ms)
            logs = [read_log(path, containing=[b'"name"'], max_bytes=MAX_LOG_BYTES) for path in recent]
            lines = [line for log in logs for line in log.lines if line.at_ms >= since_ms]
            if any(isinstance(line.event, RecoveryClusterRestarted) for line in lines):
                # That outage counts from the last line before it, which may be of any age and need not be an event.
                lines = [line for path in paths for line in read_log(path, max_bytes=MAX_LOG_BYTES).lines]
        except (OSError, ConfigError) as error:
            self._log("warning", f"only lasting errors are reported, because the log cannot be read: {error}")
            return []
        return incidents_in(lines)

    def _load(self, suffix: str, record_type: type[R], empty: Callable[[], R]) -> R:
        name = self._attribute + suffix
        found = shared_records.load_all(self._root, HISTORY_NODE, name, record_type, ATTRD_TIMEOUT_MS)
        record = next(iter(found.values()), empty())
        if record is None:
            self._log("warning", "the record of earlier messages is damaged, so some may be repeated")
            record = empty()
            self._store(suffix, record)
        return record

    def _store(self, suffix: str, record: object) -> None:
        shared_records.store(self._root, HISTORY_NODE, self._attribute + suffix, record, ATTRD_TIMEOUT_MS)

    def _await_members(self, suffix: str) -> None:
        """Wait briefly until all members have a record, so that the next DC can end what this one reports."""
        try:
            with Connection.open(self._root, "attrd", program=PROGRAM) as attrd:
                attributes.await_members(attrd, HISTORY_NODE, self._attribute + suffix, MEMBERS_TIMEOUT_MS)
        except (NotConnected, SourceError) as error:
            self._log("info", f"sending before all members have the record of the message: {error}")

    def _now_ms(self) -> int:
        return int(self._clock.time() * 1000)

    def _log(self, level: Level, text: str) -> None:
        with contextlib.closing(AuditLog(self._root, PROGRAM)) as log:
            log.write(f"alert {self._receiver}: {text}", level=level)
