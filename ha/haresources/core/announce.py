# SPDX-License-Identifier: GPL-2.0-or-later
"""Sends a message in Heartbeat's own format to the other node."""

from __future__ import annotations

from ha.heartbeat.msg import Announce
from ha.lib.machine import Local, Outbox

HEARTBEAT = Local("heartbeat")


def announce(outbox: Outbox, kind: str, **fields: str) -> None:
    outbox.send(HEARTBEAT, Announce(fields={"t": kind, **fields}))
