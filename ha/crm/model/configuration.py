# SPDX-License-Identifier: GPL-2.0-or-later
"""What the crmd itself needs of the configuration: a dozen cluster options, node ids, the longest chain of stops."""

from __future__ import annotations

import copy
from collections.abc import Iterable, Mapping
from functools import lru_cache
from typing import NamedTuple

from lxml import etree
from msgspec import Struct
from msgspec.structs import replace

from ha.cib.language.option_sets import cluster_options, possible_values
from ha.cib.language.options import option_value
from ha.cib.language.parse import parse_own
from ha.cib.language.values import boolean, integer, milliseconds
from ha.cib.model.resource_tree import spell_out
from ha.cib.model.stop_chain import longest_probe_ms, longest_stop_chain_ms
from ha.crm.model.priorities import priorities
from ha.crm.model.unmanaged import blocking_operations, left_running, stops_that_may_fail, ties
from ha.pe.model.heeded import attributes_named
from ha.pe.model.pledges import POLICIES, Pledge, policy_within
from ha.stonith.model.configuration import parse_configuration
from ha.stonith.model.sbd import sbd_devices

OTHER_SECTIONS = ("crm_config", "nodes", "alerts", "acls")
"""They have no say in what order resources stop, and which ones do."""
AUTO = -1
DEFAULT_RECHECK_MS = 15 * 60_000
DEFAULT_SHUTDOWN_ESCALATION_MS = 20 * 60_000


class Configuration(Struct, frozen=True):
    """`takeover_grace_ms` None means auto. `node_ids` maps node names to their ids in the nodes section.

    Option names: Pacemaker's, and `takeover-grace` (ours, promise P1 of the design).
    """

    stonith_enabled: bool = True
    fences_off: bool = False
    """stonith-action: who is fenced stays off."""
    fencing_timeout_ms: int = 0
    """stonith-timeout; 0: not set."""
    start_failure_is_fatal: bool = True
    takeover_grace_ms: int | None = None
    recheck_interval_ms: int = DEFAULT_RECHECK_MS
    shutdown_escalation_ms: int = DEFAULT_SHUTDOWN_ESCALATION_MS
    batch_limit: int = 0
    stop_chain_ms: int = 0
    probe_ms: int = 0
    watchdog_wait_ms: int = 0
    """stonith-watchdog-timeout; negative: twice the watchdog's timeout; 0: nodes do not fence themselves."""
    sbd_devices: frozenset[str] = frozenset()
    """The fence devices that need an sbd daemon on their targets."""
    options: Mapping[str, str] = {}
    node_ids: Mapping[str, str] = {}
    in_maintenance: frozenset[str] = frozenset()
    referenced_attributes: frozenset[str] = frozenset()
    """The attributes of nodes that rules and constraints ask for."""
    priority_fencing_delay_ms: int = 0
    """For how long the half with the less important resources waits before it shoots the other one."""
    priorities: Mapping[str, int] = {}
    """Of the primitives that have one."""
    left_running: frozenset[str] = frozenset()
    """Primitives that no node stops by itself, because they, or what they hang together with, are not managed."""
    tied: Mapping[str, frozenset[str]] = {}
    """For each primitive: itself, and all that hang together with it."""
    blocking: frozenset[tuple[str, str]] = frozenset()
    """Primitives and their operations that have on-fail=block; "" for any."""
    stops_that_may_fail: frozenset[str] = frozenset()
    bundles: tuple[str, ...] = ()
    may_manage_nothing: bool = False
    mildest_policy: str = POLICIES[0]
    """maintenance-mode and no-quorum-policy as rules may have them: only the scheduler knows whether they do."""

    @property
    def quorum_loss_settings(self) -> tuple[object, ...]:
        """What a node that is cut off goes by."""
        words = (self.options.get(name) for name in ("no-quorum-policy", "maintenance-mode"))
        blocks = (set(self.tied.values()), self.blocking, self.stops_that_may_fail)  # each tie is compared once
        return (*words, *blocks, self.in_maintenance, self.left_running, self.stop_chain_ms)

    def blocked_by(self, failures: Iterable[tuple[str, str]]) -> frozenset[str]:
        """Primitives that are left running after these failures, each a primitive and its operation."""
        blocked = (
            name
            for name, task in failures
            if not self.blocking.isdisjoint([(name, task), (name, "")])
            or (task == "stop" and not self.stonith_enabled and name not in self.stops_that_may_fail)
        )
        return frozenset[str]().union(*{self.tied.get(name, frozenset([name])) for name in blocked})

    def has(self, primitive_id: str) -> bool:
        """Those that a bundle implies are named after it."""
        return primitive_id in self.tied or any(primitive_id.startswith(f"{bundle}-") for bundle in self.bundles)

    @property
    def keeps_removed(self) -> bool:
        """What is deleted from the configuration runs on."""
        return not boolean(option_value(self.options, "stop-removed-resources"))

    @property
    def no_quorum_policy(self) -> str:
        return self.options.get("no-quorum-policy", "stop").lower()

    def restricted_by(self, pledges: Iterable[Pledge]) -> Configuration:
        """For a partition without quorum whose members have pledged that: others do not fence them, they wait."""
        options = {**self.options, "no-quorum-policy": policy_within(self.no_quorum_policy, pledges)}
        return replace(self, stonith_enabled=False, options=options)

    @property
    def stops_without_quorum(self) -> bool:
        return self.no_quorum_policy not in ("ignore", "freeze")

    @property
    def freezes(self) -> bool:
        return self.no_quorum_policy == "freeze"

    @property
    def maintenance_mode(self) -> bool:
        """The operator works on the cluster: nobody is fenced, as by the policy engine."""
        return bool(boolean(self.options.get("maintenance-mode")))

    @property
    def locks_at_shutdown(self) -> bool:
        """Then the policy engine reads also of nodes that are lost, and not fenced, what runs there."""
        return bool(boolean(self.options.get("shutdown-lock")))

    def is_in_maintenance(self, node: str) -> bool:
        return self.maintenance_mode or node in self.in_maintenance


