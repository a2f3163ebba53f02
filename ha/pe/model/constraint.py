# SPDX-License-Identifier: GPL-2.0-or-later
"""Constraints as read: locations, colocations, dependencies on tickets."""

from __future__ import annotations

from enum import IntEnum
from typing import TYPE_CHECKING

from ha.pe.model.node import Candidate, Discovery
from ha.pe.model.roles import Role

if TYPE_CHECKING:
    from ha.pe.model.resource import Resource
    from ha.pe.model.ticket import Ticket


class Location:
    """A preference of one resource for some nodes. With a role it holds for instances that will have that role."""

    __slots__ = ("candidates", "discovery", "id", "resource", "role")

    def __init__(self, id: str, resource: Resource, discovery: Discovery) -> None:
        self.id = id
        self.resource = resource
        self.discovery = discovery
        self.role = Role.UNKNOWN
        self.candidates: list[Candidate] = []


class Colocation:
    """`dependent` wants (or, with a negative score, shuns) the place of `primary`.

    The place is the value of `node_attribute`. With `influence` the dependent's wishes move an active primary.
    `explicit` tells a configured constraint from one that groups and containers imply.
    """

    __slots__ = (
        "dependent", "dependent_role", "explicit", "id", "influence", "node_attribute", "primary", "primary_role",
        "score",
    )  # fmt: skip

    def __init__(
        self, id: str, score: int, dependent: Resource, primary: Resource, dependent_role: Role, primary_role: Role,
        node_attribute: str, explicit: bool, influence: bool,
    ) -> None:  # fmt: skip
        self.id = id
        self.score = score
        self.dependent = dependent
        self.primary = primary
        self.dependent_role = dependent_role
        self.primary_role = primary_role
        self.node_attribute = node_attribute
        self.explicit = explicit
        self.influence = influence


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
