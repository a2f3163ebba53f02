# SPDX-License-Identifier: GPL-2.0-or-later
"""Keeps the fence devices current: their configuration, their agents' metadata, and their lists of targets.

The configuration is queried again whenever the cib reports a change that may affect fencing. Only one query is pending
at a time. Changes that arrive meanwhile cause one more.

Problem. The DC unfences a node when a device's definition has changed, and records the new definition as applied. Its
request can reach a stonithd before that change does.

Rule. The request names the DC's configuration, and waits until this node has read it, for at most VERSION_WAIT_MS.
"""

from __future__ import annotations

from collections.abc import Callable

from ha.cib.msg import Answer, Changed, Query, Version
from ha.lib.machine import Execute, Instant, Local, Outbox
from ha.stonith.core.sbd_reports import SbdReports
from ha.stonith.core.watchdogs import Watchdogs
from ha.stonith.model.change import may_concern
from ha.stonith.model.configuration import Configuration, ConfigurationError, parse_configuration
from ha.stonith.model.device import Device, parse_host_list
from ha.stonith.model.execution import FenceMetadata, ReadFenceMetadata
from ha.stonith.model.fence_devices import FenceDevices

CIB = Local("cib")
QUERY_RETRY_MS = 1_000
MAX_QUERY_RETRY_MS = 16_000
"""The delay before an unanswered query is repeated doubles, up to this limit."""
LIST_VALID_MS = 60_000
"""An older list of targets is read again before a fencing, because a virtual machine may have moved."""
METADATA_WAIT_MS = 2_000
"""How long a request waits for agent metadata that is still being read. An agent may never deliver it."""
VERSION_WAIT_MS = 2_000
"""After this time an unfencing uses the devices that this node knows, because a slow cib must not keep it out."""
VERSION_POLL_MS = 25
"""The cib does not report the new epoch of an election, which changes no section, so it is asked."""


