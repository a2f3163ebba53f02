# SPDX-License-Identifier: GPL-2.0-or-later
"""The fence devices of a configuration, and the nodes that each can fence.

stonithd fences by these rules, and the status predicts a fencing by them.
"""

from __future__ import annotations

from collections.abc import Callable

from ha.stonith.model.configuration import Configuration
from ha.stonith.model.device import FENCE_WATCHDOG, AgentCapabilities, Device, split_outlets
from ha.stonith.model.execution import FenceMetadata
from ha.stonith.model.fence_race import Delays, delays_for
from ha.stonith.model.sbd import uses_sbd
from ha.stonith.model.sbd_coverage import SbdCoverage
from ha.stonith.model.shared_outlets import SharedOutlet, shared_outlets, shared_plug
from ha.stonith.model.watchdog_reliance import why_no_peer_relies
from ha.stonith.msg import FenceAction

UNREADABLE = AgentCapabilities(known=False)
NO_REMOTE_WATCHDOG = "stonith-watchdog-timeout does not apply to a remote node, which needs a fence device"
"""pacemaker-remoted does not report whether a watchdog would reset its host."""
NO_REMOTE_SBD = "a remote node cannot report whether sbd runs there"


class FenceDevices:
    def __init__(self, configuration: Configuration, watchdog_wait_ms: Callable[[str], int], sbd: SbdCoverage) -> None:
        """`watchdog_wait_ms` returns how long a node's watchdog needs to reset it, or 0 if it has no known watchdog."""
        self.configuration = configuration
        self.lists: dict[str, frozenset[str]] = {}
        """For each device that has answered the action `list`: the names that it printed."""
        self._watchdog_wait_ms = watchdog_wait_ms
        self._sbd = sbd
        self._metadata: dict[str, AgentCapabilities] = {}

    def store_metadata(self, agent: str, found: FenceMetadata) -> None:
        if found.reason:
            self._metadata[agent] = UNREADABLE
            return
        self._metadata[agent] = AgentCapabilities(
            frozenset(found.parameters),
            frozenset(found.actions),
            known=True,
            unfences=found.unfences,
            on_target=found.on_target,
        )

    def metadata(self, agent: str) -> AgentCapabilities:
        """Return the agent's metadata. Its field `known` is False if it has not been or cannot be read."""
        return self._metadata.get(agent, UNREADABLE)

    def device(self, device_id: str) -> Device | None:
        watchdog = self.configuration.watchdog
        return watchdog if device_id == watchdog.id else self.configuration.devices.get(device_id)

    def objection(self, device_id: str, target: str, action: str, *, has_run: bool = False) -> str:
        """Return why the device would hit another node, or would succeed with the target running, or else ""."""
        if device_id == self.configuration.watchdog.id and target in self.configuration.remote_nodes:
            return NO_REMOTE_WATCHDOG
        device = self.configuration.devices.get(device_id)
        if device is None or (action == "on" and device.needs_unfencing(self.metadata(device.agent))):
            return ""
        if shared := self.shared_outlet(device, target):
            return str(shared)
        if action == "on" or not uses_sbd(device):
            return ""
        if target in self.configuration.remote_nodes:
            return NO_REMOTE_SBD
        return self._sbd.objection(device, target, has_run=has_run)

    def shared_outlet(self, device: Device, target: str) -> SharedOutlet | None:
        """Return an outlet of the target that the device also gives to another node.

        For sbd, a node that has reported its slot does not count, because the report shows which message resets it.
        """
        known = self._sbd.slots() if uses_sbd(device) else {}
        nodes = {target, *self.configuration.targets.difference(known)}
        shared = shared_outlets(device, nodes)
        if not uses_sbd(device):
            plugged = shared_plug(device, self.metadata(device.agent), nodes)
            shared += (each for each in plugged if all(self.is_used_for(device, node) for node in each.nodes))
        return next((each for each in shared if target in each.nodes), None)

    def is_used_for(self, device: Device, target: str) -> bool:
        """Return False if the target's levels or the device's constraints keep the device from ever fencing it."""
        if levels := self.configuration.levels_of(target):
            return any(device.id in each for each in levels)
        return bool(self.users(device, target)) or len(self.configuration.targets) < 2

    def self_fencing_ms(self, device_id: str, target: str) -> int:
        """Return the time that the target's watchdog needs to reset it after its loss.

        Return 0 if `device_id` is not the watchdog device, or if that does not cover the target. The wait itself
        checks that there is quorum.
        """
        if device_id != self.configuration.watchdog.id:
            return 0
        if target in self.configuration.remote_nodes:
            return 0  # a report under this name is from its time as a cluster node
        return (
            0
            if why_no_peer_relies(self.configuration, target, peers_have_quorum=True)
            else self._watchdog_wait_ms(target)
        )

    def _is_for_another(self, device: Device, target: str) -> bool:
        """Return True if the device's fixed outlet has another node's name, and the target has such a device itself.

        Its list may well have the target, but fencing with it would switch off that other node, and report success.
        Names can be wrong, so they only decide between two devices that neither levels nor constraints tell apart.
        """
        owners = self._owners(device)
        if not owners or target in owners or self.configuration.levels_of(target):
            return False
        users = self.users(device, target)
        return any(
            target in self._owners(other) and users <= self.users(other, target)
            for other in self.configuration.devices.values()
        )

    def _owners(self, device: Device) -> set[str]:
        """Return the nodes after which the device's fixed outlets are named."""
        fixed = device.fixed_outlet(self.metadata(device.agent))
        return {outlet for outlet in split_outlets(fixed) if outlet in self.configuration.targets} if fixed else set()

    def users(self, device: Device, target: str) -> set[str]:
        """Return the other cluster nodes that may use the device against the target."""
        nodes = (node for node in self.configuration.targets if node not in self.configuration.remote_nodes)
        return {node for node in nodes if node != target and device.may_run_on(node)}

    def reach(self, device: Device, target: str) -> bool | None:
        """Return True if the device can fence the target, False if it cannot, and None if only the device knows."""
        match device.host_check(self.metadata(device.agent)):
            case "none":
                return True
            case "static-list":
                return target in device.host_list
            case _ if self._is_for_another(device, target):
                return False
            case "dynamic-list":
                return self.has_listed(device, target) or None
            case _:
                return None

    def has_listed(self, device: Device, target: str) -> bool:
        return device.is_in_list(target, self.lists.get(device.id, ())) and not self._is_for_another(device, target)

    def check_actions(self, device: Device, target: str, action: FenceAction) -> tuple[str, ...]:
        """Return the agent's actions by which `host_checks` finds out whether the device has the target.

        A device that ignores the target's name needs none if a fencing level names both it and this very target. Any
        other device needs none for "on", which then switches no wrong machine and counts as no fencing.
        """
        metadata = self.metadata(device.agent)
        if device.must_list(metadata):
            is_known = any(level.target == target and device.id in level.devices for level in self.configuration.levels)
        else:
            is_known = action == "on" or device.agent == FENCE_WATCHDOG
        return () if is_known else device.check_actions(metadata)

    def longest_wait_ms(self, device: Device, target: str, action: FenceAction, timeout_ms: int) -> int:
        """Return how long the host check and the delay may hold up a call whose own timeout is `timeout_ms`."""
        key_checks = ("status",) if device.removes_key(action) else ()
        checks = (*self.check_actions(device, target, action), *key_checks)
        check_ms = sum(device.timeout_ms(each, timeout_ms) for each in checks)
        return check_ms + device.longest_delay_ms(target)

    def delays(self, target: str) -> Delays:
        return delays_for(target, self.devices_for(target))

    def devices_for(self, target: str, action: FenceAction = "reboot") -> list[Device]:
        """Return the devices to try for the target: those known to reach it, then those that may, each sorted by id.

        The target's own watchdog comes last, and is left out for "on".
        """
        found = [(self.reach(device, target), device) for device in self.configuration.devices.values()]
        devices = [device for sure in (True, None) for reach, device in found if reach is sure]
        watchdog = self.configuration.watchdog
        return [*devices, watchdog] if action != "on" and self.self_fencing_ms(watchdog.id, target) else devices
