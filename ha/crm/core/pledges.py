# SPDX-License-Identifier: GPL-2.0-or-later
"""What the takeover grace counts on: both sides of a cut agree on what the side without quorum stops (P1).

A change that is under way when the cut comes, a maintenance say, may be on one side only, and neither can tell: the CIB
keeps it, for it may have been acknowledged (P3). So without fencing a DC with quorum writes down each member's
*pledge*, from the CIB as it is committed, and so known to all of them.

* Without quorum nodes leave running only what their pledges *and* their CIB allow (`ha.pe.model.pledges`).
* With quorum a lost node is taken to leave running what its pledge *or* the CIB allows (`takeover_grace`).

Whichever changes each side has, the first is a part of the second. Being in the status, a pledge is there for any DC.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from ha.ccm.msg import ViewId
from ha.crm.core.context import Context
from ha.pe.model.pledges import Pledge

if TYPE_CHECKING:
    from ha.crm.core.crmd import Crmd


class Pledges:
    def __init__(self, crmd: Crmd) -> None:
        self.crmd = crmd
        self.context: Context = crmd.context
        self._are_in_force = False
        self._warned_in: ViewId | None = None

    def review(self) -> None:
        """The DC, whenever it has read the CIB, a member has joined, or the quorum has changed."""
        view, ground, known = self.context.view, self.crmd.ground, self.crmd.status.copy.nodes
        assert view is not None, "a DC has a view"
        members = [node for node in view.names() if node in known and known[node].in_cluster]
        if not view.quorate:
            self._keep({node: pledge for node in members if (pledge := known[node].pledge) is not None})
        elif self._are_in_force:
            self._are_in_force = False
            ground.reload("configuration")
        else:
            for node in members:
                self.crmd.status.set_pledge(node, self._pledge_of(node))

    def _keep(self, pledges: dict[str, Pledge]) -> None:
        if not pledges:
            return
        changed = ", ".join(
            node for node, pledge in pledges.items() if pledge.binds and pledge != self._pledge_of(node)
        )
        if changed and self._warned_in != self.context.view_id:
            self._warned_in = self.context.view_id
            self.context.note(
                "warning",
                f"what is to be left running on {changed} was changed, and the nodes with quorum may not know of it: "
                "what they would take over, with that change or without, is stopped",
            )
        self.crmd.ground.configuration = self.crmd.ground.configuration.within(pledges.values())
        self._are_in_force = True

    def _pledge_of(self, node: str) -> Pledge | None:
        configuration = self.crmd.ground.configuration
        if configuration.stonith_enabled:
            return None
        in_maintenance = configuration.may_manage_nothing or self.crmd.status.is_in_maintenance(node)
        return Pledge(configuration.mildest_policy, in_maintenance, configuration.left_running)
