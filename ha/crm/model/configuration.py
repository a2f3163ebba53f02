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
from ha.cib.language.option_types import AUTO
from ha.cib.language.options import DEFAULTS, ClusterOptions
from ha.cib.language.parse import parse_own
from ha.cib.language.values import boolean
from ha.cib.model.resource_tree import inline_references, meta_values, outermost, templates
from ha.cib.model.stop_chain import largest_minority, longest_probe_ms, longest_stop_chain_ms
from ha.crm.model.first_starts import varying_definitions
from ha.crm.model.links import Links, may_require_links, read_required_links
from ha.crm.model.priorities import priorities
from ha.crm.model.ties import ties
from ha.pe.model.blocking import Blocking, read_blocking
from ha.pe.model.commitments import POLICIES, StopCommitment, strictest_policy
from ha.pe.model.operation_rules import TRIAL, TRIAL_END
from ha.pe.model.relevant_attributes import attributes_named
from ha.stonith.model.configuration import parse_configuration
from ha.stonith.model.sbd import sbd_devices

OTHER_SECTIONS = ("crm_config", "nodes", "alerts", "acls")
"""The sections that do not affect which resources stop, or in which order."""


class Configuration(Struct, frozen=True):
    """The settings that the crmd reads from <configuration>."""

    stonith_enabled: bool = DEFAULTS.fencing_enabled
    """False also where stop commitments override the option."""
    takeover_grace_ms: int | None = None
    """takeover-grace, or None for auto."""
    stop_chain_ms: int = 0
    """The sum of the timeouts along the longest chain of ordered stops."""
    probe_ms: int = 0
    """The longest timeout of a probe."""
    sbd_devices: frozenset[str] = frozenset()
    """The fence devices that need an sbd daemon on their targets."""
    options: ClusterOptions = DEFAULTS
    node_ids: Mapping[str, str] = {}
    """The id of each node in the nodes section, by name."""
    remote_node_ids: Mapping[str, str] = {}
    """The same for the remote nodes, of which only those with permanent attributes need an entry."""
    in_maintenance: frozenset[str] = frozenset()
    referenced_attributes: frozenset[str] = frozenset()
    """The node attributes that rules and constraints refer to."""
    priorities: Mapping[str, int] = {}
    """The meta attribute `priority` of each primitive that has one."""
    notified: frozenset[str] = frozenset()
    """The cloned primitives that may have notify=true."""
    trials: Mapping[str, int] = {}
    """The primitives that `ha resource try` has locked, each with the Unix time at which its trial is abandoned."""
    links: Links = Links()
    varying_definitions: Mapping[str, str] = {}
    """A digest for each primitive whose parameters can differ between nodes or between operations."""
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
    relaxes_requires: bool = False
    """A resource may have requires=nothing or requires=quorum, and so start while it is active on an unclean node."""
    starts_without_quorum: bool = False
    """A resource may have requires=nothing."""
    is_kept_by_survivor: bool = False
    """Without fencing: this node is the survivor of two, and keeps its resources whatever no-quorum-policy says."""

    @property
    def fences_off(self) -> bool:
        """True if a fenced node is not rebooted."""
        return self.options.fencing_action == "off"

    @property
    def fencing_timeout_ms(self) -> int:
        return self.options.fencing_timeout_ms

    @property
    def watchdog_wait_ms(self) -> int:
        """stonith-watchdog-timeout. AUTO means twice the watchdog's timeout, and 0 disables self-fencing."""
        return self.options.fencing_watchdog_timeout_ms

    @property
    def priority_fencing_delay_ms(self) -> int:
        """In a split of two nodes, the one with the lower resource priority waits this long before it fences."""
        return self.options.priority_fencing_delay_ms

    @property
    def start_failure_is_fatal(self) -> bool:
        return self.options.start_failure_is_fatal

    @property
    def recheck_interval_ms(self) -> int:
        return self.options.cluster_recheck_interval_ms

    @property
    def shutdown_escalation_ms(self) -> int:
        return self.options.shutdown_escalation_ms

    @property
    def batch_limit(self) -> int:
        return max(0, self.options.batch_limit)

    @property
    def quorum_loss_settings(self) -> tuple[object, ...]:
        """The settings that determine what a partitioned node stops and how long that takes, for comparison."""
        words = (self.no_quorum_policy, self.maintenance_mode)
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

    def is_on_trial(self, resource_id: str, now_s: int) -> bool:
        return self.trials.get(resource_id.partition(":")[0], 0) >= now_s

    @property
    def keeps_removed(self) -> bool:
        """True if a resource that is deleted from the configuration keeps running."""
        return not self.options.stop_removed_resources

    @property
    def no_quorum_policy(self) -> str:
        return self.options.no_quorum_policy

    def restricted_by(self, commitments: Iterable[StopCommitment], *, is_kept: bool = False) -> Configuration:
        """Return the configuration that a partition without quorum must follow under these stop commitments.

        Fencing counts as disabled, because the other partition does not fence these nodes but waits for them.
        """
        options = self.options.replaced(
            ClusterOptions.no_quorum_policy, strictest_policy(self.no_quorum_policy, commitments)
        )
        return replace(self, stonith_enabled=False, options=options, is_kept_by_survivor=is_kept)

    @property
    def stops_without_quorum(self) -> bool:
        return self.no_quorum_policy != "ignore" and not self.freezes

    @property
    def freezes(self) -> bool:
        return self.no_quorum_policy == "freeze" or (self.is_kept_by_survivor and self.no_quorum_policy != "ignore")

    def why_nothing_stops_on(self, node: str) -> str:
        """Return the setting that keeps the node from stopping any resource when it loses quorum, or ""."""
        if self.no_quorum_policy == "freeze":
            return "no-quorum-policy=freeze"
        return "maintenance" if self.is_in_maintenance(node) else ""

    @property
    def maintenance_mode(self) -> bool:
        """True if the whole cluster is in maintenance. No node is fenced then."""
        return self.options.maintenance_mode

    @property
    def locks_at_shutdown(self) -> bool:
        """True if shutdown-lock is set. The scheduler then also reads the history of lost nodes that are not fenced."""
        return self.options.shutdown_lock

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
    requires: frozenset[str]
    notified: frozenset[str]
    trials: Mapping[str, int]
    links: Links
    varying_definitions: Mapping[str, str]


