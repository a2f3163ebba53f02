# SPDX-License-Identifier: GPL-2.0-or-later
"""The cluster-wide inputs of a scheduler run: the CIB, the time, the options, quorum, tickets and tags."""

from __future__ import annotations

from ha.cib.language.attribute_sets import read_sets
from ha.cib.language.element import Element
from ha.cib.language.option_sets import read_options
from ha.cib.language.options import DEFAULTS, ClusterOptions
from ha.cib.language.rules import RuleInput
from ha.cib.language.survivor import Survivor
from ha.pe.model.commitments import StopCommitment
from ha.pe.model.document import Document
from ha.pe.model.ticket import Ticket

NEVER = 253_402_300_800
"""The start of the year 10000, in Unix seconds. A recheck at or after this time is not scheduled."""


class ClusterProperties:
    """The base of `Cluster`: the state that refers to no node, resource or action."""

    __slots__ = (
        "cancel_removed_actions",
        "commitments",
        "concurrent_fencing",
        "curtailed",
        "document",
        "fence_action",
        "fence_remote_without_quorum",
        "fencing_enabled",
        "have_fencing",
        "have_remote_nodes",
        "health_colours",
        "in_maintenance",
        "no_quorum_policy",
        "node_pending_ms",
        "now",
        "op_defaults",
        "options",
        "placement_strategy",
        "priority_fencing_ms",
        "probe_resources",
        "quorate",
        "recheck_by",
        "rsc_defaults",
        "sanitized",
        "shutdown_lock",
        "shutdown_lock_ms",
        "start_failure_fatal",
        "startup_fencing",
        "stop_all",
        "stop_removed_resources",
        "survivor",
        "symmetric",
        "tags",
        "template_definitions", "templates",
        "tickets",
        "unfencing",
        "unpromotable",
    )  # fmt: skip

    def __init__(self, document: Document, now: int) -> None:
        self.document = document
        self.now = now
        """The time of this run, in Unix seconds."""
        self.tickets: dict[str, Ticket] = {}
        self.tags: dict[str, dict[str, None]] = {}
        self.templates: dict[str, dict[str, None]] = {}
        """The ids of the resources that use each template, in order."""
        self.template_definitions: dict[str | None, Element] = {}
        self.curtailed: list[str] = []
        """A warning for each resource that gets fewer instances than it requests."""
        self.unpromotable: dict[str, str] = {}
        """The agent class of each primitive that is ignored because it is in a promotable clone and is not OCF."""
        self.recheck_by: int | None = None
        """The earliest Unix time at which the decision can change although the CIB does not."""
        self.rsc_defaults: Element | None = None
        self.op_defaults: Element | None = None
        self.have_fencing = self.have_remote_nodes = self.unfencing = False
        self.sanitized = False
        self.quorate = False
        self.survivor: Survivor | None = None
        """The record of one of two nodes that has lost its peer. Pacemaker's tools then report quorum."""
        self.commitments: dict[str, StopCommitment] = {}
        """Without quorum, the stop commitments of the reachable nodes, by node id. Empty with quorum."""
        self.health_colours: dict[str, int] = {}
        self.fencing_enabled = self.startup_fencing = self.in_maintenance = False
        self.no_quorum_policy = DEFAULTS.no_quorum_policy
        """The policy that applies. Like the three fields above, it depends on stop commitments as well as options."""
        self._set_options(DEFAULTS)

    @property
    def is_frozen(self) -> bool:
        return not self.quorate and self.no_quorum_policy == "freeze"

    @property
    def keeps_resources(self) -> bool:
        """True for the survivor of two nodes, unless no-quorum-policy=ignore lets it do more."""
        return self.survivor is not None and self.is_frozen

    @property
    def stops_everything(self) -> bool:
        """True if this partition must stop all resources, because the others will start them after takeover-grace."""
        return not (self.quorate or self.fencing_enabled or self.no_quorum_policy in ("ignore", "freeze"))

    def instances_within(self, limit: int, resource_id: str, wanted: int) -> int:
        """Return `wanted`, capped at `limit`. Record a warning if the resource gets fewer instances than it wants."""
        if wanted > limit:
            self.curtailed.append(f"{resource_id} requests {wanted} instances; using the limit of {limit}")
        return min(wanted, limit)

    # Options ---------------------------------------------------------------------------------------------------

    def read_options(self) -> None:
        """Read the cluster options. If a date rule will change them later, request a recheck for that time."""
        given = self.rule_input()
        self._set_options(read_options(self.document.section("crm_config"), given))
        if given.next_change is not None:
            self.recheck_at(given.next_change)

    def _set_options(self, options: ClusterOptions) -> None:
        self.options = options
        self.cancel_removed_actions = options.cancel_removed_actions
        self.concurrent_fencing = options.concurrent_fencing
        self.fence_action = options.fencing_action
        self.fence_remote_without_quorum = options.fence_remote_without_quorum
        self.node_pending_ms = options.node_pending_timeout_ms
        self.placement_strategy = options.placement_strategy
        self.priority_fencing_ms = options.priority_fencing_delay_ms
        self.probe_resources = options.enable_startup_probes
        self.shutdown_lock = options.shutdown_lock
        self.shutdown_lock_ms = options.shutdown_lock_limit_ms if options.shutdown_lock else 0
        self.start_failure_fatal = options.start_failure_is_fatal
        self.stop_all = options.stop_all_resources
        self.stop_removed_resources = options.stop_removed_resources
        self.symmetric = options.symmetric_cluster

    # Rules and attributes --------------------------------------------------------------------------------------

    def rule_input(self) -> RuleInput:
        return RuleInput(self.now, self.document.resolve)

    def read_attributes(
        self,
        parent: Element | None,
        tag: str,
        values: dict[str, str],
        given: RuleInput | None = None,
    ) -> None:
        """Add to `values` the name-value pairs of the `tag` children of `parent`, where their rules apply.

        If a date rule will change its result later, request a recheck for that time.
        """
        if parent is None or not len(parent):
            return
        if given is None:
            given = self.rule_input()
        given.next_change = None
        read_sets(parent, tag, given, values)
        if given.next_change is not None:
            self.recheck_at(given.next_change)

    def recheck_at(self, moment: int) -> None:
        """Request another scheduler run at `moment`, in Unix seconds, unless an earlier one is requested already."""
        if self.now < moment < NEVER and (self.recheck_by is None or self.recheck_by > moment):
            self.recheck_by = moment
