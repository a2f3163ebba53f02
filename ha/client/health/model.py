# SPDX-License-Identifier: GPL-2.0-or-later
"""The inputs of a health check."""

from __future__ import annotations

from msgspec import Struct

from ha.ccm.msg import MembershipEvent
from ha.cib.msg import Version
from ha.crm.msg import State
from ha.haresources.msg import Holding
from ha.lrm.msg import Activity


class Silent(Struct, frozen=True):
    """The result of a probe that a worker did not answer."""

    cause: str


class Answers(Struct, frozen=True):
    """The result of a probe that all workers answered."""

    membership: MembershipEvent
    crmd: State
    witnesses: tuple[State, ...]
    """The answers of other members' crmds."""
    activities: dict[str, Activity]


Evidence = Silent | Answers | Holding


class Part(Struct, frozen=True):
    """A primitive, as the CIB shows it on this node."""

    id: str
    instances: tuple[str, ...]
    """The names by which lrmd may know it."""
    objection: str = ""
    """Why it must not get requests here, whatever lrmd reports."""
    is_promoted: bool = False
    """It is promoted here, and on no more nodes than allowed."""
    is_in_container: bool = False
    """lrmd does not run it, so only the CIB has its role. `instances` names the connection to its container."""


class Placement(Struct, frozen=True):
    """What the CIB says about this node."""

    objection: str
    """Why the node may not run resources, or ""."""
    ignores_quorum: bool
    """no-quorum-policy is ignore, and no lost node still has to be fenced."""
    resources: dict[str, tuple[Part, ...]]
    """The primitives that each configured id stands for."""
    version: Version
    is_survivor: bool = False
    """The node keeps its resources while its peer is not fenced (`ha.cib.language.survivor`)."""
    would_survive: bool = False
    """The node is one of two, and its peer cannot take over while it runs."""