def _structure_of(configuration: etree._Element) -> _Structure:
    """Return the computed fields. They are cached, because they are slow to compute and most changes are elsewhere."""
    sections = [section for section in configuration if section.tag not in OTHER_SECTIONS]
    text = b"".join(etree.tostring(section, with_tail=False) for section in sections)
    return _structure(text, largest_minority(configuration))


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
        _requires(configuration) if b"requires" in text else frozenset(),
        _notified(configuration) if b"notify" in text else frozenset(),
        _trials(configuration) if TRIAL.encode() in text else {},
        read_required_links(configuration) if may_require_links(text) else Links(),
        varying_definitions(configuration),
    )


def _trials(configuration: etree._Element) -> dict[str, int]:
    return {
        primitive.get("id", ""): int(lock["until_s"])
        for primitive in configuration.iter("primitive")
        for pair in primitive.iterfind(f"meta_attributes/nvpair[@name='{TRIAL}']")
        if (lock := TRIAL_END.search(pair.get("value", "")))
    }


def _notified(configuration: etree._Element) -> frozenset[str]:
    known, defaults = templates(configuration), configuration.find("rsc_defaults")
    return frozenset(
        primitive.get("id", "")
        for top in outermost(configuration)
        if top.tag not in ("primitive", "group")
        for primitive in top.iter("primitive")
        if any(boolean(value) for values in meta_values(primitive, "notify", known, defaults) for value in values)
    )


def _requires(configuration: etree._Element) -> frozenset[str]:
    return frozenset(pair.get("value", "").lower() for pair in configuration.iterfind(".//nvpair[@name='requires']"))


def read_configuration(configuration: etree._Element, now_s: int | None = None) -> Configuration:
    """Read a <configuration> element that cib has validated. Without `now_s`, no option set with a rule counts."""
    if configuration.xpath("crm_config//@id-ref | nodes//@id-ref"):
        configuration = copy.deepcopy(configuration)
        inline_references(configuration)
    options = cluster_options(configuration, now_s)
    policies = possible_values(configuration, ClusterOptions.no_quorum_policy)
    structure = _structure_of(configuration)
    return Configuration(
        stonith_enabled=options.fencing_enabled,
        takeover_grace_ms=None if options.takeover_grace_ms == AUTO else options.takeover_grace_ms,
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
        notified=structure.notified,
        trials=structure.trials,
        links=structure.links,
        varying_definitions=structure.varying_definitions,
        left_running=structure.left_running,
        tied=structure.tied,
        blocking=structure.blocking.operations,
        stops_that_may_fail=structure.blocking.ignored_stops,
        bundles=tuple(bundle.get("id", "") for bundle in configuration.iterfind("resources/bundle")),
        priorities=structure.priorities,
        may_manage_nothing=any(possible_values(configuration, ClusterOptions.maintenance_mode)),
        mildest_policy=next((each for each in reversed(POLICIES) if each in policies), POLICIES[0]),
        relaxes_requires=bool(structure.requires - {"fencing", "unfencing"}),
        starts_without_quorum="nothing" in structure.requires,
    )


def _node_ids(configuration: etree._Element, *types: str) -> dict[str, str]:
    return {
        node.get("uname", ""): node.get("id", "")
        for node in configuration.iterfind("nodes/node")
        if node.get("type", "member") in types and node.get("uname") and node.get("id")
    }
