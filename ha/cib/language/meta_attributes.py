# SPDX-License-Identifier: GPL-2.0-or-later
"""The table of meta attributes: those of resources, of operations and of alerts.

Validation, the YAML form, the conversion for Pacemaker, the console's forms and `crm_resource --list-options` read it,
and so does the scheduler for what it sends to lrmd. To add an attribute, add a row and write the code that acts on it.
`python -m tests.unit.form.attributes_page` then adds it to the manual.
"""

from __future__ import annotations

from collections.abc import Mapping

from ha.cib.language import tolerance
from ha.cib.language import value_types as types
from ha.cib.language.meta_attribute import Loss, MetaAttribute, MetaType, Topic

Table = Mapping[str, MetaAttribute]

_TEXT = MetaType("string")
_BOOLEAN = MetaType("boolean", types.BOOLEAN)
_BOOLEAN_OR_DEFAULT = MetaType("boolean", types.or_default(types.BOOLEAN))
_SCORE = MetaType("score", types.SCORE)
_SCORE_OR_DEFAULT = MetaType("score", types.or_default(types.SCORE))
_COUNT = MetaType("integer", types.COUNT)
_PORT = MetaType("port", types.COUNT)
_DURATION = MetaType("duration", types.DURATION)
_TIMEOUT = MetaType("timeout", types.DURATION)
_DATE = MetaType("string", types.DATE)
_LINK = MetaType("string", types.LINK)
_TOLERANCE = MetaType("integer", types.ValueType(tolerance.EXPECTED, tolerance.is_valid))
_ROLE = MetaType("select", words=("Started", "Stopped", "Promoted", "Unpromoted"), older_words=("Master", "Slave"))
_REQUIREMENT = MetaType("select", words=("nothing", "quorum", "fencing", "unfencing"))
_RECOVERY = MetaType("select", words=("block", "stop_only", "stop_start", "stop_unexpected"))
# The values of a check or a preflight depend on each other, so `checks` and `preflight` validate them together.
_CHECK_DURATION = MetaType("duration")
_CHECK_COUNT = MetaType("integer")

_NO_LIMIT = Loss(
    "Pacemaker does not limit what a resource uses",
    "run the service as a systemd unit with that limit",
    shows_value=True,
)
_NO_CHECK = Loss(
    "Pacemaker ignores the check, so a start does not wait for it and a hung service counts as healthy",
    "use an agent that tests the service",
)
_NO_DRILL = Loss("Pacemaker ignores it, because it does not drill the standby", is_harmless=True)
_NO_LINK = Loss(
    "Pacemaker ignores it, so the resource stays on a node whose cable is pulled",
    "use a clone of ocf:heartbeat:ethmonitor with a location rule",
)
_NO_DETECTION = Loss("Pacemaker ignores it, and waits until corosync reports a loss", is_harmless=True)
_NO_TOLERANCE = Loss(
    "Pacemaker ignores it, so a monitor's first timeout is a failure",
    "raise the monitor's timeout",
    is_harmless=True,
    shows_value=True,
)


def _table(*rows: MetaAttribute) -> Table:
    table = {row.name: row for row in rows}
    assert len(table) == len(rows), "a meta attribute has two rows"
    return table


