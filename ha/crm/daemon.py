# SPDX-License-Identifier: GPL-2.0-or-later
"""The crmd process. It reads the nodes and timeouts of its cluster layer, and runs the controller."""

from __future__ import annotations

import os
import sys
from typing import Any

from ha.cib.language.values import integer
from ha.crm.core.building import build
from ha.heartbeat.model.ha_cf import HaCfError
from ha.lib.environment.settings import ACTION_LIMIT, setting, state_at_start
from ha.node_config import load_as_member
from ha.rmd.msg import PAIR_VARIABLE
from ha.root import Root
from ha.shell.beats import PROFILE_BEATS
from ha.shell.disk_check import DiskCheck
from ha.shell.worker import run_worker

EXIT_CONFIG = 78
"""The exit code for an unusable ha.cf or corosync.conf (EX_CONFIG in sysexits.h)."""


def main(root: Root) -> int:
    """Run until SIGTERM. Returns EXIT_CONFIG, with the reason on stderr, for an unusable configuration."""
    try:
        ha_cf = load_as_member(root)
    except HaCfError as error:
        print(f"crmd: {error}", file=sys.stderr)
        return EXIT_CONFIG
    settings: dict[str, Any] = {
        "node": root.node_name(),
        "nodes": ha_cf.nodes,
        "deadtime_ms": ha_cf.deadtime_ms,
        "initdead_ms": ha_cf.initdead_ms,
        "has_tie_breaker": ha_cf.has_tie_breaker,
        "has_ping_tie_breaker": ha_cf.tie_breaker is not None and ha_cf.tie_breaker.kind == "ping",
        "tie_breaker_wait_ms": ha_cf.tie_breaker_wait_ms,
        "least_deadtime_ms": ha_cf.times.least_deadtime_ms,
        "start_state": state_at_start(),
        "action_limit": integer(setting(root, ACTION_LIMIT)),
        "start_id": os.environ.get(PAIR_VARIABLE, ""),
    }
    machine = build(**settings)
    beat = PROFILE_BEATS[ha_cf.profile]
    return run_worker("crmd", machine, root=root, adapters=[DiskCheck()], beat=beat, settings=settings)
