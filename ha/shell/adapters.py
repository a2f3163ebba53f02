# SPDX-License-Identifier: GPL-2.0-or-later
"""The interface of an I/O adapter, which performs one kind of I/O for a core and makes no decisions."""

from __future__ import annotations

from typing import Protocol, runtime_checkable

from ha.lib.machine import Packet, Wire
from ha.shell.loop import Loop


class Adapter(Protocol):
    """Serves the requests of Execute and Fence whose type is in `requests`."""

    requests: tuple[type, ...]

    def open(self, loop: Loop) -> None:
        """Prepare for requests. Called once, before the core's first event."""

    def execute(self, operation: str, request: object) -> None:
        """Start the operation without blocking. It must end in exactly one `loop.finish(operation, outcome)`."""

    def close(self) -> None:
        """Release resources. Called once, when the worker shuts down cleanly."""


@runtime_checkable
class MediumAdapter(Protocol):
    """An adapter that also sends Packets on Wires, and posts those that arrive as Received. Only heartbeat has one."""

    def send(self, to: Wire, packet: Packet) -> None:
        """Send the packet. Errors are logged, not raised: the protocol retransmits lost packets."""
