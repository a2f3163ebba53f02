# SPDX-License-Identifier: GPL-2.0-or-later
"""Asks this node's running heartbeat for its peers' keys and times, before a change that they might not follow."""

from __future__ import annotations

from ha.heartbeat.model.ha_cf import Times
from ha.heartbeat.model.peer_settings import pace_conflicts, pace_of
from ha.heartbeat.msg import GetNodes, GetPeerSettings, Nodes, Pace, PeerSettings
from ha.ipc.client import Connection, NotConnected, listens
from ha.root import Root

TIMEOUT_MS = 3_000


def read_peer_settings(root: Root, *, unless_pace: Pace | None = None) -> PeerSettings | None:
    """Return the settings of the live peers. Raises NotConnected.

    Return None if heartbeat does not run here, is of a release that cannot ask them, or has `unless_pace` itself.
    """
    if not listens(root.socket_address("heartbeat")):
        return None
    with Connection.open(root, "heartbeat", program="ha", timeout_ms=TIMEOUT_MS) as heartbeat:
        nodes = heartbeat.ask(GetNodes(), TIMEOUT_MS)
        if not isinstance(nodes, Nodes) or nodes.pace in (None, unless_pace):
            return None
        answer = heartbeat.ask(GetPeerSettings(), TIMEOUT_MS)
    return answer if isinstance(answer, PeerSettings) else None


def conflicts_of_reload(root: Root, times: Times) -> list[str]:
    """Return why a reload with these times would get a node fenced. What cannot be found out is no reason."""
    wanted = pace_of(times)
    try:
        found = read_peer_settings(root, unless_pace=wanted)
    except NotConnected:  # a reload may be what repairs heartbeat
        return []
    return [] if found is None else list(pace_conflicts(found.own_pace, wanted, found.peers))
