# SPDX-License-Identifier: GPL-2.0-or-later
"""Process groups (CPG) with extended virtual synchrony: daemons that stay together deliver the same, in one order."""

from __future__ import annotations

from ha.corosync.model import api
from ha.sim.rings.daemon import Connection, Daemon, GroupMessage, Ring


def deliver(daemon: Daemon, message: GroupMessage) -> None:
    """Deliver a message to the members of its group on one daemon. A join or leave changes no ring."""
    group, sender, content = message.group, message.sender, message.content
    members = daemon.groups.setdefault(group, set())
    if isinstance(content, bytes):
        if sender in members:
            _notify(daemon, group, api.Delivered(sender, content))
    elif content == "join":
        members.add(sender)
        _notify(daemon, group, api.GroupChanged(tuple(sorted(members)), joined=(sender,)))
        for connection in daemon.members_of(group):
            if not connection.has_ring and daemon.ring is not None:
                report_ring(connection, daemon.ring)
    elif sender in members:
        members.remove(sender)
        _notify(daemon, group, api.GroupChanged(tuple(sorted(members)), left=((sender, content),)))


def report_ring(connection: Connection, ring: Ring) -> None:
    connection.has_ring = True
    connection.notify("cpg", api.RingChanged(ring.id, ring.node_ids))


def move_into(ring: Ring) -> None:
    """Move the daemons of a new ring out of their former rings, and notify their clients.

    The processes of a daemon that comes from another ring first leave, if they were still members, and then join.
    """
    companions = {daemon: [each for each in ring.daemons if each.ring is daemon.ring] for daemon in ring.daemons}
    for sender in ring.daemons:
        for message in sender.half_sent:
            for daemon in companions[sender]:
                deliver(daemon, message)
        sender.half_sent.clear()
    merged: dict[str, set[api.Process]] = {}
    for daemon in ring.daemons:
        for group, members in daemon.groups.items():
            merged.setdefault(group, set()).update(each for each in members if each.node_id == daemon.node_id)
    for daemon in ring.daemons:
        for group, members in merged.items():
            _change_members(daemon, group, members, {each.node_id for each in companions[daemon]})
        daemon.ring = ring
        for connection in daemon.connections:
            if connection.has_ring:
                report_ring(connection, ring)


def _change_members(daemon: Daemon, group: str, members: set[api.Process], staying_ids: set[int]) -> None:
    before = daemon.groups.get(group, set())
    kept = {each for each in before if each.node_id in staying_ids}
    daemon.groups[group] = set(members)
    if left := sorted(before - kept):
        _notify(daemon, group, api.GroupChanged(tuple(sorted(kept)), left=tuple((each, "node down") for each in left)))
    if joined := sorted(members - kept):
        _notify(daemon, group, api.GroupChanged(tuple(sorted(members)), joined=tuple(joined)))


def _notify(daemon: Daemon, group: str, callback: api.Callback) -> None:
    for connection in daemon.members_of(group):
        connection.notify("cpg", callback)
