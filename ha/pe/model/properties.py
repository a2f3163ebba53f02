# SPDX-License-Identifier: GPL-2.0-or-later
"""The cluster-wide inputs of a scheduler run: the CIB, the time, the options, quorum, tickets and tags."""

from __future__ import annotations

from ha.cib.language.attribute_sets import read_sets
from ha.cib.language.element import Element
from ha.cib.language.options import option_value
from ha.cib.language.rules import RuleInput
from ha.cib.language.values import is_true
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
        "symmetric",
        "tags",
        "templates",
        "tickets",
        "unfencing",
    )  # fmt: skip

    def __init__(self, document: Document, now: int) -> None:
        self.document = document
        self.now = now
        """The time of this run, in Unix seconds."""
        self.options: dict[str, str] = {}
        self.tickets: dict[str, Ticket] = {}
        self.tags: dict[str, list[str]] = {}
        self.templates: dict[str, list[str]] = {}
        self.curtailed: list[str] = []
        """A warning for each resource that gets fewer instances than it requests."""
        self.recheck_by: int | None = None
        """The earliest Unix time at which the decision can change although the CIB does not."""
        self.rsc_defaults: Element | None = None
        self.op_defaults: Element | None = None
        self.have_fencing = self.have_remote_nodes = self.unfencing = False
        self.sanitized = False
        self.quorate = False
        self.commitments: dict[str, StopCommitment] = {}
        """Without quorum, the stop commitments of the reachable nodes, by node id. Empty with quorum."""
        self.no_quorum_policy = "stop"
        self.health_colours: dict[str, int] = {}
        self.cancel_removed_actions = self.stop_removed_resources = self.symmetric = True
        self.concurrent_fencing = self.probe_resources = self.start_failure_fatal = True
        self.fencing_enabled = self.startup_fencing = self.fence_remote_without_quorum = False
        self.in_maintenance = self.stop_all = self.shutdown_lock = False
        self.fence_action = "reboot"
        self.placement_strategy = "default"
        self.priority_fencing_ms = self.node_pending_ms = self.shutdown_lock_ms = 0

    @property
    def is_frozen(self) -> bool:
        return not self.quorate and self.no_quorum_policy == "freeze"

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

    def option(self, name: str) -> str:
        return option_value(self.options, name)

    def flag(self, name: str) -> bool:
        return is_true(self.option(name))

    # Rules and attributes --------------------------------------------------------------------------------------

    def rule_input(self) -> RuleInput:
        return RuleInput(self.now, self.document.resolve)

    def read_attributes(
        self,
        parent: Element | None,
        tag: str,
        values: dict[str, str],
        given: RuleInput | None = None,
        first_id: str | None = None,
    ) -> None:
        """Add to `values` the name-value pairs of the `tag` children of `parent`, where their rules apply.

        If a date rule will change its result later, request a recheck for that time.
        """
        if parent is None:
            return
        if given is None:
            given = self.rule_input()
        given.next_change = None
        read_sets(parent, tag, given, values, first_id)
        if given.next_change is not None:
            self.recheck_at(given.next_change)

    def recheck_at(self, moment: int) -> None:
        """Request another scheduler run at `moment`, in Unix seconds, unless an earlier one is requested already."""
        if self.now < moment < NEVER and (self.recheck_by is None or self.recheck_by > moment):
            self.recheck_by = moment
