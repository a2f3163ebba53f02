# SPDX-License-Identifier: GPL-2.0-or-later
"""Predicts whether a node can be fenced, and how long that may take. `ha status` and `ha rehearse` both ask here.

The levels, the nodes that may use a device and the timeouts come from stonithd's own functions. A level succeeds if
each of its devices has such a node on which it is not known to fail (`device_evidence`).
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterator, Mapping

from lxml import etree
from lxml.etree import _Element as Element
from msgspec import Struct
from msgspec.structs import replace

from ha.cib.language.node_names import node_key
from ha.client.fence_state.device_evidence import DeviceEvidence
from ha.client.problems import Problem, error
from ha.crm.model.self_fencing import wait_of
from ha.stonith.model.configuration import parse_configuration
from ha.stonith.model.device import Device, attempt_timeout_ms
from ha.stonith.model.execution import FenceMetadata
from ha.stonith.model.fence_devices import NO_REMOTE_WATCHDOG, FenceDevices
from ha.stonith.model.fence_race import race_wait_ms
from ha.stonith.model.plan import Step, attempt_limit_ms, executors, fencing_ends_machine, make_plan, step_timeout_ms
from ha.stonith.model.sbd import uses_sbd
from ha.stonith.model.sbd_coverage import SbdCoverage
from ha.stonith.model.watchdog_reliance import NEEDS_QUORUM, why_no_peer_relies
from ha.stonith.msg import FenceAction, FencingStatus, Race, SbdSlot, SbdState

CHECK_DEVICES = "check the devices and their constraints: ha fencing status; after a repair: ha fencing drill"
ASSUMED_WATCHDOG_TIMEOUT_MS = 60_000
"""The watchdog timeout that is assumed if apphbd.cf sets none. Most Linux drivers default to this or less."""


class DeviceUse(Struct, frozen=True):
    """The longest time for which a step occupies a device that runs only `action_limit` calls at once."""

    device: str
    action_limit: int
    busy_ms: int


class Fence(Struct, frozen=True):
    """A fencing that succeeds, at the latest by its last level."""

    bound_ms: int
    devices: tuple[str, ...]
    is_sure: bool = True
    """False if only a device knows whether it has the node, and no test has shown that."""
    uses: tuple[DeviceUse, ...] = ()

    def queued_ms(self, others: Collection[Fence]) -> int:
        """Return how much longer it may take while `others` run too, if each device serves them first."""
        wait_ms = 0
        for device, limit in {use.device: use.action_limit for use in self.uses}.items():
            ahead = [sum(use.busy_ms for use in other.uses if use.device == device) for other in others]
            if sum(map(bool, ahead)) >= limit:
                wait_ms += sum(ahead) // limit
        return wait_ms


class _Trial(Struct, frozen=True):
    """The predicted end of a step or a level."""

    bound_ms: int
    failure: str = ""
    uses: tuple[DeviceUse, ...] = ()


class _ReportedWatchdogs:
    """The nodes' leases according to stonithd. A node that it does not know is assumed to have a watchdog."""

    def __init__(self, reported: FencingStatus | None, assumed_ms: int, may_rely: Callable[[str], bool]) -> None:
        self._assumed_ms, self._may_rely = assumed_ms, may_rely
        self._waits = {each.node: reported.watchdogs.get(each.node, 0) for each in reported.nodes} if reported else {}

    def wait_ms(self, node: str) -> int:
        return self._waits.get(node, self._assumed_ms if self._may_rely(node) else 0)

    def is_assumed(self, node: str) -> bool:
        return node not in self._waits and self._may_rely(node)


class _ReportedSbd(SbdCoverage):
    """The nodes' sbd daemons according to stonithd, which reports each one that is not known to run."""

    def __init__(self, reported: FencingStatus | None) -> None:
        findings = reported.findings if reported else ()
        self._states = {(each.device, each.node): each.sbd for each in findings if each.sbd and each.sbd != "running"}
        self._lost = {(each.device, each.node) for each in findings if each.sbd == "running"}
        self._waits = reported.sbd_lease_waits if reported else {}
        self._slots = reported.sbd_slots if reported else {}

    def slots(self) -> dict[str, SbdSlot]:
        return self._slots

    def has_lost(self, device: Device, node: str) -> bool:
        return (device.id, node) in self._lost

    def lease_wait_ms(self, node: str) -> int:
        return self._waits.get(node, 0)

    def state(self, device: Device, node: str) -> SbdState:
        return self._states.get((device.id, node), "running")


