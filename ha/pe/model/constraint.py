# SPDX-License-Identifier: GPL-2.0-or-later
"""A resource's dependency on a ticket (rsc_ticket), and what happens when the ticket is lost."""

from __future__ import annotations

from enum import IntEnum

from ha.pe.model.roles import Role
from ha.pe.model.ticket import Ticket


class LossPolicy(IntEnum):
    STOP = 0
    DEMOTE = 1
    FENCE = 2
    FREEZE = 3


class TicketDependency:
    __slots__ = ("id", "loss_policy", "role", "ticket")

    def __init__(self, id: str, ticket: Ticket, role: Role, loss_policy: LossPolicy) -> None:
        self.id = id
        self.ticket = ticket
        self.role = role
        self.loss_policy = loss_policy
