# SPDX-License-Identifier: GPL-2.0-or-later
"""The entry point of the stonithd worker."""

from __future__ import annotations

from ha.root import Root
from ha.runner.spool import Spool
from ha.shell.adapters import Adapter
from ha.shell.worker import run_worker
from ha.stonith.core.manager import build
from ha.stonith.io.agents import FenceAdapter
from ha.stonith.io.sbd import SbdAdapter


def main(root: Root) -> int:
    node = root.node_name()
    spool = Spool(root.run_dir / "stonith")
    adapters: list[Adapter] = [FenceAdapter(root, spool), SbdAdapter(root)]
    return run_worker("stonithd", build(node=node), root=root, adapters=adapters, settings={"node": node})
