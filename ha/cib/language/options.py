# SPDX-License-Identifier: GPL-2.0-or-later
"""The table of cluster options: names, type, default and meaning. `option_sets` reads them from a CIB.

`options.fencing_timeout_ms` is a normalised value, and `ClusterOptions.fencing_timeout_ms` is its row. The metadata for
pcs and crmsh, `ha option`, the checks and docs/reference/options.md all follow from the rows. To give effect to an
option, remove its `has_effect=False` and read its attribute.

Source: Pacemaker Explained, "Cluster Options", and the options' published metadata.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any, Final, Literal

from ha.cib.language.option import Option, OptionValues
from ha.cib.language.option_types import (
    BOOLEAN,
    COUNT,
    DAY_MS,
    DURATION,
    DURATION_OR_AUTO,
    DURATION_OR_NEGATIVE,
    DURATION_UP_TO_A_DAY,
    LIMIT,
    SCORE,
    TEXT,
    UNIX_TIME,
    OptionType,
    choice,
    duration,
)

SCHEDULER: Final = "schedulerd"
CONTROLLER: Final = "controld"
CIB: Final = "based"

_FENCING_ACTION: OptionType[Literal["reboot", "off"]] = choice(("reboot", "off"), poweroff="off")
_FENCING_TIMEOUT = duration(most_ms=DAY_MS, zero_is_default=True)
_QUORUM_POLICY: OptionType[str] = choice(("stop", "freeze", "ignore", "demote", "fence"), suicide="fence")
_HEALTH_STRATEGY: OptionType[str] = choice(("none", "migrate-on-red", "only-green", "progressive", "custom"))
_PLACEMENT: OptionType[str] = choice(("default", "utilization", "minimal", "balanced"))
_REACTION: OptionType[Literal["stop", "panic"]] = choice(("stop", "panic"))


# fmt: off
class ClusterOptions(OptionValues):
    """The values of all cluster options."""

    # The cluster
    cluster_name = Option("cluster-name", SCHEDULER, TEXT, "", "The cluster's name, also available to rules")
    dc_version = Option("dc-version", CONTROLLER, TEXT, "none", "Version of the DC; written by the cluster")
    cluster_infrastructure = Option("cluster-infrastructure", CONTROLLER, TEXT, "heartbeat",
        "The messaging layer; written by the cluster")
    enable_acl = Option("enable-acl", CIB, BOOLEAN, "false", "Enable access control lists (ACLs) for the CIB")
    cluster_ipc_limit = Option("cluster-ipc-limit", CIB, LIMIT, "500",
        "Backlog of a client before it is disconnected", has_effect=False)

    # Quorum, joining and leaving
    no_quorum_policy = Option("no-quorum-policy", SCHEDULER, _QUORUM_POLICY, "stop",
        "What to do with resources when the partition has no quorum; suicide means fence")
    takeover_grace_ms = Option("takeover-grace", CONTROLLER, DURATION_OR_AUTO, "auto",
        "Without fencing: how long to wait for a partitioned node to stop its resources; auto computes it, 0 risks "
        "split brain")
    node_pending_timeout_ms = Option("node-pending-timeout", SCHEDULER, DURATION, "0",
        "How long a node may take to join, 0 for no limit")
    shutdown_escalation_ms = Option("shutdown-escalation", CONTROLLER, duration(zero_is_default=True), "20min",
        "How long a node that shuts down waits for its resources; 0 means the default")
    shutdown_lock = Option("shutdown-lock", SCHEDULER, BOOLEAN, "false",
        "Resources wait for their node's return from a clean shutdown")
    shutdown_lock_limit_ms = Option("shutdown-lock-limit", SCHEDULER, DURATION, "0",
        "How long shutdown-lock holds, 0 for no limit")
    dc_deadtime_ms = Option("dc-deadtime", CONTROLLER, DURATION, "20s",
        "How long to wait for other nodes during start-up", has_effect=False)
    election_timeout_ms = Option("election-timeout", CONTROLLER, DURATION, "2min",
        "Longest election of the DC", has_effect=False)
    join_integration_timeout_ms = Option("join-integration-timeout", CONTROLLER, DURATION, "3min",
        "Longest integration of a node", older="crmd-integration-timeout", has_effect=False)
    join_finalization_timeout_ms = Option("join-finalization-timeout", CONTROLLER, DURATION, "30min",
        "Longest end of a join", older="crmd-finalization-timeout", has_effect=False)

    # Resources
    symmetric_cluster = Option("symmetric-cluster", SCHEDULER, BOOLEAN, "true",
        "Whether resources may run on any node by default")
    maintenance_mode = Option("maintenance-mode", SCHEDULER, BOOLEAN, "false",
        "Do not start, stop or monitor any resource")
    stop_all_resources = Option("stop-all-resources", SCHEDULER, BOOLEAN, "false", "Stop all resources")
    stop_removed_resources = Option("stop-orphan-resources", SCHEDULER, BOOLEAN, "true",
        "Stop resources that were deleted", newer="stop-removed-resources")
    cancel_removed_actions = Option("stop-orphan-actions", SCHEDULER, BOOLEAN, "true",
        "Cancel recurring operations that were deleted", newer="cancel-removed-actions")
    enable_startup_probes = Option("enable-startup-probes", SCHEDULER, BOOLEAN, "true",
        "Probe for active resources before starting any")
    start_failure_is_fatal = Option("start-failure-is-fatal", SCHEDULER, BOOLEAN, "true",
        "One failed start bans the node")
    placement_strategy = Option("placement-strategy", SCHEDULER, _PLACEMENT, "default",
        "How utilization affects placement")
    remove_after_stop = Option("remove-after-stop", SCHEDULER, BOOLEAN, "false",
        "Forget a resource that was stopped", has_effect=False)

    # Node health
    node_health_strategy = Option("node-health-strategy", SCHEDULER, _HEALTH_STRATEGY, "none",
        "What node health attributes do")
    node_health_base = Option("node-health-base", SCHEDULER, SCORE, "0", "Score every node starts with (progressive)")
    node_health_green = Option("node-health-green", SCHEDULER, SCORE, "0", "Score of green")
    node_health_yellow = Option("node-health-yellow", SCHEDULER, SCORE, "0", "Score of yellow")
    node_health_red = Option("node-health-red", SCHEDULER, SCORE, "-INFINITY", "Score of red")

    # Fencing
    fencing_enabled = Option("stonith-enabled", SCHEDULER, BOOLEAN, "true",
        "Fence nodes that are lost or fail to stop a resource", newer="fencing-enabled")
    fencing_action = Option("stonith-action", SCHEDULER, _FENCING_ACTION, "reboot",
        "What fencing does; poweroff means off", newer="fencing-action")
    fencing_timeout_ms = Option("stonith-timeout", SCHEDULER, _FENCING_TIMEOUT, "60s",
        "How long each attempt with a fence device may take; 0 means the default", newer="fencing-timeout")
    fencing_watchdog_timeout_ms = Option("stonith-watchdog-timeout", CONTROLLER, DURATION_OR_NEGATIVE, "0",
        "When a lost node counts as reset by its watchdog; -1 for twice the watchdog's timeout, 0 for never",
        newer="fencing-watchdog-timeout")
    have_watchdog = Option("have-watchdog", SCHEDULER, BOOLEAN, "false", "Nodes fence themselves by a watchdog")
    concurrent_fencing = Option("concurrent-fencing", SCHEDULER, BOOLEAN, "true", "Fence several nodes at once")
    startup_fencing = Option("startup-fencing", SCHEDULER, BOOLEAN, "true",
        "Fence nodes that were not seen since the cluster started; one last seen as a member is always fenced")
    fence_absent_peer = Option("fence-absent-peer", CONTROLLER, BOOLEAN, "false",
        "One of two nodes with a quorum device or tie-breaker fences its absent peer and goes on, although that may "
        "have a newer configuration; it has no effect in other clusters")
    priority_fencing_delay_ms = Option("priority-fencing-delay", SCHEDULER, DURATION, "0",
        "Delay before fencing the node with the highest resource priority")
    fence_remote_without_quorum = Option("fence-remote-without-quorum", SCHEDULER, BOOLEAN, "false",
        "Fence remote nodes even without quorum")
    fencing_drill_interval_ms = Option("fencing-drill-interval", CONTROLLER, DURATION_UP_TO_A_DAY, "1h",
        "How often each node tests its fence devices; 0 never")
    resource_drill_interval_ms = Option("resource-drill-interval", CONTROLLER, DURATION_UP_TO_A_DAY, "1h",
        "How often the nodes are asked whether they could run the resources; 0 never")
    fencing_disarmed_until_s = Option("fencing-disarmed-until", CONTROLLER, UNIX_TIME, "0",
        "Until this Unix time, lost nodes are neither fenced nor recovered; set by ha fencing disarm")
    fencing_mass_limit = Option("fencing-mass-limit", CONTROLLER, COUNT, "0",
        "When more nodes than this are lost within a minute, fencing the further ones waits for fencing-mass-hold; "
        "0 never waits")
    fencing_mass_hold_ms = Option("fencing-mass-hold", CONTROLLER, DURATION_UP_TO_A_DAY, "5min",
        "How long fencing-mass-limit delays fencing")
    fencing_max_attempts = Option("stonith-max-attempts", CONTROLLER, LIMIT, "INFINITY",
        "After this many failed fencings of a node, the next waits for a change or for cluster-recheck-interval",
        newer="fencing-max-attempts")
    fencing_reaction = Option("fence-reaction", CONTROLLER, _REACTION, "stop",
        "What a node does when it learns of its own fencing: stop its resources and leave, or reboot at once",
        newer="fencing-reaction")

    # Transitions
    cluster_recheck_interval_ms = Option("cluster-recheck-interval", CONTROLLER, DURATION, "15min",
        "How often the scheduler runs without an event")
    cluster_delay_ms = Option("cluster-delay", SCHEDULER, DURATION, "60s", "Longest round trip of a message")
    batch_limit = Option("batch-limit", SCHEDULER, LIMIT, "0", "Parallel actions in the cluster, 0 for no limit")
    migration_limit = Option("migration-limit", SCHEDULER, LIMIT, "-1",
        "Parallel live migrations per node, -1 for no limit")
    node_action_limit = Option("node-action-limit", CONTROLLER, LIMIT, "0",
        "Parallel actions on each node, 0 for no limit")
    load_threshold = Option("load-threshold", CONTROLLER, TEXT, "80%",
        "Utilization above which fewer actions are started", has_effect=False)
    transition_delay_ms = Option("transition-delay", CONTROLLER, DURATION, "0s",
        "How long the DC waits after an event for further ones before it schedules", older="crmd-transition-delay")

    # Saved scheduler inputs
    pe_input_series_max = Option("pe-input-series-max", SCHEDULER, LIMIT, "400",
        "Scheduler inputs kept for crm_simulate, 0 for none, -1 for as many as fit")
    pe_error_series_max = Option("pe-error-series-max", SCHEDULER, LIMIT, "-1",
        "Saved inputs that gave errors; pe-input-series-max covers them", has_effect=False)
    pe_warn_series_max = Option("pe-warn-series-max", SCHEDULER, LIMIT, "5000",
        "Saved inputs that gave warnings; pe-input-series-max covers them", has_effect=False)

    def others(self) -> dict[str, str]:
        """Return what is set under names that the table lacks: typos, and the values of agents and other tools."""
        return {name: text for name, text in self._texts.items() if name not in BY_NAME}
# fmt: on


OPTIONS: tuple[Option[Any], ...] = tuple(row for row in vars(ClusterOptions).values() if isinstance(row, Option))
BY_NAME: Mapping[str, Option[Any]] = {name: option for option in OPTIONS for name in option.names}
"""Every option under each of its names."""
DEFAULTS = ClusterOptions()
REFRESH_STAMP = "last-lrm-refresh"
"""Not an option: pcs and crmsh write it among the options to trigger the scheduler."""


def description(option: Option[Any]) -> str:
    """Return the option's meaning for users, which says so if the option has no effect."""
    return option.meaning if option.has_effect else f"{option.meaning} (accepted, but has no effect)"
