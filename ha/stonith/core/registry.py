# SPDX-License-Identifier: GPL-2.0-or-later
"""What is known of the devices: the CIB's word, the agents' meta-data, and the lists of those that can say themselves.

The configuration is read again whenever the cib reports a change that may concern fencing. One reading is under way at
a time; changes meanwhile cause one more.
"""

from __future__ import annotations

from ha.cib.msg import Answer, Changed, Query
from ha.machine import Execute, Local, Outbox
from ha.stonith.core.sbd_reports import SbdReports
from ha.stonith.core.watchdogs import Watchdogs
from ha.stonith.model.change import may_concern
from ha.stonith.model.configuration import Configuration, ConfigurationError, parse_configuration
from ha.stonith.model.device import AgentTraits, Device, parse_host_list
from ha.stonith.model.execution import FenceMetadata, ReadFenceMetadata
from ha.stonith.msg import FenceAction

CIB = Local("cib")
QUERY_RETRY_MS = 1_000
UNREADABLE = AgentTraits(known=False)


class Registry:
    def __init__(self, outbox: Outbox, watchdogs: Watchdogs, sbd: SbdReports) -> None:
        self._outbox = outbox
        self.sbd = sbd
        self.watchdogs = watchdogs
        self.configuration = Configuration()
        self.known = False
        """Whether a configuration has been read since the start."""
        self.lists: dict[str, frozenset[str]] = {}  # device -> hosts it said it reaches
        self._traits: dict[str, AgentTraits] = {}
        self._reading: set[str] = set()
        self._serial = 0
        self._asked = ""  # request_id of the query under way
        self._stale = False
        self._is_current = False
        """Whether `configuration` has all that the cib has told of so far."""

    # The CIB ---------------------------------------------------------------------------------------------------------

    def changed(self, message: Changed) -> None:
        if message.whole:
            self.read(message.whole)
            return
        if message.sections and set(message.sections) <= {"status", "cib"}:
            return  # "cib" are the attributes of the root, such as the version that every change raises
        if self._may_concern(message.diff):
            self.query()

    def _may_concern(self, diff: str) -> bool:
        """Judged by what the diff follows on, if that is known. A missing agent is looked for at any change."""
        is_complete = all(self.traits(device.agent).known for device in self.configuration.devices.values())
        return not self._is_current or not is_complete or may_concern(diff, self.configuration)

    def query(self) -> None:
        self._is_current = False
        if self._asked:
            self._stale = True
            return
        self._serial += 1
        self._asked = f"stonithd-{self._outbox.now}-{self._serial}"
        self._stale = False
        self._outbox.send(CIB, Query(request_id=self._asked, scope="configuration"))
        self._outbox.arm_in("query", QUERY_RETRY_MS)

    def answered(self, message: Answer) -> None:
        if message.request_id != self._asked:
            return
        if message.rc != 0:
            self._outbox.log("warning", f"cannot read the configuration: {message.reason}")
            return  # the timer asks again
        self._asked = ""
        self.read(message.xml)
        if self._stale:
            self.query()

    def query_overdue(self) -> None:
        if not self._asked:
            return
        self._asked = ""
        self.query()

    def read(self, xml: str) -> None:
        """Take over a configuration; one that cannot be read leaves the devices as they were."""
        try:
            fresh = parse_configuration(xml)
        except ConfigurationError as error:
            self._is_current = False
            self._outbox.log("error", f"keeping the previous fence devices: {error}")
            return
        former, self.configuration, self.known = self.configuration.devices, fresh, True
        self._is_current = True
        for complaint in fresh.complaints:
            self._outbox.log("warning", complaint)
        for device_id in sorted(former.keys() | fresh.devices.keys()):
            if former.get(device_id) != fresh.devices.get(device_id):
                self.lists.pop(device_id, None)
                self._outbox.log("info", f"fence device {device_id}: {_change(device_id, former, fresh.devices)}")
        self._read_metadata()

    # Agents ----------------------------------------------------------------------------------------------------------

    def _read_metadata(self) -> None:
        agents = sorted({device.agent for device in self.configuration.devices.values()})
        # One that could not be read may have been installed since.
        wanted = [agent for agent in agents if not self.traits(agent).known and agent not in self._reading]
        self._reading.update(wanted)
        for agent in wanted:
            self._outbox.emit(Execute(f"metadata {agent}", ReadFenceMetadata(agent)))

    def metadata_read(self, agent: str, found: FenceMetadata) -> None:
        self._reading.discard(agent)
        if found.reason:
            self._traits[agent] = UNREADABLE
            self._outbox.log("warning", f"fence agent {agent}: {found.reason}")
            return
        self._traits[agent] = AgentTraits(
            frozenset(found.parameters), frozenset(found.actions), known=True, unfences=found.unfences,
            on_target=found.on_target,
        )  # fmt: skip

    @property
    def is_reading(self) -> bool:
        return bool(self._reading)

    def traits(self, agent: str) -> AgentTraits:
        return self._traits.get(agent, UNREADABLE)

    # What reaches what -----------------------------------------------------------------------------------------------

    def device(self, device_id: str) -> Device | None:
        watchdog = self.configuration.watchdog
        return watchdog if device_id == watchdog.id else self.configuration.devices.get(device_id)

    def sbd_objection(self, device_id: str, target: str, action: str) -> str:
        """Return why a success of the device must not count for want of sbd on the target, or "" if it counts."""
        return self.sbd.objection(self.device(device_id), target, action)

    def self_fencing_ms(self, device_id: str, target: str) -> int:
        """How long after its loss the target's own watchdog has reset it; 0 when the device is none, or not for it."""
        watchdog = self.configuration.watchdog
        if device_id != watchdog.id or not self.configuration.options.watchdog_wait_ms:
            return 0
        return self.watchdogs.wait_ms(target) if not watchdog.host_list or target in watchdog.host_list else 0

    def armed(self) -> dict[str, int]:
        """Nodes that are fenced by their own watchdogs if need be, with the wait for each in milliseconds."""
        watchdog = self.configuration.watchdog.id
        waits = {node: self.self_fencing_ms(watchdog, node) for node in self.watchdogs.armed()}
        return {node: wait_ms for node, wait_ms in waits.items() if wait_ms}

    def wants_list(self, node: str) -> list[Device]:
        """Devices usable here that must be asked which nodes they reach, and have not been."""
        return [
            device
            for device in self.configuration.devices.values()
            if device.id not in self.lists
            and device.may_run_on(node)
            and device.agent not in self._reading
            and device.host_check(self.traits(device.agent)) == "dynamic-list"
        ]

    def listed(self, device_id: str, output: str) -> None:
        if device_id in self.configuration.devices:
            self.lists[device_id] = parse_host_list(output)

    def reach(self, device: Device, target: str) -> bool | None:
        """Whether the device can fence the target; None when only trying would tell."""
        match device.host_check(self.traits(device.agent)):
            case "none":
                return True
            case "static-list":
                return target in device.host_list
            case "dynamic-list":
                return self._has_listed(device, target) or None
            case _:
                return None

    def _has_listed(self, device: Device, target: str) -> bool:
        return device.host_map.get(target, target).lower() in self.lists.get(device.id, ())

    def may_hit_another(self, device: Device, target: str) -> bool:
        """Whether trying is dangerous: neither its list nor a level for this very node says that it is right."""
        if any(level.target == target and device.id in level.devices for level in self.configuration.levels):
            return False
        return device.must_list(self.traits(device.agent)) and not self._has_listed(device, target)

    def delay_base_ms(self, target: str) -> int:
        """What is configured to hold up the fencing of the target, whatever chance adds."""
        return max((device.delay_base_ms(target) for device in self.able(target)), default=0)

    def able(self, target: str, action: FenceAction = "reboot") -> list[Device]:
        """Devices for the target: those that surely reach it first, then those that may, by id; its own watchdog last,
        which switches nothing on."""
        found = [(self.reach(device, target), device) for device in self.configuration.devices.values()]
        devices = [device for sure in (True, None) for reach, device in found if reach is sure]
        watchdog = self.configuration.watchdog
        return [*devices, watchdog] if action != "on" and self.self_fencing_ms(watchdog.id, target) else devices


def _change(device_id: str, former: dict[str, Device], fresh: dict[str, Device]) -> str:
    if device_id not in fresh:
        return "removed"
    return "changed" if device_id in former else "added"
