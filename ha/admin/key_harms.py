# SPDX-License-Identifier: GPL-2.0-or-later
"""Finds out whether the live peers can follow a change of this node's keys. One that cannot gets a node fenced."""

from __future__ import annotations

from collections.abc import Callable

from ha.client.outages.model import Assessment, Harm
from ha.client.process.clock import wait_while
from ha.config.name_lists import listed
from ha.heartbeat.io.peer_settings import read_peer_settings
from ha.heartbeat.msg import PeerLine
from ha.ipc.client import NotConnected
from ha.root import Root

LOAD_TIMEOUT_S = 5
"""A node takes two seconds to notice a changed authkeys file."""
POLL_S = 0.25


def assess_use(root: Root, number: int) -> Assessment:
    """Return the harm of signing with this key."""

    def harm(names: tuple[str, ...]) -> Harm:
        text = f"key {number} is missing or different on {listed(names)}, so this node would be fenced"
        return Harm("node-fenced", names, text, f"first copy {root.authkeys} to every node")

    return _assess(root, lambda peer: number not in peer.shared_keys, harm)


def assess_removal(root: Root, number: int) -> Assessment:
    """Return the harm of refusing this key."""

    def harm(names: tuple[str, ...]) -> Harm:
        text = f"key {number} still signs on {listed(names)}, so a healthy node would be fenced"
        return Harm("node-fenced", names, text, "first run `ha keys use NUMBER` with the new key on every node")

    return _assess(root, lambda peer: peer.signing_key == number, harm)


def _assess(root: Root, is_cut_off: Callable[[PeerLine], bool], harm: Callable[[tuple[str, ...]], Harm]) -> Assessment:
    warnings: list[str] = []

    def cut_off() -> tuple[str, ...]:
        warnings.clear()
        try:
            found = read_peer_settings(root)
        except NotConnected as error:
            warnings.append(f"could not ask the other nodes for their keys: {error}")
            return ()
        if found is None:
            return ()
        if found.silent:
            warnings.append(f"could not find out the keys of {listed(found.silent)}")
        return tuple(name for name, peer in sorted(found.peers.items()) if is_cut_off(peer))

    names = wait_while(cut_off, LOAD_TIMEOUT_S, POLL_S)
    return Assessment((harm(names),) if names else (), tuple(warnings))