class Fencer:
    """Predicts the result of automatic fencing in the cluster that a <cib> element describes."""

    def __init__(
        self,
        cib: Element,
        now_s: int,
        reported: FencingStatus | None = None,
        *,
        watchdog_timeout_ms: int = 0,
        metadata: Mapping[str, FenceMetadata] | None = None,
        is_pair: bool = False,
        broken: Mapping[str, str] | None = None,
    ) -> None:
        """`reported` is stonithd's status, if a cluster runs. The agents' `metadata` affects only the times.

        `broken` has the devices that fail on every node, each with the reason.
        """
        self._broken = broken or {}
        element = cib.find("configuration")
        assert element is not None
        self._xml, self._now_s, self._metadata = etree.tostring(element), now_s, metadata or {}
        self._configuration = parse_configuration(self._xml, now_s)
        self.watchdog_wait_ms = wait_of(
            self._configuration.options.watchdog_wait_ms, watchdog_timeout_ms or ASSUMED_WATCHDOG_TIMEOUT_MS
        )
        self._watchdogs = _ReportedWatchdogs(
            reported,
            self.watchdog_wait_ms,
            lambda node: not why_no_peer_relies(self._configuration, node, peers_have_quorum=not is_pair),
        )
        self._sbd = _ReportedSbd(reported)
        fencings = [each.last_fence for each in reported.nodes if each.last_fence] if reported else []
        self._evidence = DeviceEvidence(cib, reported.drills if reported else (), fencings)
        self._registries: dict[str, FenceDevices] = {}
        dc_id = cib.get("dc-uuid")
        states = cib.iterfind("status/node_state")
        self._dc = next((node_key(each.get("uname", "")) for each in states if each.get("id") == dc_id), "")

    def assumptions(self) -> Iterator[str]:
        """Yield the assumptions about fence devices that only a real test could confirm."""
        nodes = sorted(self._configuration.targets - self._configuration.remote_nodes)
        if self.watchdog_wait_ms and any(map(self._watchdogs.is_assumed, nodes)):
            yield f"every node has a watchdog, and counts as reset {self.watchdog_wait_ms / 1000:g} s after its loss"
        unlisted = {
            device.id
            for registry in map(self._registry, nodes)
            for device in registry.configuration.devices.values()
            if registry.reach(device, "") is None
        }
        if names := ", ".join(sorted(unlisted)):
            yield f"these fence devices, which have no pcmk_host_list, can fence every node: {names}"

    def after_loss_of(self, target: str, members: Collection[str], *, quorate: bool = True) -> Fence | Problem:
        """Return how the other `members` fence the target if it is lost. The only member would fence itself."""
        others = [name for name in members if node_key(name) != node_key(target)]
        return self.fence(target, others or [target], [target], quorate=quorate)

    def fence(self, target: str, members: Collection[str], lost: Collection[str], *, quorate: bool) -> Fence | Problem:
        """Return how `members` fence the target after the loss of the nodes `lost`, or why they cannot.

        The DC makes the plan, and rules can give each node other parameters. If the DC is not among the members, the
        result is the worst that any of them would get.
        """
        options, keys = self._configuration.options, tuple(map(node_key, members))
        if options.disarmed_at(self._now_s):
            return error(
                "fencing-disarmed", [target], f"{target} is not fenced, because fencing is disarmed", "ha fencing arm"
            )
        if not keys:
            return _unfenceable(target, "no other node is online", "start another node")
        results = self._results(target, keys, quorate)
        fences = [each for each in results if isinstance(each, Fence)]
        if len(fences) < len(results):
            why = next(each for each in results if isinstance(each, str))
            return _unfenceable(target, why, CHECK_DEVICES)
        slowest = max(fences, key=lambda each: each.bound_ms)
        hold_ms = options.mass_hold_ms if target in lost and options.exceeds_mass_limit(len(lost)) else 0
        return replace(slowest, bound_ms=hold_ms + slowest.bound_ms, is_sure=all(each.is_sure for each in fences))

    def obstacle(self, target: str, members: Collection[str], *, quorate: bool) -> str:
        """Return the reason that `after_loss_of` gives if the devices cannot fence the target, or ""."""
        others = tuple(node_key(name) for name in members if node_key(name) != node_key(target))
        results = self._results(target, others or (node_key(target),), quorate)
        return next((each for each in results if isinstance(each, str)), "")

    def ends_machine(self, node: str) -> bool:
        """Return True if the node has no watchdog lease, and no level could fence it and leave it running."""
        key = node_key(node)
        has_lease = self.watchdog_wait_ms and self._watchdogs.wait_ms(key)
        return not has_lease and fencing_ends_machine(self._registry(key), key)

    def race_wait_ms(self, race: Race, node: str, peer: str) -> int:
        """Return how long one of two nodes waits before the delay of the device that fences its peer begins."""
        registry = self._registry(node_key(node))
        return race_wait_ms(race, registry.delays(node_key(peer)), registry.delays(node_key(node)))

    def devices_for(self, target: str) -> list[Device]:
        """Return the configured devices that can or may fence the target."""
        registry = self._registry("")
        return [each for each in registry.devices_for(node_key(target)) if each is not registry.configuration.watchdog]

    @property
    def _has_rules(self) -> bool:
        return any(device.sets_with_rules for device in self._configuration.devices.values())

    @property
    def _action(self) -> FenceAction:
        return "off" if self._configuration.options.fences_off else "reboot"

    def _registry(self, node: str) -> FenceDevices:
        """Return the devices as the stonithd of this node knows them."""
        node = node if self._has_rules else ""
        if node not in self._registries:
            configuration = parse_configuration(self._xml, self._now_s, node) if node else self._configuration
            registry = self._registries[node] = FenceDevices(configuration, self._watchdogs.wait_ms, self._sbd)
            for agent, found in self._metadata.items():
                registry.store_metadata(agent, found)
        return self._registries[node]

    def _results(self, target: str, members: tuple[str, ...], quorate: bool) -> list[Fence | str]:
        """Return the fencing, or why it fails, for each member that may come to make the plan."""
        coordinators = [self._dc] if self._dc in members else members if self._has_rules else members[:1]
        return [self._fence_from(node, target, members, quorate) for node in coordinators]

    def _fence_from(self, node: str, target: str, members: tuple[str, ...], quorate: bool) -> Fence | str:
        registry, key = self._registry(node), node_key(target)
        levels = make_plan(registry, key, self._action).levels
        trials = [self._try_level(level, node, key, members, quorate) for level in levels]
        working = [level for level, trial in zip(levels, trials, strict=True) if not trial.failure]
        if working:
            devices = dict.fromkeys(name for level in working for name, _, _ in level)
            is_sure = any(all(self._covers(registry, name, key) for name, _, _ in level) for level in working)
            uses = tuple(use for trial in trials for use in trial.uses)
            return Fence(sum(trial.bound_ms for trial in trials), tuple(devices), is_sure, uses)
        return "; ".join(dict.fromkeys(trial.failure for trial in trials)) or _why_no_level(registry, key, quorate)

    def _covers(self, registry: FenceDevices, name: str, target: str) -> bool:
        """Return True if the configuration or a test shows that a device of the plan has the target."""
        device = registry.configuration.devices.get(name)
        return device is None or bool(registry.reach(device, target)) or self._evidence.has_found(device, target)

    def _try_level(
        self, level: tuple[Step, ...], node: str, target: str, members: tuple[str, ...], quorate: bool
    ) -> _Trial:
        total = _Trial(0)
        for step in level:
            trial = self._try_step(step, node, target, members, quorate)
            total = _Trial(total.bound_ms + trial.bound_ms, uses=total.uses + trial.uses)
            if trial.failure and step[2]:
                return replace(total, failure=trial.failure)
        return total

    def _try_step(self, step: Step, node: str, target: str, members: tuple[str, ...], quorate: bool) -> _Trial:
        """Return the end of a step. Each node on which the device is known to fail may use up a timeout first."""
        name, action, _ = step
        registry = self._registry(node)
        if objection := registry.objection(name, target, action):
            return _Trial(0, objection)
        candidates = executors(registry, name, target, action, members[0], members)
        if not candidates:
            return _Trial(0, f"no remaining node can use {name}")
        if name == registry.configuration.watchdog.id:
            if not (wait_ms := registry.self_fencing_ms(name, target)):
                return _Trial(0, "its watchdog is not known to be active")
            return _Trial(wait_ms) if quorate else _Trial(0, NEEDS_QUORUM)
        timeout_ms = step_timeout_ms(registry, name, action, attempt_timeout_ms(self._configuration.options.timeout_ms))
        limit_ms = attempt_limit_ms(registry, name, target, action, timeout_ms)
        results = [self._failure_on(each, name, target, action) for each in candidates]
        failures = [each for each in results if each]
        fails = bool(failures) and "" not in results  # a node that has not tried the device would most likely fail too
        bound_ms = (len(candidates) if fails else len(failures) + 1) * limit_ms
        action_limit = registry.configuration.devices[name].action_limit
        uses = () if action_limit is None else (DeviceUse(name, action_limit, bound_ms),)
        if not fails and action != "on" and uses_sbd(registry.configuration.devices[name]):
            bound_ms += self._sbd.lease_wait_ms(target)
        return _Trial(bound_ms, failures[0] if fails else "", uses)

    def _failure_on(self, node: str, name: str, target: str, action: FenceAction) -> str | None:
        registry = self._registry(node)
        device = registry.configuration.devices[name]
        if name in self._broken:
            return self._broken[name]
        if self._sbd.has_lost(device, node):
            return f"sbd on {node} cannot read the disk of {name}"
        needs_list = registry.check_actions(device, target, action) == ("list",)
        return self._evidence.failure(device, node, target, needs_list=needs_list)


def _unfenceable(target: str, why: str, remedy: str) -> Problem:
    return error("node-unfenceable", [target], f"{target} cannot be fenced: {why}", remedy)


def _why_no_level(registry: FenceDevices, target: str, quorate: bool) -> str:
    configuration = registry.configuration
    for name in (name for level in configuration.levels_of(target) for name in level):
        if (device := registry.device(name)) is None:
            return f"its fencing level needs {name}, which is disabled or not configured"
        if registry.reach(device, target) is False:
            return f"its fencing level needs {name}, which does not cover it"
    if not configuration.options.watchdog_wait_ms:
        return "no fence device covers it"
    if target in configuration.remote_nodes:
        return f"no fence device covers it, and {NO_REMOTE_WATCHDOG}"
    if why_no_peer_relies(configuration, target, peers_have_quorum=quorate) == NEEDS_QUORUM:
        return NEEDS_QUORUM
    return "no fence device covers it, and it has no active watchdog"
