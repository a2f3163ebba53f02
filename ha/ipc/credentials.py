# SPDX-License-Identifier: GPL-2.0-or-later
"""Read the kernel's credentials of a unix socket's peer, and decide whether a worker trusts that peer.

Source: unix(7), SO_PEERCRED, and SCM_CREDENTIALS for datagrams.
"""

from __future__ import annotations

import grp
import os
import pwd
import socket
import struct

from msgspec import Struct

CLUSTER_USER = "hacluster"
CLUSTER_GROUP = "haclient"

_UCRED = struct.Struct("3i")

ANCILLARY_BYTES = socket.CMSG_SPACE(_UCRED.size)
"""The ancillary buffer size for recvmsg. It fits only the credentials, so the kernel closes any passed descriptors."""


class Peer(Struct, frozen=True):
    pid: int
    uid: int
    gid: int


def peer_of(connection: socket.socket) -> Peer:
    data = connection.getsockopt(socket.SOL_SOCKET, socket.SO_PEERCRED, _UCRED.size)
    return Peer(*_UCRED.unpack(data))


def sender_of(ancillary: list[tuple[int, int, bytes]]) -> Peer | None:
    """Return the sender of a datagram received with SO_PASSCRED, or None if it carried no credentials."""
    credentials = [value for _, kind, value in ancillary if kind == socket.SCM_CREDENTIALS]
    return Peer(*_UCRED.unpack(credentials[0])) if credentials else None


def trusted_as_worker(peer: Peer) -> bool:
    """Return True if the peer runs as root, as hacluster, or as the same user as this process."""
    return peer.uid in {0, os.geteuid()} or peer.uid == _uid_of(CLUSTER_USER)


def trusted_as_program(peer: Peer) -> bool:
    """Return True if the peer would be trusted as a worker, or is a member of group haclient."""
    return trusted_as_worker(peer) or _in_group(peer, CLUSTER_GROUP)


def _uid_of(user: str) -> int | None:
    try:
        return pwd.getpwnam(user).pw_uid
    except KeyError:
        return None


def _in_group(peer: Peer, group: str) -> bool:
    try:
        entry = grp.getgrnam(group)
        user = pwd.getpwuid(peer.uid).pw_name
    except KeyError:
        return False
    return peer.gid == entry.gr_gid or user in entry.gr_mem
