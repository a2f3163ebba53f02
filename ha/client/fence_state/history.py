# SPDX-License-Identifier: GPL-2.0-or-later
"""Fetches the fencing history, and renders it as the text and XML of crm_mon and stonith_admin.

Level   Events shown
0       none
1       failed and pending
2       also the newest success for each target and action
3       all
"""

from __future__ import annotations

import time
from collections.abc import Iterator, Sequence

from lxml import etree
from lxml.etree import _Element as Element

from ha.cib.language.xml_text import as_xml
from ha.ipc.client import Connection, NotConnected
from ha.root import Root
from ha.stonith.msg import FenceEvent, FenceHistory, GetFenceHistory

FULL = 3
LEVELS = ("0", "1", "2", "3")
ASK_TIMEOUT_MS = 2_000
"""How long to wait for stonithd. A hung one is replaced within a second, so a longer wait would only delay the report.
"""
STATUS_WORDS = {"success": "successful", "failed": "failed", "pending": "pending"}
HEADINGS = {"failed": "Failed Fencing Actions", "pending": "Pending Fencing Actions", "success": "Fencing History"}


class HistoryError(Exception):
    """The history could not be fetched from stonithd. The message gives the cause."""


def ask(root: Root, program: str) -> list[FenceEvent]:
    """Return the fencing history from this node's stonithd, newest first. Raises HistoryError."""
    try:
        with Connection.open(root, "stonithd", program=program, timeout_ms=ASK_TIMEOUT_MS) as link:
            answer = link.ask(GetFenceHistory(request_id=link.new_request_id()), ASK_TIMEOUT_MS)
    except NotConnected as error:
        raise HistoryError(str(error)) from error
    if not isinstance(answer, FenceHistory):
        raise HistoryError(f"stonithd answered {type(answer).__name__}")
    return list(reversed(answer.events))


def shown(events: Sequence[FenceEvent], level: int) -> list[FenceEvent]:
    """Return the events that this detail level displays, newest first."""
    if level >= FULL:
        return list(events)
    states = {0: (), 1: ("failed", "pending"), 2: ("failed", "pending", "success")}[level]
    found: dict[tuple[str, ...], FenceEvent] = {}
    for event in events:
        who = () if event.state == "success" else (event.executor, event.client, event.origin)
        if event.state in states:
            found.setdefault((event.target, event.action, event.state, *who), event)
    return list(found.values())


def lines(events: Sequence[FenceEvent], level: int) -> Iterator[str]:
    """Yield the fencing sections of crm_mon's text output. A failure is annotated if a later attempt succeeded."""
    chosen = shown(events, level)
    if level >= FULL:
        if chosen:
            yield f"{HEADINGS['success']}:"
        for event in chosen:
            yield f"  * {sentence(event, events, full=True)}"
        return
    first = True
    for state in ("failed", "success", "pending"):
        part = [event for event in chosen if event.state == state]
        if part:
            if not first:
                yield ""
            first = False
            yield f"{HEADINGS[state]}:"
        for event in part:
            yield f"  * {sentence(event, events, full=False)}"


def sentence(event: FenceEvent, events: Sequence[FenceEvent], *, full: bool) -> str:
    head = f"{event.action} of {event.target} {STATUS_WORDS[event.state]}"
    if event.state == "failed" and event.reason:
        head += f" ({event.reason})"
    if event.state == "pending":
        return f"{head}: client={event.client}, origin={event.origin}"
    if event.state == "failed":
        later = next((e for e in events if e.state == "success" and (e.target, e.action) == (event.target, event.action)
                      and e.at_s >= event.at_s), None)  # fmt: skip
        head += f" (a later attempt from {later.origin} succeeded)" if later else ""
    label = "completed" if full else "last-failed" if event.state == "failed" else "last-successful"
    return (
        f"{head}: delegate={event.executor}, client={event.client}, origin={event.origin}, "
        f"{label}='{moment(event.at_s)}'"
    )


def append_events(parent: Element, events: Sequence[FenceEvent]) -> None:
    """Append one <fence_event> per event to `parent`, in the form that pcs reads."""
    for event in events:
        attributes = {
            "action": event.action, "target": event.target, "client": event.client, "origin": event.origin,
            "status": event.state, "delegate": event.executor,
        }  # fmt: skip
        if event.state != "pending":
            attributes["completed"] = moment(event.at_s)
        if event.state == "failed":
            attributes["exit-reason"] = event.reason
        etree.SubElement(parent, "fence_event", {name: as_xml(value) for name, value in attributes.items() if value})


def moment(at_s: int) -> str:
    return time.strftime("%Y-%m-%d %H:%M:%S %z", time.localtime(at_s))
