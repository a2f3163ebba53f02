# SPDX-License-Identifier: GPL-2.0-or-later
"""How the timeout of a unit's stop relates to systemd's own limit, TimeoutStopSec.

Problem. A stop that times out gets its node fenced, although systemd could have killed the service. systemd grants its
limit again to each ExecStop, to SIGTERM and to each ExecStopPost, so even a timeout above the limit can be too short.

Rule. The advised timeout is the limit and a margin. If a stop has not ended shortly before its timeout, whatever that
is, a drop-in lowers the limit so far that all remaining phases fit into the rest. Until then the unit keeps its own
limit, so a clean stop gets almost the whole timeout, in whichever phase it needs it.

Source: systemd.service(5).
"""

from __future__ import annotations

from msgspec import Struct

DROP_IN_NAME = "zz-heartbeat-stop.conf"
"""It exists only at the end of a slow stop, and must follow override.conf of `systemctl edit`."""
MARGIN_S = 10
MAX_ADVISED_S = 300
MIN_EXTENSIBLE_MS = 90_000
"""The least limit that counts for a unit of Type=notify, which may ask systemd for more time than it has."""
MAX_RESERVE_MS = 8_000
"""It is below MARGIN_S, so that a stop with the advised timeout gets all of the unit's own limit."""
RESERVED_PHASES = 5
"""The daemon-reload, SIGTERM, SIGKILL, ExecStopPost and the final SIGTERM."""


class Lowering(Struct, frozen=True):
    after_ms: int
    """The time from the beginning of the stop."""
    limit_ms: int


def advised_timeout_s(limit_ms: int) -> int:
    """Return the stop timeout for a service with this TimeoutStopSec. systemd reports infinity as a huge number."""
    return min(-(-limit_ms // 1000) + MARGIN_S, MAX_ADVISED_S)


def lowering_for(timeout_ms: int) -> Lowering:
    """Return when and how far the limit is lowered in a stop with this timeout."""
    reserve_ms = min(timeout_ms // 4, MAX_RESERVE_MS)
    return Lowering(timeout_ms - reserve_ms, max(1, reserve_ms // RESERVED_PHASES))  # 0 would mean infinity


def drop_in_text(unit: str, limit_ms: int) -> str:
    header = f"# Written by Heartbeat because the stop of {unit} is about to time out; removed when it ends.\n"
    return f"{header}[Service]\nTimeoutStopSec={limit_ms}ms\nTimeoutAbortSec={limit_ms}ms\n"