RESOURCE_META = _table(
    MetaAttribute("target-role", Topic.PLACEMENT, _ROLE, "Started", "The role that the resource should have"),
    MetaAttribute(
        "is-managed", Topic.PLACEMENT, _BOOLEAN_OR_DEFAULT, "true",
        "Let the cluster start and stop the resource",
    ),
    MetaAttribute(
        "maintenance", Topic.PLACEMENT, _BOOLEAN_OR_DEFAULT, "false",
        "Do not start, stop or monitor the resource",
    ),
    MetaAttribute(
        "priority", Topic.PLACEMENT, _SCORE, "0",
        "Rank among resources: the highest ones run if there is no room for all",
    ),
    MetaAttribute(
        "resource-stickiness", Topic.PLACEMENT, _SCORE_OR_DEFAULT, "",
        "Preference for the current node: by default 1 in a clone, else 0",
        is_usual=True,
    ),
    MetaAttribute(
        "critical", Topic.PLACEMENT, _BOOLEAN, "true",
        "Let the resource make those move that it is colocated with",
    ),
    MetaAttribute(
        "requires", Topic.PLACEMENT, _REQUIREMENT, "",
        "What must be given before a start: by default quorum for a fence device or without fencing, else unfencing "
        "if a device provides it, else fencing",
    ),
    MetaAttribute(
        "requires-link", Topic.PLACEMENT, _LINK, "",
        "Avoid a node on which this network interface has no carrier: a name, false, or auto for the interface that"
        " leads to the parameter ip. An address has auto by default",
        is_yaml_key=True, loss=_NO_LINK,
    ),
    MetaAttribute(
        "migration-threshold", Topic.FAILURES, _SCORE, "INFINITY",
        "Failures on a node after which the resource leaves it",
        is_usual=True,
    ),
    MetaAttribute(
        "failure-timeout", Topic.FAILURES, _DURATION, "0",
        "Time after the last failure at which all expire, 0 for never",
    ),
    MetaAttribute("multiple-active", Topic.FAILURES, _RECOVERY, "stop_start", "What to do if it runs on several nodes"),
    MetaAttribute(
        "allow-migrate", Topic.PLACEMENT, _BOOLEAN, "",
        "Move by live migration: by default only remote connections do",
    ),
    MetaAttribute(
        "detect-power-off", Topic.FENCE_DEVICE, _BOOLEAN, "false",
        "Ask this fence device whether a silent node is off",
        loss=_NO_DETECTION,
    ),
    MetaAttribute(
        "provides", Topic.FENCE_DEVICE, _TEXT, "",
        "With unfencing, the device must give a node access before resources start there",
        is_offered=False,
    ),
    MetaAttribute(
        "allow-unhealthy-nodes", Topic.PLACEMENT, _BOOLEAN, "false",
        "Ignore node health when placing the resource",
    ),
    MetaAttribute("description", Topic.PLACEMENT, _TEXT, "", "A comment for people", is_offered=False),
    MetaAttribute("container", Topic.CONTAINER, _TEXT, "", "The resource inside which this one runs", is_offered=False),
    MetaAttribute(
        "container-attribute-target", Topic.CONTAINER, _TEXT, "",
        "Whose node attributes count in a bundle: with the value host, those of the node that runs the container",
    ),
    MetaAttribute(
        "remote-node", Topic.GUEST, _TEXT, "",
        "Makes the resource, such as a virtual machine, a guest node of this name",
        is_sent_to_lrmd=True,
    ),
    MetaAttribute("remote-addr", Topic.GUEST, _TEXT, "", "The guest node's address: by default its name"),
    MetaAttribute("remote-port", Topic.GUEST, _PORT, "3121", "The port of pacemaker-remoted in the guest node"),
    MetaAttribute(
        "remote-connect-timeout", Topic.GUEST, _TIMEOUT, "60s",
        "How long connecting to the guest node may take",
    ),
    MetaAttribute(
        "remote-allow-migrate", Topic.GUEST, _BOOLEAN, "true",
        "Let the connection to the guest node move without a stop",
    ),
    MetaAttribute(
        "memory-max", Topic.LIMIT, _TEXT, "",
        "The memory that the resource's processes may use together, such as 512M or 2G",
        is_sent_to_lrmd=True, loss=_NO_LIMIT,
    ),
    MetaAttribute(
        "cpu-quota", Topic.LIMIT, _TEXT, "",
        "The resource's share of processor time: 150% is one and a half processors",
        is_sent_to_lrmd=True, loss=_NO_LIMIT,
    ),
    MetaAttribute(
        "tasks-max", Topic.LIMIT, _TEXT, "",
        "The largest number of the resource's processes and threads",
        is_sent_to_lrmd=True, loss=_NO_LIMIT,
    ),
    MetaAttribute(
        "check-http", Topic.CHECK, _TEXT, "",
        "A URL that must answer, such as http://127.0.0.1:8080/ready",
        is_usual=True, loss=_NO_CHECK,
    ),
    MetaAttribute(
        "check-tcp", Topic.CHECK, _TEXT, "",
        "HOST:PORT that must accept a connection",
        is_usual=True, loss=_NO_CHECK,
    ),
    MetaAttribute(
        "check-command", Topic.CHECK, _TEXT, "",
        "The name of a program in /etc/ha.d/check.d that must succeed",
        is_usual=True, loss=_NO_CHECK,
    ),
    MetaAttribute(
        "check-host", Topic.CHECK, _TEXT, "",
        "The name for the Host header and for TLS: by default that of the URL",
    ),
    MetaAttribute(
        "check-status", Topic.CHECK, _TEXT, "",
        "The HTTP statuses that pass, such as 200,401: by default 200 to 399",
    ),
    MetaAttribute("check-timeout", Topic.CHECK, _CHECK_DURATION, "5s", "How long one attempt may take"),
    MetaAttribute(
        "check-failures", Topic.CHECK, _CHECK_COUNT, "3",
        "Failures in a row that fail the monitor",
    ),
    MetaAttribute(
        "preflight-command", Topic.PREFLIGHT, _TEXT, "",
        "The name of a program in /etc/ha.d/check.d that must succeed",
        loss=_NO_DRILL,
    ),
    MetaAttribute(
        "preflight-same", Topic.PREFLIGHT, _TEXT, "",
        "Files or folders that must be equal on all nodes, separated by spaces",
        loss=_NO_DRILL,
    ),
    MetaAttribute(
        "preflight-timeout", Topic.PREFLIGHT, _CHECK_DURATION, "20s",
        "The program's time limit",
    ),
    MetaAttribute("ordered", Topic.GROUP, _BOOLEAN, "", "Start the members or instances one after the other"),
    MetaAttribute("collocated", Topic.GROUP, _BOOLEAN, "true", "Run all members on one node"),
    MetaAttribute("clone-max", Topic.CLONE, _COUNT, "", "Instances in the cluster: by default one for each node"),
    MetaAttribute("clone-node-max", Topic.CLONE, _COUNT, "1", "Instances on one node", is_offered=False),
    MetaAttribute(
        "clone-min", Topic.CLONE, _COUNT, "0",
        "Instances that must be able to run before a resource that is ordered after the clone starts",
        is_offered=False,
    ),
    MetaAttribute(
        "globally-unique", Topic.CLONE, _BOOLEAN, "",
        "The instances differ from each other",
        is_offered=False,
    ),
    MetaAttribute("promotable", Topic.CLONE, _BOOLEAN, "false", "Instances can be promoted", is_offered=False),
    MetaAttribute("promoted-max", Topic.CLONE, _COUNT, "1", "Promoted instances, if the clone is promotable"),
    MetaAttribute("promoted-node-max", Topic.CLONE, _COUNT, "1", "Promoted instances on one node", is_offered=False),
    MetaAttribute("master-max", Topic.CLONE, _COUNT, "1", "The old name of promoted-max", is_offered=False),
    MetaAttribute("master-node-max", Topic.CLONE, _COUNT, "1", "The old name of promoted-node-max", is_offered=False),
    MetaAttribute(
        "notify", Topic.CLONE, _BOOLEAN, "false",
        "Call the agent before and after each change of another instance",
    ),
    MetaAttribute(
        "interleave", Topic.CLONE, _BOOLEAN, "false",
        "In an order of clones, wait only for the instance on the same node",
    ),
    MetaAttribute("external-ip", Topic.INTERNAL, _TEXT, "", "The address of a bundle's replica"),
    MetaAttribute("trial", Topic.INTERNAL, _TEXT, "", "Marks a resource that is on trial"),
    MetaAttribute(
        "restart-type", Topic.INTERNAL, _TEXT, "",
        "Has no effect",
        no_effect="order constraints alone decide what restarts with a resource",
    ),
)  # fmt: skip


