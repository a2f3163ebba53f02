# SPDX-License-Identifier: GPL-2.0-or-later
"""Compares the slot to which a fence device writes with the slots that the nodes' sbd daemons read.

Problem. sbd reads the slot that is named by its option -n, or else by the host name at its start. An agent succeeds
for any slot that exists on the disk, also if nobody reads it, or another node does.

Rule. A device is not used if the target is known to read another slot, or if its message would reset another member.

Source: sbd 1.5.2, sbd-md.c.
"""

from __future__ import annotations

from collections.abc import Mapping

from msgspec import Struct

from ha.lib.sbd.model import WatchedSlot
from ha.stonith.model.device import FENCE_LEGACY, PLUGIN_TARGET, PORT, AgentCapabilities, Device, split_outlets
from ha.stonith.model.sbd import FENCE_SBD

NAME_LENGTH = 63
"""sbd compares this many characters of a slot's name, and ignores their case."""
_TARGET_OPTIONS = {FENCE_SBD: PORT, FENCE_LEGACY: ()}
"""The options that each agent prefers to `nodename`."""


class ReadSbdSlotName(Struct, frozen=True):
    """Read the name of the slots that one sbd daemon watches. The outcome is a str or an OSError."""

    slots: tuple[WatchedSlot, ...]


class SlotMistake(Struct, frozen=True):
    reason: str
    remedy: str


def writes_to(device: Device, target: str, slot: str) -> bool:
    """Return True if the device's message for the target goes to the slot of this name."""
    return _key(slot) in _addressed(device, target)


def find_mistake(device: Device, target: str, slots: Mapping[str, str]) -> SlotMistake | None:
    """Return why the device's message would miss the target or reset another node, if the nodes read these slots."""
    addressed = _addressed(device, target)
    misses = target in slots and _key(slots[target]) not in addressed
    others = [node for node, slot in slots.items() if node != target and _key(slot) in addressed]
    if not misses and not others:
        return None
    reason = f"the message for {target} goes to the slot {','.join(addressed)}"
    if others:
        reason += f" and would reset {', '.join(others)}, whose sbd reads that slot"
    if misses:
        reason += f", but sbd on {target} reads the slot {slots[target]}"
    steps = [
        f'on {node}, set "-n {node}" in SBD_OPTS in /etc/sysconfig/sbd (Debian: /etc/default/sbd), and reboot it'
        for node in (target, *others)
        if _key(slots.get(node, node)) != _key(node)
    ]
    if addressed != [_key(target)]:
        steps.append(f"correct pcmk_host_map, plug or port of {device.id}, so that {target} has the slot {target}")
    return SlotMistake(reason, f"{'; '.join(steps)} (docs/howto/sbd.md)")


def _addressed(device: Device, target: str) -> list[str]:
    """Return the slots' names that the agent gets for the target. Its metadata only chooses between plug and port."""
    options = device.options("reboot", target, AgentCapabilities())
    given = (options.get(name, "") for name in _TARGET_OPTIONS.get(device.agent, (PLUGIN_TARGET,)))
    value = next((each for each in given if each.lower() not in ("", "dynamic")), options["nodename"])
    names = split_outlets(value.strip().strip('"')) if device.agent == FENCE_SBD else [value]
    return [_key(name) for name in names]


def _key(slot: str) -> str:
    return slot[:NAME_LENGTH].lower()
