# SPDX-License-Identifier: GPL-2.0-or-later
"""Enumerations for the settings of nodes, resources and actions."""

from __future__ import annotations

from enum import IntEnum


class Discovery(IntEnum):
    """Whether a resource is probed on a node: the resource-discovery attribute of a location constraint."""

    ALWAYS = 0
    NEVER = 1
    EXCLUSIVE = 2


class Requires(IntEnum):
    """The condition that the cluster must meet before an action may run."""

    NOTHING = 0
    QUORUM = 1
    FENCING = 2


class MultiplyActive(IntEnum):
    """The recovery for a resource that is active on more than one node: the multiple-active meta-attribute."""

    RESTART = 0
    STOP = 1
    BLOCK = 2
    UNEXPECTED = 3
