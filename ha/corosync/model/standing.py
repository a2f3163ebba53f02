# SPDX-License-Identifier: GPL-2.0-or-later
"""The part of a member's report from which `quorum` decides."""

from __future__ import annotations

from typing import Annotated, TypeAlias

import msgspec
from msgspec import Struct

Votes: TypeAlias = dict[str, Annotated[int, msgspec.Meta(ge=0)]]


class Standing(Struct, frozen=True):
    """What a node contributes to the decision on quorum."""

    votes: Votes
    has_verdict: bool
    """corosync gives the ring quorum."""
    two_node: bool = False
    is_current: bool = False
    """The node has had the cluster's CIB, and has been in views with quorum without a gap since."""
    complete: bool = False
    """Of two nodes: both were members together in this incarnation, and this one has had the cluster's CIB since."""
    last_quorum: tuple[str, ...] = ()
    """The sorted members of its last view with quorum, unless it has accepted a view with another node since."""
    down: tuple[str, ...] = ()
    """The nodes whose latest known incarnation has left or was fenced."""
    without: tuple[str, ...] = ()
    """The nodes that an operator has declared to be off."""
    needs_proof: bool = False
    """`last_quorum` is this node alone, and dates from before its start."""
