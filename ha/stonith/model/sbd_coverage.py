# SPDX-License-Identifier: GPL-2.0-or-later
"""Decides from the nodes' reports whether a fencing through sbd would reset its target."""

from __future__ import annotations

from abc import ABC, abstractmethod

from ha.stonith.model.device import Device
from ha.stonith.model.sbd_slot import SlotMistake, find_mistake
from ha.stonith.msg import SbdSlot, SbdState


class SbdCoverage(ABC):
    """The nodes' sbd daemons. stonithd knows them from the nodes' reports, and a command from stonithd's status."""

    @abstractmethod
    def state(self, device: Device, node: str) -> SbdState:
        """Return whether sbd on the node watches the device."""

    @abstractmethod
    def slots(self) -> dict[str, SbdSlot]:
        """Return the slot of each node that has reported one."""

    def slot_mistake(self, device: Device, target: str) -> SlotMistake | None:
        """Return why the device's message would miss the target's sbd, or would reset another member.

        The slot of another absent node is ignored, because that node may have been corrected, renamed or removed.
        """
        slots = {
            node: slot.name
            for node, slot in self.slots().items()
            if (node == target or slot.is_member) and self.state(device, node) != "missing"
        }
        return find_mistake(device, target, slots)

    def objection(self, device: Device, target: str, *, has_run: bool) -> str:
        """Return why an sbd device's success would not mean that the target is down, or "" if it would.

        A report is not needed once the agent `has_run`, because the target's reset and new start discard it.
        """
        state = self.state(device, target)
        if state == "missing":
            return f"{target} has reported that no sbd daemon watches the disk, so nothing would reset it"
        if mistake := self.slot_mistake(device, target):
            return mistake.reason
        return f"{target} has not reported that sbd runs there" if state == "unknown" and not has_run else ""
