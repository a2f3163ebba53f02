# SPDX-License-Identifier: GPL-2.0-or-later
"""Decides whether a restart request (`ha.cib.language.restart_requests`) outlasts the entry that has it."""

from __future__ import annotations

from collections.abc import Mapping

from ha.cib.language.restart_requests import REQUESTED, RESTART, restart_mark, restart_state
from ha.crm.model.history import leaves_active

RESTARTS_SINCE = "3.19.5.6"
"""The first PROTOCOL_VERSION whose DC carries out a restart request."""


def with_restart_request(entry: Mapping[str, str], mark: str, *, follows_gap: bool) -> dict[str, str]:
    """Return an entry with the request that its predecessor had as `mark`, or with the end of that request.

    A stop ends a request, also if it fails. `follows_gap` means that results between the two entries may be missing,
    so another start ends it too. Otherwise such a start is a reload, or the repetition of a pending one.
    """
    state, _, key = mark.partition(";")
    is_other_start = entry.get("operation") == "start" and entry.get("transition-key") != key
    own = restart_state(entry)
    if own == REQUESTED or (own and not follows_gap):  # after a gap, a withdrawal may be that of an earlier request
        return dict(entry)
    if not state or entry.get("operation") == "stop" or not leaves_active([entry]) or (follows_gap and is_other_start):
        return {**entry, RESTART: ""}
    return {**entry, RESTART: restart_mark(state, entry)}
