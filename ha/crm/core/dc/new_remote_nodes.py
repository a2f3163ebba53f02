# SPDX-License-Identifier: GPL-2.0-or-later
"""Marks a remote node that is added to the running cluster, so that it is not fenced if it cannot be reached.

The cluster has started nothing on such a node, and its first session ends the mark. A missing session alone would prove
nothing: after a restore or an adoption, the status is empty although the node may run resources. Those bring their
configuration before the first DC reads it, or in maintenance.
"""

from __future__ import annotations

from lxml import etree

from ha.cib.language.history import NEVER_CONNECTED
from ha.cib.language.node_names import find_node_name
from ha.crm.core.dc.shared_parts import SharedParts
from ha.crm.core.member.local_state import LocalState

CONNECTIONS = "resources/primitive[@class='ocf'][@provider='pacemaker'][@type='remote']"


class NewRemoteNodes:
    def __init__(self, local: LocalState, shared: SharedParts) -> None:
        self._membership, self._configuration = local.membership, local.configuration
        self._status, self._nodes, self._triggers = shared.status, shared.nodes, shared.triggers
        self._known: set[str] | None = None
        """The configured remote nodes. None until this DC has read the configuration."""
        self._added: set[str] = set()

    def on_configuration(self, configuration: etree._Element) -> None:
        names = {each.get("id", "") for each in configuration.iterfind(CONNECTIONS)}
        if self._known is not None and not self._configuration.current.maintenance_mode:
            self._added |= names - self._known
        self._known = names

    def review(self) -> None:
        """Mark the added nodes of which the status knows nothing. The DC's copy of it must be current."""
        added, self._added = self._added, set()
        for node in sorted(added):
            if find_node_name(node, [*self._status.copy.nodes, *self._membership.nodes]) is None:
                self._nodes.set_remote(node, {"crm-debug-origin": NEVER_CONNECTED})
                self._triggers.request_run(f"remote node {node} is new")
