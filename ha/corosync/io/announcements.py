# SPDX-License-Identifier: GPL-2.0-or-later
"""How nodes that corosync's node list does not name tell each other their names. Every function here can block.

A worker joins a process group whose name contains its node's name, and only then the group in which it works. corosync
orders these joins, and lists all groups for any client. So whoever sees the worker join can look its name up at once.

Source: cpg_iteration_initialize in corosync 3.1.7, include/corosync/cpg.h.
"""

from __future__ import annotations

import os
import re
from ctypes import byref, c_uint64

from ha.corosync.io.libraries import CPG, NO_MORE, Handle
from ha.corosync.io.structures import MODEL_V1, CpgModel, GroupMember, GroupName

ALL_MEMBERS_OF_ALL_GROUPS = 3
_GROUP = re.compile(rb"ha\.name\.[0-9]+\.(.+)")


class Announcements:
    def __init__(self) -> None:
        self._handle = Handle(CPG, "model_initialize", MODEL_V1, byref(CpgModel(MODEL_V1)), None)
        self._has_announced = False

    def close(self) -> None:
        self._handle.close()

    def announce(self, node: str) -> None:
        """Announce this node's name until `close`. The group has no other member, so it has no events to read."""
        if not self._has_announced:
            group = f"ha.name.{os.getpid()}.{node}".encode()
            self._handle.request("join", byref(GroupName(len(group), group)))
            self._has_announced = True

    def read(self) -> dict[int, str]:
        """Return the name that each node in the ring announces, in the order of the node ids."""
        cursor, member, names = c_uint64(), GroupMember(), {}
        self._handle.request("iteration_initialize", ALL_MEMBERS_OF_ALL_GROUPS, None, byref(cursor))
        members = self._handle.related(cursor)
        while members.request("iteration_next", byref(member), unless=NO_MORE):
            if match := _GROUP.fullmatch(member.group.value[: member.group.length]):
                names[member.node_id] = match[1].decode(errors="replace")
        members.request("iteration_finalize")
        return dict(sorted(names.items()))
