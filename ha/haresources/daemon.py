# SPDX-License-Identifier: GPL-2.0-or-later
"""The entry point of the haresources worker."""

from __future__ import annotations

import os
import sys

from ha.haresources.core.machine import build
from ha.haresources.io.config import load_haresources, settings_of
from ha.haresources.io.fencing import StonithAdapter
from ha.haresources.io.scripts import ScriptAdapter
from ha.haresources.model.haresources import HaresourcesError
from ha.heartbeat.io.config import load
from ha.heartbeat.model.ha_cf import HaCfError
from ha.ipc.journal import Journal
from ha.lib.unit_guards import remove_guards
from ha.root import Root
from ha.runner.spool import Spool
from ha.shell.adapters import Adapter
from ha.shell.loop import boot_time_ms
from ha.shell.worker import run_worker


def main(root: Root) -> int:
    """Run until SIGTERM. If the configuration is invalid, log the reason and return 78 (EX_CONFIG)."""
    node = root.node_name()
    spool = Spool(root.run_dir / "haresources")
    try:
        ha_cf = load(root)
        settings = settings_of(root, ha_cf, load_haresources(root, ha_cf.nodes))
    except (HaCfError, HaresourcesError) as error:
        print(f"haresources: {error}", file=sys.stderr)
        Journal("haresources", node, root).write("critical", str(error), boot_time_ms())
        return os.EX_CONFIG
    try:
        remove_guards(root)  # of a time with a CRM; they would skip the starts of this worker
    except OSError as error:
        Journal("haresources", node, root).write("error", f"cannot remove the guards of units: {error}", boot_time_ms())
    words = {**ha_cf.parameters, **ha_cf.environment}
    adapters: list[Adapter] = [ScriptAdapter(root, spool, words), StonithAdapter()]
    return run_worker("haresources", build(settings=settings), root=root, adapters=adapters)


def check(root: Root) -> None:
    """Raise HaCfError or HaresourcesError if `main` could not start with the current configuration."""
    ha_cf = load(root)
    settings_of(root, ha_cf, load_haresources(root, ha_cf.nodes))
