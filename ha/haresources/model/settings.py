# SPDX-License-Identifier: GPL-2.0-or-later
"""The configuration of the haresources core."""

from __future__ import annotations

from msgspec import Struct

from ha.haresources.model.execution import FenceDevice
from ha.haresources.model.haresources import Group, Haresources
from ha.haresources.model.hold import Hold


class Settings(Struct, frozen=True):
    node: str
    peer: str
    """The other node's name."""
    haresources: Haresources
    boot_id: str
    """Changes with every boot of this node."""
    auto_failback: bool = False
    devices: tuple[FenceDevice, ...] = ()
    unfenced_takeover_ms: int = -1
    """The wait before a lost peer's groups start here without fencing. -1 means never."""
    resets: bool = False
    """rmd can reset this machine, and is asked to if a resource cannot be stopped."""
    pair_id: str = ""
    """Changes whenever rmd and apphbd have both been down."""

    def groups(self, kinds: Hold) -> tuple[Group, ...]:
        """Return the groups of these kinds (local, foreign), in the file's order."""
        return tuple(
            group for group in self.haresources.groups
            if ("local" if group.node == self.node else "foreign") in kinds
        )  # fmt: skip
