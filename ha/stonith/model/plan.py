# SPDX-License-Identifier: GPL-2.0-or-later
"""Makes the plan for fencing one target: levels that are tried in order, each a list of steps with one device each.

With a fencing topology, the levels are the configured ones, and every device of a level must succeed. Without one, each
device that can fence the target is a level of its own.

A reboot with several devices becomes "off" on all devices and then "on". The target is fenced once all are off, even if
"on" fails. A device that only blocks a disk or a port stays off, because the target is still running its resources. So
does a single device whose agent lacks the action reboot, which is typical of such agents.

"on" for a running node is unfencing. It needs every device whose metadata calls "on" automatic or that has
provides=unfencing, and no power switch. If the metadata says on_target, only the target can execute it, which a remote
node cannot.
"""

from __future__ import annotations

from collections.abc import Collection

from msgspec import Struct

from ha.stonith.model.device import FENCE_WATCHDOG, OFF_ACTIONS, Device
from ha.stonith.model.fence_devices import FenceDevices
from ha.stonith.model.power_off import ends_machine
from ha.stonith.model.sbd import sbd_devices
from ha.stonith.msg import FenceAction

Step = tuple[str, FenceAction, bool]
"""The device, the action, and whether the level fails if this step does."""


class Plan(Struct, frozen=True):
    levels: tuple[tuple[Step, ...], ...]
    missing: tuple[str, ...] = ()
    """The devices that the topology names but that are not configured."""


def make_plan(registry: FenceDevices, target: str, action: FenceAction, *, is_running: bool = False) -> Plan:
    """Return the levels to try for this action on `target`.

    A level is left out if one of its devices cannot fence it.
    """
    if action == "on" and is_running:
        unfencing_devices = [
            device for device in registry.devices_for(target, action) if _needs_unfencing(registry, device)
        ]
        if unfencing_devices:
            return Plan((_steps(registry, unfencing_devices, action),))
    topology = registry.configuration.levels_of(target)
    if not topology:
        return Plan(tuple(_steps(registry, [device], action) for device in registry.devices_for(target, action)))
    levels: list[tuple[Step, ...]] = []
    missing: list[str] = []
    for names in topology:
        devices = [registry.device(name) for name in names]
        absent = [name for name, device in zip(names, devices, strict=True) if device is None]
        missing += absent
        able = [device for device in devices if device is not None and registry.reach(device, target) is not False]
        if len(able) == len(names):
            levels.append(_steps(registry, able, action))
    return Plan(tuple(levels), tuple(missing))


def sbd_devices_for(registry: FenceDevices, target: str) -> list[Device]:
    """Return the devices that may be tried for the target and need an sbd daemon there."""
    planned = {name for level in make_plan(registry, target, "reboot").levels for name, _, _ in level}
    return [device for device in sbd_devices(registry.configuration) if device.id in planned]


def fencing_ends_machine(registry: FenceDevices, target: str) -> bool:
    """Return True if no level can fence the target and leave it running. That includes having no level."""
    levels = make_plan(registry, target, "reboot").levels
    devices = ([device for name, _, _ in level if (device := registry.device(name)) is not None] for level in levels)
    return all(ends_machine([(each, registry.metadata(each.agent)) for each in level]) for level in devices)


def _steps(registry: FenceDevices, devices: list[Device], action: FenceAction) -> tuple[Step, ...]:
    """Return the steps of one level. A reboot begins with "off" unless a single device can do it."""
    if action != "reboot" or (len(devices) == 1 and _can_reboot(registry, devices[0])):
        return tuple((device.id, action, True) for device in devices)
    off: list[Step] = [(device.id, "off", True) for device in devices]
    switches = [each for each in devices if len(devices) > 1 and _is_switched_on_again(registry, each)]
    return (*off, *((device.id, "on", False) for device in switches))


def _is_switched_on_again(registry: FenceDevices, device: Device) -> bool:
    stays_off = device.agent == FENCE_WATCHDOG or device.action_name("reboot") in OFF_ACTIONS
    return not (stays_off or _needs_unfencing(registry, device)) and _offers(registry, device, "on")


def _needs_unfencing(registry: FenceDevices, device: Device) -> bool:
    return device.needs_unfencing(registry.metadata(device.agent))


def _can_reboot(registry: FenceDevices, device: Device) -> bool:
    if _needs_unfencing(registry, device) and device.action_name("reboot") == "reboot":
        return False  # its reboot would unfence the target
    return _offers(registry, device, "reboot")


def _offers(registry: FenceDevices, device: Device, action: str) -> bool:
    """Return False if the agent's metadata lacks the action, and the device has no other name for it."""
    metadata = registry.metadata(device.agent)
    return not metadata.known or action in metadata.actions or device.action_name(action) != action


def executors(
    registry: FenceDevices, device_id: str, target: str, action: FenceAction, node: str, members: tuple[str, ...],
    started_on: Collection[str] = (),
) -> list[str]:  # fmt: skip
    """Return the nodes that may execute a step, in the order in which they are asked.

    The nodes on which the device is started come first, because its monitor shows that they reach it. Among equals, the
    local `node` needs no message. The target comes last, and only for "on" or if it is the only member.
    """
    device = registry.device(device_id)
    if device is None:
        return []
    order = [node, *(member for member in members if member != node)]
    usable = sorted((name for name in order if device.may_run_on(name)), key=lambda name: name not in started_on)
    if action == "on" and registry.metadata(device.agent).on_target:
        return [name for name in usable if name == target]
    others = [name for name in usable if name != target]
    return others + ([target] if may_execute_own(target, action, members) and target in usable else [])


def step_timeout_ms(registry: FenceDevices, device_id: str, action: FenceAction, request_timeout_ms: int) -> int:
    """Return the timeout of the agent's call: the device's own for this action, or else that of the request."""
    device = registry.device(device_id)
    return device.timeout_ms(action, request_timeout_ms) if device else request_timeout_ms


def attempt_limit_ms(registry: FenceDevices, device_id: str, target: str, action: FenceAction, timeout_ms: int) -> int:
    """Return the longest time that one node needs for a step: its host check, its delay and `timeout_ms`."""
    device = registry.device(device_id)
    return timeout_ms + (registry.longest_wait_ms(device, target, action, timeout_ms) if device else 0)


def may_execute_own(target: str, action: FenceAction, members: tuple[str, ...]) -> bool:
    """Return True if the target itself may call the agent.

    A node that switches itself off cannot report the result, so any other member would have to fence it again.
    """
    return action == "on" or members == (target,)
