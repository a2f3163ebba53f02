# SPDX-License-Identifier: GPL-2.0-or-later
"""The format of a restart request: an attribute of the last operation in an active instance's history. An extension.

Problem. A command that stops a resource through the configuration leaves it stopped if the command dies, and cannot
tell its own change from an operator's.

Rule. The command makes one durable write to the status, and the cluster does the rest.

* The value is `STATE;TRANSITION_KEY`. It counts only in the entry with that key, so it ends with the next stop.
* The scheduler stops and starts an instance with an open request.
* The DC passes the request on when another operation replaces the entry, as a demotion does. It withdraws a request
  that the scheduler cannot carry out (`ha.crm.core.dc.restart_requests`).
"""

from __future__ import annotations

from collections.abc import Mapping

from ha.cib.language.element import Element

RESTART = "restart"
"""The attribute of the lrm_rsc_op. Entries are merged into the status, so it becomes "" when the request has ended."""
REQUESTED, WITHDRAWN = "requested", "withdrawn"


def restart_mark(state: str, entry: Element | Mapping[str, str]) -> str:
    """Return the value of RESTART that gives an entry this state."""
    return f"{state};{entry.get('transition-key')}"


def restart_state(entry: Element | Mapping[str, str]) -> str:
    """Return REQUESTED or WITHDRAWN if the entry has a request of its own, and otherwise ""."""
    state, _, key = (entry.get(RESTART) or "").partition(";")
    return state if state and key == entry.get("transition-key") else ""
