# SPDX-License-Identifier: GPL-2.0-or-later
"""The part of the configuration that the crmd needs: some cluster options, node ids, and facts about stopping
resources.
"""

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
from ha.cib.model.resource_tree import inline_references
from ha.cib.model.stop_chain import longest_probe_ms, longest_stop_chain_ms
from ha.crm.model.priorities import priorities
from ha.crm.model.ties import ties
from ha.pe.model.blocking import Blocking, read_blocking
from ha.pe.model.commitments import POLICIES, StopCommitment, strictest_policy
from ha.pe.model.relevant_attributes import attributes_named
from ha.stonith.model.configuration import parse_configuration
from ha.stonith.model.sbd import sbd_devices

OTHER_SECTIONS = ("crm_config", "nodes", "alerts", "acls")
"""The sections that do not affect which resources stop, or in which order."""
AUTO = -1
DEFAULT_RECHECK_MS = 15 * 60_000
DEFAULT_SHUTDOWN_ESCALATION_MS = 20 * 60_000


class Configuration(Struct, frozen=True):
    """The settings that the crmd reads from <configuration>."""

    stonith_enabled: bool = True
    fences_off: bool = False
    """stonith-action is off, so a fenced node is not rebooted."""
    fencing_timeout_ms: int = 0
    """stonith-timeout, or 0 if it is not set."""
    start_failure_is_fatal: bool = True
    takeover_grace_ms: int | None = None
    """takeover-grace, or None for auto."""
    recheck_interval_ms: int = DEFAULT_RECHECK_MS
    shutdown_escalation_ms: int = DEFAULT_SHUTDOWN_ESCALATION_MS
    batch_limit: int = 0
    stop_chain_ms: int = 0
    """The sum of the timeouts along the longest chain of ordered stops."""
    probe_ms: int = 0
    """The longest timeout of a probe."""
    watchdog_wait_ms: int = 0
    """stonith-watchdog-timeout. A negative value means twice the watchdog's timeout, and 0 disables self-fencing."""
    sbd_devices: frozenset[str] = frozenset()
    """The fence devices that need an sbd daemon on their targets."""
    options: Mapping[str, str] = {}
    node_ids: Mapping[str, str] = {}
    """The id of each node in the nodes section, by name."""
    remote_node_ids: Mapping[str, str] = {}
    """The same for the remote nodes, of which only those with permanent attributes need an entry."""
    in_maintenance: frozenset[str] = frozenset()
    referenced_attributes: frozenset[str] = frozenset()
    """The node attributes that rules and constraints refer to."""
    priority_fencing_delay_ms: int = 0
    """In a split of two nodes, the one with the lower resource priority waits this long before it fences the other."""
    priorities: Mapping[str, int] = {}
    """The meta attribute `priority` of each primitive that has one."""
    left_running: frozenset[str] = frozenset()
    """The primitives that a node without quorum does not stop, because they are unmanaged or connected to such a one.
    """
    tied: Mapping[str, frozenset[str]] = {}
    """For each primitive, all primitives that groups and constraints connect it to, including itself."""
    blocking: frozenset[tuple[str, str]] = frozenset()
    """The primitive id and name of each operation with on-fail=block. The name "" stands for all operations."""
    stops_that_may_fail: frozenset[str] = frozenset()
    """The primitives whose stop has on-fail=ignore."""
    bundles: tuple[str, ...] = ()
    may_manage_nothing: bool = False
    """maintenance-mode is true, or a rule could make it true."""
    mildest_policy: str = POLICIES[0]
    """Of the values that rules could give to no-quorum-policy, the one that stops the fewest resources."""

    @property
    def quorum_loss_settings(self) -> tuple[object, ...]:
        """The settings that determine what a partitioned node stops and how long that takes, for comparison."""
        words = (self.options.get(name) for name in ("no-quorum-policy", "maintenance-mode"))
        blocks = (set(self.tied.values()), self.blocking, self.stops_that_may_fail)  # each tie is compared once
        return (*words, *blocks, self.in_maintenance, self.left_running, self.stop_chain_ms)

    def blocked_by(self, failures: Iterable[tuple[str, str]]) -> frozenset[str]:
        """Return the primitives that these failures keep from being stopped. A failure is a primitive id and an
        operation.
        """
        settings = Blocking(operations=self.blocking, ignored_stops=self.stops_that_may_fail)
        blocked = (name for name, task in failures if settings.may_block(name, task, self.stonith_enabled))
        return frozenset[str]().union(*{self.tied.get(name, frozenset([name])) for name in blocked})

    def has(self, primitive_id: str) -> bool:
        """Return True if the primitive is configured, or is implied by a bundle, whose id is then its prefix."""
        return primitive_id in self.tied or any(primitive_id.startswith(f"{bundle}-") for bundle in self.bundles)

    @property
    def keeps_removed(self) -> bool:
        """True if a resource that is deleted from the configuration keeps running."""
        return not boolean(option_value(self.options, "stop-removed-resources"))

    @property
    def no_quorum_policy(self) -> str:
        return self.options.get("no-quorum-policy", "stop").lower()

    def restricted_by(self, commitments: Iterable[StopCommitment]) -> Configuration:
        """Return the configuration that a partition without quorum must follow under these stop commitments.

        Fencing counts as disabled, because the other partition does not fence these nodes but waits for them.
        """
        options = {**self.options, "no-quorum-policy": strictest_policy(self.no_quorum_policy, commitments)}
        return replace(self, stonith_enabled=False, options=options)

    @property
    def stops_without_quorum(self) -> bool:
        return self.no_quorum_policy not in ("ignore", "freeze")

    @property
    def freezes(self) -> bool:
        return self.no_quorum_policy == "freeze"

    def why_nothing_stops_on(self, node: str) -> str:
        """Return the setting that keeps the node from stopping any resource when it loses quorum, or ""."""
        if self.freezes:
            return "no-quorum-policy=freeze"
        return "maintenance" if self.is_in_maintenance(node) else ""

    @property
    def maintenance_mode(self) -> bool:
        """True if the whole cluster is in maintenance. No node is fenced then."""
        return bool(boolean(self.options.get("maintenance-mode")))

    @property
    def locks_at_shutdown(self) -> bool:
        """True if shutdown-lock is set. The scheduler then also reads the history of lost nodes that are not fenced."""
        return bool(boolean(self.options.get("shutdown-lock")))

    def is_in_maintenance(self, node: str) -> bool:
        return self.maintenance_mode or node in self.in_maintenance


