# SPDX-License-Identifier: GPL-2.0-or-later
"""The entry point of the lrmd worker."""

from __future__ import annotations

import os

from ha.lrm.core.building import build
from ha.lrm.io.agents import AgentAdapter
from ha.rmd.io.configuration import stall_timeout_ms
from ha.root import Root
from ha.runner.spool import Spool
from ha.shell.worker import run_worker


def main(root: Root) -> int:
    node = root.node_name()
    spool = Spool(root.run_dir / "lrm")
    processors, stall_ms = os.cpu_count() or 1, stall_timeout_ms(root)
    machine = build(node=node, processors=processors, stall_timeout_ms=stall_ms)
    settings = {"node": node, "processors": processors, "stall_timeout_ms": stall_ms}
    return run_worker("lrmd", machine, root=root, adapters=[AgentAdapter(root, spool)], settings=settings)
