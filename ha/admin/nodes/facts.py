# SPDX-License-Identifier: GPL-2.0-or-later
"""What the commands know of the running cluster. `cluster` reads it."""

from __future__ import annotations

from msgspec import Struct


class Facts(Struct, frozen=True, kw_only=True):
    """The state of the cluster. Node names are in lower case."""

    votes: dict[str, int]
    online: frozenset[str]
    down: frozenset[str]
    """The nodes that are known to run nothing: they are fenced, have shut down, or have never joined."""
    in_cib: frozenset[str]
    """The cluster nodes and remote nodes that the CIB has."""
    deleted: frozenset[str] = frozenset()
    """The names that the built-in layer has deleted from its list."""
    has_quorum: bool
    has_fencing: bool
    device_obstacles: tuple[str, ...] = ()
    """A sentence for each online node for which the quorum device does not vote."""
    has_quorum_device: bool = False
    was_forced: bool = False
    """Quorum has been forced at some time, or the cluster was restored."""
    runs_without_quorum: str = ""
    """The setting by which a node runs resources without quorum."""
    why_no_rotation: str = ""
