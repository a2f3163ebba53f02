# SPDX-License-Identifier: GPL-2.0-or-later
"""`crm_mon --external-agent`: call a user's program for each completed operation that crm_mon sees.

Monitors with the expected result are skipped. Calls run one at a time, in the order in which the results were found,
and their output is discarded. CIB alerts are the more complete alternative.

Source: Pacemaker Explained 1.1, "Configuring Notifications via External-Agent".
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
from ha.cli.render.operation_words import STATUS_WORDS
from ha.client.fence_state.history import sentence
from ha.client.source.operation_history import resource_entries, states_online
from ha.lib.escaping import printable
from ha.pe.core.status.history_facts import expected_exit_code
from ha.pe.model.cluster import Cluster
from ha.pe.view import RC_WORDS
from ha.stonith.msg import FenceEvent

TIMEOUT_S = 30
DONE, PENDING = "0", "-1"
FENCING_FAILED = "-201"
"""Pacemaker's generic error."""

Result = tuple[str, str, str, str]
"""(node, operation key, call id, transition magic): equal in all history entries for the same result."""


class ExternalAgent:
    """Calls the user's program for each result that is new since the previous CIB. The first CIB causes no calls."""

    def __init__(self, path: str, recipient: str) -> None:
        self._path = path
        self._recipient = recipient
        self._seen: set[Result] | None = None
        self._seen_fencing: set[FenceEvent] | None = None
        self._calls: queue.SimpleQueue[dict[str, str]] = queue.SimpleQueue()
        self._caller: threading.Thread | None = None

    def on_cluster(self, cluster: Cluster) -> None:
        found = dict(_results(cluster))
        if self._seen is not None:
            for result in [result for result in found if result not in self._seen]:
                self._calls.put({**found[result], "CRM_notify_recipient": self._recipient})
        self._seen = set(found)
        self._start_calling()

    def on_fencing_events(self, events: Sequence[FenceEvent]) -> None:
        """Call the program for each fencing operation completed since the previous call. `events` are newest first."""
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
            variables = self._calls.get()
            quiet = subprocess.DEVNULL
            try:
                subprocess.run(
                    [self._path], env={**os.environ, **variables}, stdin=quiet, stdout=quiet, stderr=quiet,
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
    """Yield each reportable operation result, with the CRM_notify_* environment variables that describe it."""
    for node, state in states_online(cluster):
        for resource in resource_entries(state):
            for entry in resource.iterfind("lrm_rsc_op"):
                values = _describe(entry)
                is_expected = (
                    values["task"] == "monitor" and values["status"] == DONE and values["rc"] == values["target_rc"]
                )
                if values["status"] != PENDING and not is_expected:
                    values |= {"node": node.name, "rsc": resource.get("id", "")}
                    key, call, magic = (
                        entry.get(name, "") for name in ("operation_key", "call-id", "transition-magic")
                    )
                    yield (node.name, key, call, magic), {f"CRM_notify_{name}": text for name, text in values.items()}


def _describe(entry: Element) -> dict[str, str]:
    status, rc = entry.get("op-status") or DONE, entry.get("rc-code") or "0"
    words = RC_WORDS.get(integer(rc) or 0) if status == DONE else STATUS_WORDS.get(integer(status) or 0)
    wanted = str(expected_exit_code(entry))
    task = entry.get("operation") or ""
    return {"task": task, "rc": rc, "target_rc": wanted, "status": status, "desc": words or "unknown"}
