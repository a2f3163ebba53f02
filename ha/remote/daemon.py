# SPDX-License-Identifier: GPL-2.0-or-later
"""The entry point of the connectd worker."""

from __future__ import annotations

from ha.remote.core.connectd import build
from ha.remote.io.adapter import ChannelAdapter
from ha.root import Root
from ha.shell.worker import run_worker


def main(root: Root) -> int:
    """Run the worker until SIGTERM or until it is unused, and return the exit status."""
    node = root.node_name()
    return run_worker("connectd", build(node=node), root=root, adapters=[ChannelAdapter()], settings={"node": node})
