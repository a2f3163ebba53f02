# SPDX-License-Identifier: GPL-2.0-or-later
"""--external-agent: a program of the user's is called for each operation that is seen to have ended.

Not for monitors that find what was expected. One call at a time, in the order in which the results are found; what the
program prints is nobody's. Source: Pacemaker Explained 1.1, "Configuring Notifications via External-Agent". Alerts in
the CIB tell more, and of every node.
"""

from __future__ import annotations

import os
import queue
import subprocess
import sys
import threading
from collections.abc import Iterator, Sequence

from ha.cib.language.element import Element
from ha.cib.language.values import integer
from ha.cli.render.monitor.text_report import STATUS_WORDS
from ha.client.fencing.history import sentence
from ha.client.source.operation_history import states_online
from ha.escaping import printable
from ha.pe.core.status.history_facts import expected_exit_code
from ha.pe.model.cluster import Cluster
from ha.pe.view import RC_WORDS
from ha.stonith.msg import FenceEvent

TIMEOUT_S = 30
DONE, PENDING = "0", "-1"
FENCING_FAILED = "-201"
"""Pacemaker's generic error."""

Result = tuple[str, str, str, str]
"""Node, operation key, call id and magic: the same in each entry that tells of one result."""


class ExternalAgent:
    """Calls the program for what is new since the last look; the first one only sees what there is."""

    def __init__(self, path: str, recipient: str) -> None:
        self._path = path
        self._recipient = recipient
        self._seen: set[Result] | None = None
        self._seen_fencing: set[FenceEvent] | None = None
        self._calls: queue.SimpleQueue[dict[str, str]] = queue.SimpleQueue()
        self._caller: threading.Thread | None = None

    def look(self, cluster: Cluster) -> None:
        found = dict(_results(cluster))
        if self._seen is not None:
            for result in [result for result in found if result not in self._seen]:
                self._calls.put({**found[result], "CRM_notify_recipient": self._recipient})
        self._seen = set(found)
        self._start_calling()

    def look_at_fencing(self, events: Sequence[FenceEvent]) -> None:
        """Call the program for each fencing that has ended since the last look. `events` are newest first."""
        ended = [event for event in reversed(events) if event.state != "pending"]
        if self._seen_fencing is not None:
            for event in ended:
                if event not in self._seen_fencing:
                    self._calls.put({**_fencing_variables(event, events), "CRM_notify_recipient": self._recipient})
        self._seen_fencing = set(ended)
        self._start_calling()

    def _start_calling(self) -> None:
        if self._caller is None and not self._calls.empty():
            self._caller = threading.Thread(target=self._call, daemon=True)
            self._caller.start()

    def _call(self) -> None:
        while True:
            says = self._calls.get()
            quiet = subprocess.DEVNULL
            try:
                subprocess.run(
                    [self._path], env={**os.environ, **says}, stdin=quiet, stdout=quiet, stderr=quiet,
                    timeout=TIMEOUT_S, check=False,
                )  # fmt: skip
            except (OSError, subprocess.TimeoutExpired) as error:
                print(f"crm_mon: --external-agent: {error}", file=sys.stderr)


def _fencing_variables(event: FenceEvent, events: Sequence[FenceEvent]) -> dict[str, str]:
    values = {
        "node": event.target, "task": "st_notify_fence", "desc": sentence(event, events, full=True),
        "rc": "0" if event.state == "success" else FENCING_FAILED, "target_rc": "0", "status": DONE,
    }  # fmt: skip
    return {f"CRM_notify_{name}": printable(text) for name, text in values.items()}


def _results(cluster: Cluster) -> Iterator[tuple[Result, dict[str, str]]]:
    """With what the program is told."""
    for node, state in states_online(cluster):
        for resource in state.iterfind("lrm/lrm_resources/lrm_resource"):
            for entry in resource.iterfind("lrm_rsc_op"):
                told = _told(entry)
                is_expected = told["task"] == "monitor" and told["status"] == DONE and told["rc"] == told["target_rc"]
                if told["status"] != PENDING and not is_expected:
                    told |= {"node": node.name, "rsc": resource.get("id", "")}
                    key, call, magic = (
                        entry.get(name, "") for name in ("operation_key", "call-id", "transition-magic")
                    )
                    yield (node.name, key, call, magic), {f"CRM_notify_{name}": text for name, text in told.items()}


def _told(entry: Element) -> dict[str, str]:
    status, rc = entry.get("op-status") or DONE, entry.get("rc-code") or "0"
    words = RC_WORDS.get(integer(rc) or 0) if status == DONE else STATUS_WORDS.get(integer(status) or 0)
    wanted = str(expected_exit_code(entry))
    task = entry.get("operation") or ""
    return {"task": task, "rc": rc, "target_rc": wanted, "status": status, "desc": words or "unknown"}
