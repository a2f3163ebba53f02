# SPDX-License-Identifier: GPL-2.0-or-later
"""The entry point of the gatewayd worker."""

from __future__ import annotations

from ha.gateway.core.gatewayd import build
from ha.gateway.io.adapter import SocketAdapter, inherited_listeners
from ha.root import Root
from ha.shell.worker import run_worker


def main(root: Root) -> int:
    """Run the worker until SIGTERM or until it is unused, and return the exit status."""
    node = root.node_name()
    adapter = SocketAdapter(inherited_listeners())
    return run_worker("gatewayd", build(node=node), root=root, adapters=[adapter], settings={"node": node})