class _Structure(NamedTuple):
    """The fields of Configuration that are computed from resources and constraints."""

    stop_chain_ms: int
    probe_ms: int
    referenced_attributes: frozenset[str]
    left_running: frozenset[str]
    tied: Mapping[str, frozenset[str]]
    blocking: Blocking
    priorities: Mapping[str, int]
    sbd_devices: frozenset[str]


def _structure_of(configuration: etree._Element) -> _Structure:
    """Return the computed fields. They are cached, because they are slow to compute and most changes are elsewhere."""
    sections = [section for section in configuration if section.tag not in OTHER_SECTIONS]
    cut_off = max(1, len(configuration.findall("nodes/node")) // 2)
    return _structure(b"".join(etree.tostring(section, with_tail=False) for section in sections), cut_off)


@lru_cache(maxsize=1)
def _structure(sections: bytes, cut_off: int) -> _Structure:
    text = b"<configuration>%s</configuration>" % sections
    configuration = parse_own(text)
    blocking = read_blocking(configuration)  # before inlining, to resolve references as the scheduler does
    inline_references(configuration)
    tied = ties(configuration)
    return _Structure(
        longest_stop_chain_ms(configuration, cut_off),
        longest_probe_ms(configuration),
        frozenset(attributes_named(configuration)),
        frozenset[str]().union(*{tied[name] for name in blocking.unmanaged}),
        tied,
        blocking,
        priorities(configuration),
        frozenset(device.id for device in sbd_devices(parse_configuration(text))) if b"sbd" in text else frozenset(),
    )


def read_configuration(configuration: etree._Element) -> Configuration:
    """Read a <configuration> element that cib has validated. An option with an invalid value gets its default."""
    if configuration.xpath("crm_config//@id-ref | nodes//@id-ref"):
        configuration = copy.deepcopy(configuration)
        inline_references(configuration)
    options = cluster_options(configuration)
    policies = {word.lower() for word in possible_values(configuration, "no-quorum-policy")}
    flag, structure = _Options(options), _structure_of(configuration)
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
        node_ids=_node_ids(configuration, "member", "normal"),
        remote_node_ids=_node_ids(configuration, "remote"),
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
        blocking=structure.blocking.operations,
        stops_that_may_fail=structure.blocking.ignored_stops,
        bundles=tuple(bundle.get("id", "") for bundle in configuration.iterfind("resources/bundle")),
        priority_fencing_delay_ms=flag.time_ms("priority-fencing-delay", 0),
        priorities=structure.priorities,
        may_manage_nothing=any(map(boolean, possible_values(configuration, "maintenance-mode"))),
        mildest_policy=next((each for each in reversed(POLICIES) if each in policies), POLICIES[0]),
    )


def _node_ids(configuration: etree._Element, *types: str) -> dict[str, str]:
    return {
        node.get("uname", ""): node.get("id", "")
        for node in configuration.iterfind("nodes/node")
        if node.get("type", "member") in types and node.get("uname") and node.get("id")
    }


class _Options:
    def __init__(self, options: Mapping[str, str]) -> None:
        self.options = options

    def truth(self, name: str, default: bool) -> bool:
        value = boolean(self.options.get(name))
        return default if value is None else value

    def grace_ms(self) -> int | None:
        """Return takeover-grace, or None for auto. An invalid value also means auto, which is the safe choice."""
        value = milliseconds(self.options.get("takeover-grace"))
        return value if value is not None and value >= 0 else None

    def watchdog_wait_ms(self) -> int:
        text = self.options.get("stonith-watchdog-timeout", "")
        return AUTO if text.strip().startswith("-") else milliseconds(text) or 0

    def time_ms(self, name: str, default_ms: int) -> int:
        value = milliseconds(self.options.get(name))
        return default_ms if value is None or value < 0 else value
