# SPDX-License-Identifier: GPL-2.0-or-later
"""What a DC that has just started knows about the present, for `ha status`. No decision depends on it.

After a power cut of all nodes, the CIB comes from a disk, and its status shows the nodes as online and the resources
as running. A member's entry is corrected when it joins, and that of any other node when `initdead` has passed.
"""

from __future__ import annotations

from ha.cib.msg import Version
from ha.crm.core.dc.shared_parts import SharedParts
from ha.crm.core.member.fsm import Fsm
from ha.crm.core.member.local_state import LocalState
from ha.crm.msg import Startup


class DcStartup:
    def __init__(self, local: LocalState, shared: SharedParts, fsm: Fsm) -> None:
        self._cold_start, self._fsm = local.cold_start, fsm
        self._cib, self._status, self._joins = shared.cib, shared.status, shared.joins
        self.first_version: Version | None = None
        """The version of the CIB that the first scheduler run of this crmd has read."""

    def on_ready_to_schedule(self, version: Version | None) -> None:
        if self._fsm.is_starting:
            self.first_version = version

    def describe(self) -> Startup | None:
        """Return the progress until the first scheduler run, and while the DC waits for nodes that may be booting."""
        nodes = self._status.copy.cluster_nodes
        if not (self._fsm.is_starting or self._cold_start.remaining_ms(nodes)):
            return None
        reported = self._joins.confirmed_members() if self._cib.all_writes_published() else ()
        return self._cold_start.describe(nodes, tuple(reported))
