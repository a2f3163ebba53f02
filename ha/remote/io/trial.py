# SPDX-License-Identifier: GPL-2.0-or-later
"""Tries a TLS connection from a command, before the host is configured as a remote node."""

from __future__ import annotations

import contextlib

from ha.lib.machine import Finished
from ha.remote.io.adapter import ChannelAdapter
from ha.remote.model.channel import Failed, Open
from ha.root import Root
from ha.shell.loop import Loop


def try_connection(root: Root, host: str, port: int, timeout_ms: int) -> Failed | None:
    """Connect with the node's key and close again. Return the failure, or None if the handshake succeeds.

    Never try a host that a cluster is connected to. pacemaker-remoted announces the new client to that cluster, which
    takes it for the loss of its connection, and fences the host.
    """
    adapter = ChannelAdapter()
    with contextlib.closing(Loop("connectd", root)) as loop:
        adapter.open(loop)
        with contextlib.closing(adapter):
            adapter.execute("trial", Open(1, host, port, timeout_ms))
            while not loop.events:
                loop.poll(loop.now() + timeout_ms)
    finished = loop.events[0]
    assert isinstance(finished, Finished)
    return finished.outcome if isinstance(finished.outcome, Failed) else None
