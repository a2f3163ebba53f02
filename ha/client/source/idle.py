# SPDX-License-Identifier: GPL-2.0-or-later
"""Waits until the cluster is idle."""

from __future__ import annotations

import contextlib
import time
from collections.abc import Callable

from ha.cib.msg import Answer, Query, Version
from ha.client.errors import ClientError
from ha.client.exit_codes import Exit
from ha.client.source.waits import dc_state
from ha.crm.msg import GetState, State
from ha.ipc.client import Connection, NotConnected, TimedOut
from ha.root import Root

PROGRAM = "wait"
FIRST_PAUSE_S, LONGEST_PAUSE_S = 0.005, 0.08
"""The pauses between two questions to the DC double, because the questions compete with the actions that they await."""
ASK_TIMEOUT_MS = 5_000
BUSY_TIMEOUT_S = 60
"""How long a worker may be busy with one step on a large CIB."""
STALLED_AFTER_S = 2.0
"""The DC counts as stalled after backing off for this long. It backs off briefly after every failed action."""


class Stalled(ClientError):
    """The DC only retries a transition that keeps failing. The text has the cause."""


def await_idle(
    root: Root, deadline: float, while_busy: Callable[[], None] | None = None, *, unless_stalled: bool = False
) -> bool:
    """Return True once the DC is idle and has scheduled the current CIB, or False at `deadline` (time.monotonic()).

    After True, this node's copy of the CIB has the results of all actions. Raises NotConnected if the cluster is not
    running on this node. With `unless_stalled`, raises Stalled if the DC only retries a failing transition.
    """
    timeout_ms = max(ASK_TIMEOUT_MS, int(min(deadline - time.monotonic(), BUSY_TIMEOUT_S) * 1000))
    with (
        Connection.open(root, "cib", program=PROGRAM, timeout_ms=timeout_ms) as cib,
        Connection.open(root, "crmd", program=PROGRAM, timeout_ms=timeout_ms) as crmd,
    ):
        wanted = version_here(cib, timeout_ms)
        active_at, pause_s = time.monotonic(), FIRST_PAUSE_S
        while time.monotonic() < deadline:
            with contextlib.suppress(TimedOut):  # for example, if the DC has just failed
                state = crmd.ask_with_retry(GetState(request_id=crmd.new_request_id(), node="dc"), ASK_TIMEOUT_MS)
                decided = state.version if isinstance(state, State) and state.idle else None
                if decided is not None and wanted <= decided <= version_here(cib, timeout_ms):
                    return True
                if not isinstance(state, State) or not state.is_backing_off:
                    active_at = time.monotonic()
                elif unless_stalled and time.monotonic() - active_at > STALLED_AFTER_S:
                    raise Stalled(Exit.ERROR, f"the cluster cannot finish: {'; '.join(state.waits)}. ", "See ha status")
            if while_busy is not None:
                while_busy()
            time.sleep(pause_s)
            pause_s = min(2 * pause_s, LONGEST_PAUSE_S)
    return False


def is_idle_at(root: Root, epoch: int) -> bool:
    """Return True if the DC answers at once that it is idle, and has scheduled this epoch of the configuration."""
    state = dc_state(root, PROGRAM)
    return state is not None and state.idle and state.version is not None and state.version.epoch == epoch


def version_here(cib: Connection, timeout_ms: int) -> Version:
    """Return the version of this node's CIB. Raises NotConnected."""
    answer = cib.ask_with_retry(Query(request_id=cib.new_request_id(), xpath="/cib", no_children=True), timeout_ms)
    if not isinstance(answer, Answer) or answer.version is None:
        raise NotConnected(f"the cib answered {type(answer).__name__} without a version")
    return answer.version
