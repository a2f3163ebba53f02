# SPDX-License-Identifier: GPL-2.0-or-later
"""Resource messages between the haresources workers, in the format of Heartbeat 3.0.6."""

from __future__ import annotations

from collections import deque
from collections.abc import Mapping

from ha.heartbeat.core.context import Context
from ha.heartbeat.core.modules import HARESOURCES
from ha.heartbeat.core.peers import Peers
from ha.heartbeat.core.sender import Sender
from ha.heartbeat.model.stream import Frame
from ha.heartbeat.msg import (
    MAX_ANNOUNCED_FIELDS,
    MAX_ANNOUNCED_LENGTH,
    Announce,
    Announced,
)
from ha.ipc.codec import encode
from ha.lib.machine import Local

MAX_HELD = 50


RESOURCES = ("starting", "resource", "ask_resources", "hb_takeover", "shutdone", "stonith")
"""The message types that haresources workers exchange."""
ANNOUNCED_FIELDS = ("t", "rsc_hold", "rtype", "isstable", "info", "st", "node", "result")


def is_announcement(fields: Mapping[str, str]) -> bool:
    """Return True if the fields form a valid resource message that the haresources worker may send."""
    return (
        fields.get("t") in RESOURCES
        and len(fields) <= MAX_ANNOUNCED_FIELDS
        and set(fields) <= set(ANNOUNCED_FIELDS)
        and all(len(value) <= MAX_ANNOUNCED_LENGTH and value.isprintable() for value in fields.values())
    )


class Announcements:
    def __init__(self, context: Context, peers: Peers, sender: Sender) -> None:
        self.context = context
        self.peers = peers
        self.sender = sender
        self._held: deque[Announced] = deque(maxlen=MAX_HELD)
        """Received while the haresources worker was not connected. Heartbeat 3.0.6 does not repeat them."""

    def release_held(self) -> None:
        """Send the haresources worker the announcements that it has missed."""
        while self._held:
            self.context.send(Local(HARESOURCES), self._held.popleft())

    def deliver(self, node: str, fields: dict[str, str]) -> None:
        """Pass a resource message from a Heartbeat 3.0.6 or an API client to the haresources worker, or hold it."""
        # Invalid UTF-8 was decoded to surrogates, which a message cannot carry.
        fields = {name: value.encode(errors="replace").decode() for name, value in fields.items()}
        message = Announced(node=node, fields=fields)
        if HARESOURCES in self.context.modules.up:
            self.context.send(Local(HARESOURCES), message)
        else:
            self._held.append(message)

    def send(self, message: Announce) -> None:
        """Send the haresources worker's message to its peer: by broadcast to 3.0.6, else by association."""
        context = self.context
        if not is_announcement(message.fields):
            context.log("error", f"dropping an invalid announcement with the fields {sorted(message.fields)!a}"[:200])
            return
        if self.peers.legacy_alive():
            context.broadcast(list(message.fields.items()))
        body = encode(Announced(node=context.node, fields=message.fields))
        self.sender.submit_to_all(Frame("message", HARESOURCES, HARESOURCES, body))