def about(*topics: Topic) -> Table:
    """Return the meta attributes of resources that have one of these topics."""
    return {name: row for name, row in RESOURCE_META.items() if row.topic in topics}


LIMITS = about(Topic.LIMIT)
"""`ha.lrm.model.limits` reads and validates their values."""

OPERATION_META = _table(
    MetaAttribute("interval", Topic.OPERATION, _DURATION, "", "How often the operation is repeated"),
    MetaAttribute("timeout", Topic.OPERATION, _DURATION, "20s", "How long the agent may take"),
    MetaAttribute("on-fail", Topic.OPERATION, _TEXT, "", "The reaction to a failure"),
    MetaAttribute("role", Topic.OPERATION, _TEXT, "", "The role in which a monitor runs"),
    MetaAttribute("enabled", Topic.OPERATION, _BOOLEAN, "true", "Let a recurring operation run"),
    MetaAttribute("start-delay", Topic.OPERATION, _DURATION, "0", "How long to wait before the first run"),
    MetaAttribute("interval-origin", Topic.OPERATION, _DATE, "", "The time from which the intervals count"),
    MetaAttribute("record-pending", Topic.OPERATION, _BOOLEAN, "true", "Show a slow operation in the status"),
    MetaAttribute("description", Topic.OPERATION, _TEXT, "", "A comment for people"),
    MetaAttribute(
        "requires", Topic.OPERATION, _TEXT, "",
        "Has no effect",
        no_effect="set it as a meta attribute of the resource",
    ),
    MetaAttribute(
        tolerance.NAME, Topic.OPERATION_META, _TOLERANCE, "0",
        "Timeouts in a row of a recurring monitor that are only warnings",
        is_yaml_key=True, loss=_NO_TOLERANCE,
    ),
    MetaAttribute(
        "kill-if-stop-fails", Topic.OPERATION_META, _BOOLEAN, "false",
        "If the stop fails, kill the resource's processes and try again",
    ),
    MetaAttribute("OCF_CHECK_LEVEL", Topic.OPERATION_META, _TEXT, "", "Asks the agent for a more thorough monitor"),
    MetaAttribute(
        "on-fail-when-enabled", Topic.OPERATION_META, _TEXT, "",
        "The former on-fail of a resource that is created stopped or on trial",
    ),
    MetaAttribute(
        "allow-migrate", Topic.OPERATION_META, _BOOLEAN, "",
        "Has no effect",
        no_effect="set it as a meta attribute of the resource",
    ),
    *LIMITS.values(),
)  # fmt: skip

ALERT_META = _table(
    MetaAttribute("enabled", Topic.ALERT, _BOOLEAN, "true", "Send the alert"),
    MetaAttribute("timeout", Topic.ALERT, _DURATION, "30s", "How long the alert's agent may run"),
    MetaAttribute("timestamp-format", Topic.ALERT, _TEXT, "%H:%M:%S.%06N", "The format of the time for the agent"),
    MetaAttribute("description", Topic.ALERT, _TEXT, "", "A comment for people"),
)

ALL_META = (*RESOURCE_META.values(), *OPERATION_META.values(), *ALERT_META.values())
PRIMITIVE_META = about(Topic.PLACEMENT, Topic.FAILURES, Topic.LIMIT, Topic.FENCE_DEVICE, Topic.GUEST, Topic.CONTAINER)
"""What a user sets on a primitive, apart from its check and its preflight."""
SENT_TO_LRMD = tuple(name for name, row in RESOURCE_META.items() if row.is_sent_to_lrmd)
