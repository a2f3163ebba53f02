# SPDX-License-Identifier: GPL-2.0-or-later
"""Decide whether a peer may connect to a worker's socket, from its Hello message and its kernel credentials."""

from __future__ import annotations

from ha.ipc import credentials
from ha.ipc.credentials import Peer
from ha.ipc.hello import PROTOCOL, Hello
from ha.ipc.links import ACCEPTS_PROGRAMS, allowed
from ha.lib.machine import Message

MAX_NAME_LENGTH = 64


def refusal(message: Message, peer: Peer, listener: str) -> str:
    """Return why the peer may not connect to the worker `listener`, or "" if it may. Only a Hello is accepted."""
    if not isinstance(message, Hello):
        return f"invalid first message {type(message).__name__}: expected Hello"
    if message.protocol != PROTOCOL:
        name = message.name[:MAX_NAME_LENGTH]
        return f"{name!r} uses protocol {message.protocol}, but this daemon uses {PROTOCOL}: restart the older one"
    if not 0 < len(message.name) <= MAX_NAME_LENGTH or not message.name.isprintable():
        return "its name is empty, too long or unprintable"
    if message.kind == "worker":
        return _worker_refusal(message.name, peer, listener)
    if listener not in ACCEPTS_PROGRAMS:
        return f"{listener} does not accept client connections"
    return program_refusal(peer)


def program_refusal(peer: Peer) -> str:
    """Return why the user of a program may not connect to any of the node's workers, or "" if the user may."""
    if not credentials.trusted_as_program(peer):
        return f"uid {peer.uid} is neither root nor in group {credentials.CLUSTER_GROUP}"
    return ""


def _worker_refusal(name: str, peer: Peer, listener: str) -> str:
    if not credentials.trusted_as_worker(peer):
        return f"uid {peer.uid} may not connect as a worker"
    if not allowed(name, listener):
        return f"{name} may not connect to {listener}"
    return ""
