# SPDX-License-Identifier: GPL-2.0-or-later
"""What a node's keys and times must have in common with its peers', or one side declares the other dead."""

from __future__ import annotations

from collections.abc import Iterator, Mapping

from ha.heartbeat.model.authkeys import AuthKeys
from ha.heartbeat.model.ha_cf import Times
from ha.heartbeat.msg import NodeSettings, Pace, PeerLine


def pace_of(times: Times) -> Pace:
    return Pace(keepalive_ms=times.keepalive_ms, deadtime_ms=times.shortest_ms)


def settings_of(keys: AuthKeys, times: Times) -> NodeSettings:
    digests = {key.number: key.fingerprint() for key in keys.keys}
    return NodeSettings(pace=pace_of(times), signing_key=keys.signing, key_digests=digests)


def compared(own: NodeSettings, peer: NodeSettings) -> PeerLine:
    """Return a peer's settings as a client gets them, which is without the digests."""
    shared = tuple(number for number, digest in own.key_digests.items() if peer.key_digests.get(number) == digest)
    return PeerLine(pace=peer.pace, signing_key=peer.signing_key, shared_keys=shared)


def pace_conflicts(running: Pace, wanted: Pace, peers: Mapping[str, PeerLine]) -> Iterator[str]:
    """Yield why this node alone cannot change its times. A conflict that the change does not worsen is left out.

    As within one ha.cf, the receiver's deadtime must be more than twice the sender's keepalive.
    """
    for name, peer in sorted(peers.items()):
        if wanted.keepalive_ms > running.keepalive_ms and peer.pace.deadtime_ms <= 2 * wanted.keepalive_ms:
            yield (
                f"keepalive {wanted.keepalive_ms} ms is too long for {name}, whose deadtime is "
                f"{peer.pace.deadtime_ms} ms, so this node would be fenced: first raise only deadtime on every node"
            )
        if wanted.deadtime_ms < running.deadtime_ms and wanted.deadtime_ms <= 2 * peer.pace.keepalive_ms:
            yield (
                f"deadtime {wanted.deadtime_ms} ms is too short for {name}, whose keepalive is "
                f"{peer.pace.keepalive_ms} ms, so a healthy node would be fenced: first lower only keepalive on "
                "every node"
            )