class _Structure(NamedTuple):
    """What resources and constraints come to. See Configuration."""

    stop_chain_ms: int
    probe_ms: int
    referenced_attributes: frozenset[str]
    left_running: frozenset[str]
    tied: Mapping[str, frozenset[str]]
    blocking: frozenset[tuple[str, str]]
    stops_that_may_fail: frozenset[str]
    priorities: Mapping[str, int]
    sbd_devices: frozenset[str]


def _structure_of(configuration: etree._Element) -> _Structure:
    """Most changes are of other sections, and these are dear to read."""
    sections = [section for section in configuration if section.tag not in OTHER_SECTIONS]
    cut_off = max(1, len(configuration.findall("nodes/node")) // 2)
    return _structure(b"".join(etree.tostring(section, with_tail=False) for section in sections), cut_off)


@lru_cache(maxsize=1)
def _structure(sections: bytes, cut_off: int) -> _Structure:
    text = b"<configuration>%s</configuration>" % sections
    configuration = parse_own(text)
    spell_out(configuration)
    tied = ties(configuration)
    return _Structure(
        longest_stop_chain_ms(configuration, cut_off),
        longest_probe_ms(configuration),
        frozenset(attributes_named(configuration)),
        left_running(configuration, tied),
        tied,
        blocking_operations(configuration),
        stops_that_may_fail(configuration),
        priorities(configuration),
        frozenset(device.id for device in sbd_devices(parse_configuration(text))) if b"sbd" in text else frozenset(),
    )


def read_configuration(configuration: etree._Element) -> Configuration:
    """From a <configuration> element that the cib has validated. A value it lets pass but that is none is ignored."""
    if configuration.xpath("crm_config//@id-ref | nodes//@id-ref"):
        configuration = copy.deepcopy(configuration)
        spell_out(configuration)
    options = cluster_options(configuration)
    policies = {word.lower() for word in possible_values(configuration, "no-quorum-policy")}
    flag, structure = _Flags(options), _structure_of(configuration)
    return Configuration(
        stonith_enabled=bool(boolean(option_value(options, "fencing-enabled"))),
        fences_off=options.get("fencing-action", options.get("stonith-action")) in ("off", "poweroff"),
        fencing_timeout_ms=flag.time_ms("fencing-timeout", flag.time_ms("stonith-timeout", 0)),
        start_failure_is_fatal=flag.truth("start-failure-is-fatal", True),
        takeover_grace_ms=flag.grace_ms(),
        recheck_interval_ms=flag.time_ms("cluster-recheck-interval", DEFAULT_RECHECK_MS),
        # 0 is no wait, but the default (Pacemaker's controld_control.c, as measured).
        shutdown_escalation_ms=flag.time_ms("shutdown-escalation", 0) or DEFAULT_SHUTDOWN_ESCALATION_MS,
        batch_limit=max(0, integer(options.get("batch-limit", "0")) or 0),
        watchdog_wait_ms=flag.watchdog_wait_ms(),
        stop_chain_ms=structure.stop_chain_ms,
        probe_ms=structure.probe_ms,
        sbd_devices=structure.sbd_devices,
        options=options,
        node_ids={
            node.get("uname", ""): node.get("id", "")
            for node in configuration.iterfind("nodes/node")
            if node.get("type", "member") in ("member", "normal") and node.get("uname") and node.get("id")
        },
        in_maintenance=frozenset(
            node.get("uname", "")
            for node in configuration.iterfind("nodes/node")
            if any(boolean(p.get("value")) for p in node.iterfind("instance_attributes/nvpair[@name='maintenance']"))
        ),
        referenced_attributes=structure.referenced_attributes.union(
            *(attributes_named(section) for section in configuration if section.tag in ("crm_config", "nodes"))
        ),
        left_running=structure.left_running,
        tied=structure.tied,
        blocking=structure.blocking,
        stops_that_may_fail=structure.stops_that_may_fail,
        bundles=tuple(bundle.get("id", "") for bundle in configuration.iterfind("resources/bundle")),
        priority_fencing_delay_ms=flag.time_ms("priority-fencing-delay", 0),
        priorities=structure.priorities,
        may_manage_nothing=any(map(boolean, possible_values(configuration, "maintenance-mode"))),
        mildest_policy=next((each for each in reversed(POLICIES) if each in policies), POLICIES[0]),
    )


class _Flags:
    def __init__(self, options: Mapping[str, str]) -> None:
        self.options = options

    def truth(self, name: str, default: bool) -> bool:
        value = boolean(self.options.get(name))
        return default if value is None else value

    def grace_ms(self) -> int | None:
        """None for auto, and for what is no time: the safe reading of a mistake."""
        value = milliseconds(self.options.get("takeover-grace"))
        return value if value is not None and value >= 0 else None

    def watchdog_wait_ms(self) -> int:
        text = self.options.get("stonith-watchdog-timeout", "")
        return AUTO if text.strip().startswith("-") else milliseconds(text) or 0

    def time_ms(self, name: str, default_ms: int) -> int:
        value = milliseconds(self.options.get(name))
        return default_ms if value is None or value < 0 else value
