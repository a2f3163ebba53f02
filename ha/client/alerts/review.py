# SPDX-License-Identifier: GPL-2.0-or-later
"""One review for one recipient: reads the cluster, updates the history, and sends the messages that are due.

The history is a shared record (`ha.client.source.shared_records`) that no fencing clears.

A message is stored before it is sent and removed afterwards. If the DC fails in between, the next one sends it again.
"""

from __future__ import annotations

import contextlib
import hashlib
import time
from collections.abc import Callable

from ha.client.alerts.cases import reviewed
from ha.client.alerts.evidence import Evidence
from ha.client.alerts.model import History, Notice
from ha.client.alerts.release_0_3 import from_stored, to_stored
from ha.client.process.audit import AuditLog
from ha.client.process.clock import Clock
from ha.client.source import attributes, shared_records
from ha.client.source.log_lines import own_logs, read_log
from ha.client.status.reading import read_status
from ha.client.timeline.incidents import Incident, incidents_in
from ha.directives import ConfigError
from ha.ipc.client import Connection
from ha.machine import Level
from ha.root import Root

PROGRAM = "alerts"
HISTORY_NODE = "#alerts"
ATTRD_TIMEOUT_MS = 20_000
MAX_UNSENT = 20
RETRY_FOR_MS = 3_600_000
LOOK_BACK_MS = 600_000
"""An older failure in this node's log is from a time when another node was the DC, and is not reported."""
MAX_LOG_BYTES = 2 * 1024 * 1024


class Review:
    """`receiver` has the ids of the alert and of the recipient."""

    def __init__(self, root: Root, receiver: str, clock: Clock = time) -> None:
        self._root, self._receiver, self._clock = root, receiver, clock
        self._attribute = hashlib.sha256(receiver.encode()).hexdigest()[:32]

    def run(self, since_ms: int, send: Callable[[Notice], None]) -> None:
        """Report what has happened after `since_ms`. Raises ClientError, NotConnected, and what `send` raises."""
        stored, now_ms = self._load(), int(self._clock.time() * 1000)
        # The log is read last, so that it has the cause of each error in the status.
        status = read_status(self._root)
        incidents = self._incidents(min([now_ms, *(case.began_ms for case in stored.cases)]) - LOOK_BACK_MS)
        evidence = Evidence(self._root.node_name(), now_ms, status, incidents)
        history = reviewed(from_stored(stored, evidence.problems), evidence, max(since_ms, now_ms - LOOK_BACK_MS))
        history = to_stored(history, evidence.problems)
        while history.unsent and (len(history.unsent) > MAX_UNSENT or now_ms - history.unsent[0].at_ms > RETRY_FOR_MS):
            self._log("error", f"discarding a message that could not be delivered: {history.unsent.pop(0).subject}")
        if history != stored:
            self._store(history)
        while history.unsent:
            send(notice := history.unsent.pop(0))
            self._store(history)
            self._log("notice", f"sent {notice.subject}")

    def _incidents(self, since_ms: int) -> list[Incident]:
        try:
            paths = [path for path in own_logs(self._root) if path.stat().st_mtime * 1000 >= since_ms]
            logs = [read_log(path, containing=[b'"name"'], max_bytes=MAX_LOG_BYTES) for path in paths]
        except (OSError, ConfigError) as error:
            self._log("warning", f"only lasting errors are reported, because the log cannot be read: {error}")
            return []
        return incidents_in(line for log in logs for line in log.lines if line.at_ms >= since_ms)

    def _load(self) -> History:
        with Connection.open(self._root, "attrd", program=PROGRAM) as attrd:
            found = attributes.query(attrd, HISTORY_NODE, self._attribute, ATTRD_TIMEOUT_MS)
        if not found:
            return History(sentence_keys=set())
        try:
            return shared_records.decode(found[0].value, History)
        except shared_records.DamagedRecord as error:
            self._log("warning", f"the record of earlier messages is damaged, so some may be repeated: {error}")
            return History(sentence_keys=set())

    def _store(self, history: History) -> None:
        with Connection.open(self._root, "attrd", program=PROGRAM) as attrd:
            shared_records.store(attrd, HISTORY_NODE, self._attribute, history, ATTRD_TIMEOUT_MS)

    def _log(self, level: Level, text: str) -> None:
        with contextlib.closing(AuditLog(self._root, PROGRAM)) as log:
            log.write(f"alert {self._receiver}: {text}", level=level)
