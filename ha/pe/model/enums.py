# SPDX-License-Identifier: GPL-2.0-or-later
"""Enumerations for the settings of nodes, resources and actions."""

from __future__ import annotations

from enum import IntEnum


class Discovery(IntEnum):
    """Whether a resource is probed on a node (`resource-discovery` of a location constraint)."""

    ALWAYS = 0
    NEVER = 1
    EXCLUSIVE = 2


class Requires(IntEnum):
    """What must hold before an action may be done."""

    NOTHING = 0
    QUORUM = 1
    FENCING = 2


class MultiplyActive(IntEnum):
    """What to do with a resource found active on more nodes than it should be."""

    RESTART = 0
    STOP = 1
    BLOCK = 2
    UNEXPECTED = 3
