# SPDX-License-Identifier: GPL-2.0-or-later
"""Sends actions to members, with the view and the term by which a member recognises a stale action."""

from __future__ import annotations

from ha.crm.core.dc.joins import Joins
from ha.crm.core.dc.pending_actions import Content
from ha.crm.core.member.context import Context
from ha.crm.core.member.membership import Membership
from ha.crm.core.member.role import Role
from ha.crm.msg import Order


class Courier:
    def __init__(self, context: Context, membership: Membership, role: Role, joins: Joins) -> None:
        self._context, self._membership, self._role, self._joins = context, membership, role, joins

    def send(self, node: str, key: str, content: Content) -> None:
        """Send an action, unless an election is in progress or the node has not joined. The caller retries."""
        view = self._membership.view
        if view is not None and self._role.is_dc and self._joins.is_confirmed(node):
            self._context.send_to_peer(
                node, Order(view=view.id, term=self._role.term, transition_key=key, what=content)
            )
