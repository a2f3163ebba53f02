# SPDX-License-Identifier: GPL-2.0-or-later
"""Connects to a pacemaker-remoted and registers with it. A failed attempt is retried until the dialer is cancelled."""

from __future__ import annotations

from collections.abc import Mapping

from msgspec import Struct

from ha.lib.escaping import printable
from ha.remote.core.context import Context
from ha.remote.core.link import Link
from ha.remote.model import protocol
from ha.remote.model.channel import DEFAULT_PORT, Open
from ha.remote.model.frames import ProtocolError

RETRY_DELAY_MS = 1_000
ATTEMPT_TIMEOUT_MS = 10_000
"""The time for the TLS handshake, and again for the registration."""


class Address(Struct, frozen=True):
    host: str
    port: int

    def __str__(self) -> str:
        return f"{printable(self.host)} port {self.port}"


def address_of(node: str, parameters: Mapping[str, str]) -> Address:
    """Return the address in a connection resource's parameters. Raises ValueError for an invalid port."""
    host = parameters.get("server", "").strip() or parameters.get("addr", "").strip() or node
    port = parameters.get("port", "").strip() or "0"
    if not (port.isascii() and port.isdigit() and len(port) <= 5 and int(port) <= 65535):
        raise ValueError(f"invalid port '{printable(port[:40])}': expected a number from 1 to 65535")
    return Address(host, int(port) or DEFAULT_PORT)


class Dialer:
    def __init__(self, context: Context, node: str, address: Address) -> None:
        self._context = context
        self._node = node
        self._address = address
        self.link: Link | None = None
        """The link of the current attempt, or None between two attempts."""
        self.failure = f"no answer from {address}: check that the host is up and that no firewall blocks the port"
        """The reason why there is no connection yet."""
        self._logged = ""
        """The reason why the last attempt failed, or "" during the first."""
        self._register_id = 0
        self._timer = ""
        self._attempt()

    def _attempt(self) -> None:
        request = Open(self._context.new_serial(), self._address.host, self._address.port, ATTEMPT_TIMEOUT_MS)
        self.link = Link(self._context.outbox, self._node, request)

    def on_opened(self) -> None:
        assert self.link is not None
        self._register_id = self.link.send(protocol.Register(f"connectd-{self._context.host}"))
        self.link.read()
        silence = f"{self._address} accepts the key but does not answer: check that pacemaker-remoted is not hung"
        self.failure = self._logged or silence
        self._timer = self._context.start_timer("register", ATTEMPT_TIMEOUT_MS, lambda: self.retry(silence))

    def on_message(self, message: protocol.Incoming) -> protocol.Reply | None:
        """Return the message if it completes the registration; the link then belongs to the caller.

        Raises ProtocolError if the daemon rejects the registration.
        """
        if isinstance(message, protocol.Unreadable):
            raise ProtocolError(f"{message.reason}: check that the port belongs to pacemaker-remoted")
        if not isinstance(message, protocol.Reply) or message.message_id != self._register_id:
            return None
        if message.rc < 0:
            raise ProtocolError(
                f"pacemaker-remoted, with protocol version {message.version or 'unknown'}, "
                f"rejects version {protocol.VERSION} (error {-message.rc})"
            )
        self._context.cancel_timer(self._timer)
        return message

    def retry(self, reason: str) -> None:
        """End the current attempt, which has failed, and begin another after a delay."""
        self.cancel()
        self.failure = reason
        if reason != self._logged:
            self._logged = reason
            self._context.outbox.log("info", f"cannot connect to {self._node} yet, retrying: {reason}")
        self._timer = self._context.start_timer("retry", RETRY_DELAY_MS, self._attempt)

    def cancel(self) -> None:
        self._context.cancel_timer(self._timer)
        if self.link is not None:
            self.link.close()
            self.link = None
