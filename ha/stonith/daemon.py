# SPDX-License-Identifier: GPL-2.0-or-later
"""The entry point of the stonithd worker."""

from __future__ import annotations

import sys
from typing import Any

from ha import node_config
from ha.heartbeat.model.ha_cf import HaCfError
from ha.root import Root
from ha.runner.spool import Spool
from ha.shell.adapters import Adapter
from ha.shell.worker import run_worker
from ha.stonith.core.manager import build
from ha.stonith.io.agents import FenceAdapter
from ha.stonith.io.sbd import SbdAdapter


def _has_tie_breaker(root: Root) -> bool:
    """Return True also if ha.cf is unusable: stonithd must still fence, and a lease that may be needed must stay."""
    try:
        return node_config.load(root).has_tie_breaker
    except HaCfError as error:
        print(f"stonithd: assuming that there is a tie-breaker: {error}", file=sys.stderr)
        return True


def main(root: Root) -> int:
    settings: dict[str, Any] = {"node": root.node_name(), "has_tie_breaker": _has_tie_breaker(root)}
    spool = Spool(root.run_dir / "stonith")
    adapters: list[Adapter] = [FenceAdapter(root, spool), SbdAdapter(root)]
    return run_worker("stonithd", build(**settings), root=root, adapters=adapters, settings=settings)
