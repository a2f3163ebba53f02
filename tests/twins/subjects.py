# SPDX-License-Identifier: GPL-2.0-or-later
"""What the scenarios must cover. The settings come from the product's own tables, so a new one needs a scenario."""

from __future__ import annotations

from ha.cib.language.meta_attribute import Topic
from ha.cib.language.meta_attributes import (
    ALERT_META,
    ALL_META,
    OPERATION_META,
    RESOURCE_META,
    about,
)
from ha.cib.language.options import OPTIONS
from ha.config.validation.parameters import EVERY_FENCE_DEVICE

SETTINGS = frozenset({
    *(option.name for option in OPTIONS), *RESOURCE_META, *OPERATION_META, *ALERT_META, "alert timeout",
    "reconnect_interval", *(name for name in EVERY_FENCE_DEVICE if name.startswith("pcmk_")),
})  # fmt: skip
CTS_TESTS = frozenset({
    "BandwidthTest", "BSC_AddResource", "CibsecretTest", "ComponentFail", "FlipTest", "HAERoleTest", "HAEStandbyTest",
    "MaintenanceMode", "NearQuorumPointTest", "PartialStart", "Reattach", "RemoteBasic", "RemoteLXC", "RemoteMigrate",
    "RemoteRscFailure", "RemoteStonithd", "ResourceRecover", "RestartOnebyOne", "RestartTest", "ResyncCIB",
    "RollingUpgradeTest", "SimulStart", "SimulStop", "SpecialTest1", "SplitBrainTest", "StandbyTest", "StartOnebyOne",
    "StartTest", "StonithdTest", "StopOnebyOne", "StopTest", "ValgrindTest",
})  # fmt: skip
"""The kinds of tests in the CTS lab of Pacemaker 2.1 and 3."""
CHAPTERS = frozenset({
    "Access Control Lists", "Alerts", "Cluster Resources", "Cluster-Wide Configuration", "Collective Resources",
    "Fencing", "Host-Local Configuration", "Multi-Site Clusters and Tickets", "Nodes", "Resource Constraints",
    "Resource Operations", "Reusing Parts of the Configuration", "Rules", "Status",
    "Utilization and Placement Strategy", "Configuration Explained", "Guest Node Walk-through",
    "Remote Node Walk-through",
})  # fmt: skip
"""The chapters of Pacemaker Explained and Pacemaker Remote that describe live behaviour."""
SUBJECTS = SETTINGS | CTS_TESTS | CHAPTERS

_WITHOUT_SCENARIO = {
    "an extension that Pacemaker lacks": (
        *(row.name for row in ALL_META if row.loss is not None), *about(Topic.CHECK, Topic.PREFLIGHT),
        "kill-if-stop-fails", "on-fail-when-enabled", "trial",
        "fence-absent-peer", "fencing-disarmed-until", "fencing-drill-interval",
        "fencing-mass-hold", "fencing-mass-limit", "takeover-grace", "resource-drill-interval",
    ),
    "newer than the Pacemaker 2.1.5 that records the outcomes": ("fence-remote-without-quorum", "node-pending-timeout"),
    "no daemon acts on it": ("cluster-infrastructure", "dc-version", "description", "external-ip"),
    "set by the scheduler for guest nodes, which remote/guest covers": ("container",),
    "an older name, which the scheduler's own cases cover": ("master-max", "master-node-max"),
    "tunes Pacemaker's own protocols or files; ha config check reports that it has no effect here": (
        "cluster-ipc-limit", "dc-deadtime", "election-timeout", "join-finalization-timeout", "join-integration-timeout",
        "load-threshold", "pe-error-series-max", "pe-warn-series-max",
    ),
    "matters only when a daemon stops answering, and apphbd restarts ours first": ("cluster-delay",),
    "Pacemaker needs sbd for it, which runs only in QEMU guests": ("have-watchdog", "stonith-watchdog-timeout"),
    "measures Pacemaker's own processes or packages": ("BandwidthTest", "RollingUpgradeTest", "ValgrindTest"),
    "needs SUSE's OCFS2 stack; clones/instances and nodes/standby have its steps": ("HAERoleTest", "HAEStandbyTest"),
}  # fmt: skip
WITHOUT_SCENARIO = {subject: reason for reason, subjects in _WITHOUT_SCENARIO.items() for subject in subjects}
"""The subjects that have no scenario, each with the reason."""
