# SPDX-License-Identifier: GPL-2.0-or-later
"""How the shell and the simulator pass a message to the cluster layer (docs/internals/cluster-layer.md)."""

from __future__ import annotations

from ha.ccm.msg import Multicast
from ha.heartbeat.msg import Transmit
from ha.ipc import codec
from ha.lib.machine import Everyone, Local, Members, Message, Remote

CARRIERS = frozenset({Local("heartbeat"), Local("ccm")})
"""The workers from which a Deliver message is accepted."""


def envelope(to: Remote | Everyone | Members, message: Message) -> tuple[str, Message]:
    """Wrap a message for other nodes. Return (the local worker that transmits it, the request for that worker)."""
    body = codec.encode(message)
    if isinstance(to, Members):
        return "ccm", Multicast(to_module=to.module, body=body)
    return "heartbeat", Transmit(to_node=to.node if isinstance(to, Remote) else None, to_module=to.module, body=body)
