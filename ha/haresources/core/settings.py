# SPDX-License-Identifier: GPL-2.0-or-later
"""What the worker is built from."""

from __future__ import annotations

from msgspec import Struct

from ha.haresources.model.execution import FenceDevice
from ha.haresources.model.haresources import Group, Haresources
from ha.haresources.model.hold import Hold


class Settings(Struct, frozen=True):
    """`peer` is the other node's name; `unfenced_takeover_ms` how long after its loss, unfenced, what it held is
    started here: -1 never. `boot_id` changes with each boot of the node."""

    node: str
    peer: str
    haresources: Haresources
    boot_id: str
    auto_failback: bool = False
    devices: tuple[FenceDevice, ...] = ()
    unfenced_takeover_ms: int = -1
    resets: bool = False
    """rmd resets the machine when it is asked to: then a resource that cannot be stopped is a reason."""
    pair_id: str = ""
    """Changes when rmd and apphbd were both gone."""

    def groups(self, kinds: Hold) -> tuple[Group, ...]:
        """In the file's order."""
        return tuple(
            group for group in self.haresources.groups
            if ("local" if group.node == self.node else "foreign") in kinds
        )  # fmt: skip
