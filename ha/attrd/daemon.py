# SPDX-License-Identifier: GPL-2.0-or-later
"""The attrd worker."""

from __future__ import annotations

from ha.attrd.core.attrd import build
from ha.attrd.io import InterfaceWatcher
from ha.root import Root
from ha.shell.worker import run_worker


def main(root: Root) -> int:
    """Run the worker until SIGTERM, and return the exit status."""
    settings = {"node": root.node_name(), "boot_id": root.boot_id()}
    return run_worker("attrd", build(**settings), root=root, adapters=[InterfaceWatcher()], settings=settings)