class Registry(FenceDevices):
    def __init__(
        self, outbox: Outbox, watchdogs: Watchdogs, sbd: SbdReports, unix_ms: Callable[[], int] = lambda: 0,
        node: str = "",
    ) -> None:  # fmt: skip
        super().__init__(Configuration(), watchdogs.wait_ms, sbd)
        self._node = node
        self._outbox = outbox
        self._unix_ms = unix_ms
        self.sbd = sbd
        self.watchdogs = watchdogs
        self.known = False
        """True once a configuration has been read."""
        self._listed_at: dict[str, Instant] = {}
        self._reading: dict[str, Instant] = {}
        """The agents whose metadata is being read, each with the time at which that began."""
        self._serial = 0
        self._asked = ""
        """The request id of the pending query, or ""."""
        self._retry_ms = QUERY_RETRY_MS
        self._stale = False
        """A change arrived while the query was pending."""
        self._is_current = False
        """True if `configuration` includes every relevant change that the cib has reported."""
        self._version = self._awaited = Version(0, 0, 0)
        """The version of the CIB that was last read, and the newest one that a request has named."""
        self._awaited_until: Instant = 0

    # The CIB ---------------------------------------------------------------------------------------------------------

    def on_cib_changed(self, message: Changed) -> None:
        """Handle a CIB change: read the configuration if it is included, or query it if fencing may be affected."""
        if message.whole:
            self._asked = ""  # a pending query may have been lost in a restart of the cib, and is no longer needed
            self._version = message.version
            self.read(message.whole)
            return
        if message.sections and set(message.sections) <= {"status", "cib"}:
            return  # "cib" stands for the root's attributes, such as the version
        if self._may_concern(message.diff):
            self.query()

    def _may_concern(self, diff: str) -> bool:
        """Return True if the configuration must be read again after this diff.

        Any change counts while the local copy is out of date, or while an agent is missing, which may have been
        installed since.
        """
        is_complete = all(self.metadata(device.agent).known for device in self.configuration.devices.values())
        return not self._is_current or not is_complete or may_concern(diff, self.configuration)

    def query(self) -> None:
        """Ask the cib for the configuration. If a query is pending, another follows its answer."""
        self._is_current = False
        if self._asked:
            self._stale = True
            return
        self._serial += 1
        self._asked = f"stonithd-{self._outbox.now}-{self._serial}"
        self._stale, self._retry_ms = False, QUERY_RETRY_MS
        self._send_query()

    def _send_query(self) -> None:
        self._outbox.send(CIB, Query(request_id=self._asked, scope="configuration"))
        self._outbox.arm_in("query", self._retry_ms)

    def on_answer(self, message: Answer) -> None:
        if message.request_id != self._asked:
            return
        if message.rc != 0:
            self._outbox.log("warning", f"cannot read the configuration: {message.reason}")
            return  # the timer repeats the query
        self._asked = ""
        self._outbox.disarm("query")
        self._version = message.version or self._version
        self.read(message.xml)
        if self._stale:
            self.query()
        elif self._version < self._awaited and self._outbox.now < self._awaited_until:
            self._outbox.arm_in("version", VERSION_POLL_MS)

    def await_version(self, version: Version | None) -> Instant:
        """Return the time until which a request that names this version should wait, or 0. Query the cib if so."""
        if version is None or version <= self._version:
            return 0
        if version > self._awaited:
            self._awaited, self._awaited_until = version, self._outbox.now + VERSION_WAIT_MS
            self.query()
        return self._awaited_until

    def on_query_timeout(self) -> None:
        """Repeat a query that has failed or was not answered. It keeps its id, so that a late answer still counts."""
        if self._asked:
            self._retry_ms = min(2 * self._retry_ms, MAX_QUERY_RETRY_MS)
            self._send_query()

    def read(self, xml: str) -> None:
        """Replace the configuration with `xml`. If that is invalid, log an error and keep the previous devices."""
        try:
            fresh = parse_configuration(xml, self._unix_ms() // 1_000, self._node)
        except ConfigurationError as error:
            self._is_current = False
            self._outbox.log("error", f"keeping the previous fence devices: {error}")
            return
        former, self.configuration, self.known = self.configuration.devices, fresh, True
        self._is_current = True
        if fresh.options_until_s is not None:
            self._outbox.arm_in("options", fresh.options_until_s * 1_000 - self._unix_ms())
        for complaint in fresh.complaints:
            self._outbox.log("warning", complaint)
        for device_id in sorted(former.keys() | fresh.devices.keys()):
            if former.get(device_id) != fresh.devices.get(device_id):
                self.lists.pop(device_id, None)
                self._outbox.log("info", f"fence device {device_id}: {_change(device_id, former, fresh.devices)}")
        self._read_metadata()

    # Agents ----------------------------------------------------------------------------------------------------------

    def _read_metadata(self) -> None:
        """Start reading the metadata of every configured agent for which it is not known."""
        agents = sorted({device.agent for device in self.configuration.devices.values()})
        # An agent that was missing may have been installed since.
        wanted = [agent for agent in agents if not self.metadata(agent).known and agent not in self._reading]
        self._reading.update(dict.fromkeys(wanted, self._outbox.now))
        for agent in wanted:
            self._outbox.emit(Execute(f"metadata {agent}", ReadFenceMetadata(agent)))

    def on_metadata(self, agent: str, found: FenceMetadata) -> None:
        self._reading.pop(agent, None)
        self.store_metadata(agent, found)
        if found.reason:
            self._outbox.log("warning", f"fence agent {agent}: {found.reason}")

    @property
    def is_reading(self) -> bool:
        return bool(self._reading)

    def metadata_wait_ms(self, agent: str) -> int:
        """Return how much longer a call of the agent should wait for its metadata, or 0.

        The time counts from the start of the reading, so an agent that hangs does not delay every step of a fencing.
        """
        began = self._reading.get(agent)
        return 0 if began is None else max(0, began + METADATA_WAIT_MS - self._outbox.now)

    # Devices and their targets ---------------------------------------------------------------------------------------

    def armed(self) -> dict[str, int]:
        """Return the nodes that can be fenced by their watchdogs, each with the wait in milliseconds."""
        watchdog = self.configuration.watchdog.id
        waits = {node: self.self_fencing_ms(watchdog, node) for node in self.watchdogs.armed()}
        return {node: wait_ms for node, wait_ms in waits.items() if wait_ms}

    def devices_to_list(self, node: str) -> list[Device]:
        """Return the devices that `node` may use whose targets must be read with the action `list`, and
        have not been.
        """
        return [
            device
            for device in self.configuration.devices.values()
            if device.id not in self.lists
            and device.may_run_on(node)
            and device.agent not in self._reading
            and device.host_check(self.metadata(device.agent)) == "dynamic-list"
        ]

    def store_list(self, device: Device, output: str) -> None:
        """Store the output of a device's action `list`, unless the device has been changed since the call."""
        if device == self.configuration.devices.get(device.id):
            self.lists[device.id] = parse_host_list(output)
            self._listed_at[device.id] = self._outbox.now

    def has_just_listed(self, device: Device, target: str) -> bool:
        return self.has_listed(device, target) and self._outbox.now - self._listed_at[device.id] <= LIST_VALID_MS


def _change(device_id: str, former: dict[str, Device], fresh: dict[str, Device]) -> str:
    if device_id not in fresh:
        return "removed"
    return "changed" if device_id in former else "added"
