# SPDX-License-Identifier: GPL-2.0-or-later
"""logd's core.

logd      routes log lines to their targets, applies log levels, and counts dropped lines
evidence  transfers this node's `ha report` archive to clients on other nodes
"""

from __future__ import annotations

from ha.lib.machine import Machine
from ha.logd.core.logd import Logd
from ha.logd.model import Settings


def build(*, node: str, pid: int, settings: Settings) -> Machine:
    return Logd(node=node, pid=pid, settings=settings)
