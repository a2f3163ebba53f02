# SPDX-License-Identifier: GPL-2.0-or-later
"""The cluster options that the scheduler reads: name, older name, default, unit, what is allowed, meaning.

Source: Pacemaker Explained, "Cluster Options", and the options' published metadata.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping

from msgspec import Struct

from ha.cib.language.scores import parse
from ha.cib.language.values import boolean, milliseconds


class Option(Struct, frozen=True):
    """The metadata of one cluster option. `default` is text as in the CIB. A value that `allows` rejects counts as
    unset.
    """

    name: str
    default: str
    unit: str
    allows: Callable[[str], bool]
    meaning: str
    older_name: str | None = None


def _flag(text: str) -> bool:
    return boolean(text) is not None


def _time(text: str) -> bool:
    return milliseconds(text) is not None


def _number(text: str) -> bool:
    return parse(text) is not None


class OneOf:
    """A check that accepts only these words, ignoring case. The option's metadata lists them."""

    def __init__(self, *words: str) -> None:
        self.words = words

    def __call__(self, text: str) -> bool:
        return text.lower() in self.words


def _any(_text: str) -> bool:
    return True


_TABLE = (
    Option("cluster-name", "", "text", _any, "the cluster's name, also available to rules"),
    Option("no-quorum-policy", "stop", "word", OneOf("stop", "freeze", "ignore", "demote", "fence", "suicide"),
           "what to do with resources when the partition has no quorum"),
    Option("symmetric-cluster", "true", "boolean", _flag, "whether resources may run on any node by default"),
    Option("stop-all-resources", "false", "boolean", _flag, "stop all resources"),
    Option("stop-removed-resources", "true", "boolean", _flag, "stop resources that were deleted",
           "stop-orphan-resources"),
    Option("cancel-removed-actions", "true", "boolean", _flag, "cancel recurring operations that were deleted",
           "stop-orphan-actions"),
    Option("maintenance-mode", "false", "boolean", _flag, "do not start, stop or monitor any resource"),
    Option("enable-startup-probes", "true", "boolean", _flag, "probe for active resources before starting any"),
    Option("start-failure-is-fatal", "true", "boolean", _flag, "one failed start bans the node"),
    Option("fencing-enabled", "true", "boolean", _flag,
           "fence nodes that are lost or fail to stop a resource", "stonith-enabled"),
    Option("fencing-action", "reboot", "word", OneOf("reboot", "off"), "what fencing does",
           "stonith-action"),
    Option("fencing-timeout", "60s", "duration", _time, "how long fencing may take", "stonith-timeout"),
    Option("have-watchdog", "false", "boolean", _flag, "nodes fence themselves by a watchdog"),
    Option("concurrent-fencing", "true", "boolean", _flag, "fence several nodes at once"),
    Option("startup-fencing", "true", "boolean", _flag, "fence nodes that were not seen since the cluster started"),
    Option("priority-fencing-delay", "0", "duration", _time,
           "delay before fencing the node with the highest resource priority"),
    Option("node-pending-timeout", "0", "duration", _time, "how long a node may take to join, 0 for no limit"),
    Option("fence-remote-without-quorum", "false", "boolean", _flag, "fence remote nodes even without quorum"),
    Option("cluster-delay", "60s", "duration", _time, "longest round trip of a message"),
    Option("batch-limit", "0", "count", _number, "parallel actions in the cluster, 0 for no limit"),
    Option("migration-limit", "-1", "count", _number,
           "parallel live migrations per node, -1 for no limit"),
    Option("node-health-strategy", "none", "word",
           OneOf("none", "migrate-on-red", "only-green", "progressive", "custom"), "what node health attributes do"),
    Option("node-health-base", "0", "score", _number, "score every node starts with (progressive)"),
    Option("node-health-green", "0", "score", _number, "score of green"),
    Option("node-health-yellow", "0", "score", _number, "score of yellow"),
    Option("node-health-red", "-INFINITY", "score", _number, "score of red"),
    Option("placement-strategy", "default", "word", OneOf("default", "utilization", "minimal", "balanced"),
           "how utilization affects placement"),
    Option("shutdown-lock", "false", "boolean", _flag, "resources wait for their node's return from a clean shutdown"),
    Option("shutdown-lock-limit", "0", "duration", _time, "how long shutdown-lock holds, 0 for no limit"),
    Option("enforce-ticket-expiry", "false", "boolean", _flag,
           "a ticket counts as lost from the time in its expires attribute, even if booth has not revoked it"),
    Option("pe-input-series-max", "400", "count", _number,
           "scheduler inputs kept for crm_simulate, 0 for none, -1 for as many as fit"),
)  # fmt: skip

OPTIONS: Mapping[str, Option] = {option.name: option for option in _TABLE}

NOT_DECIDED_BY = frozenset((
    "batch-limit", "cluster-delay", "fencing-timeout", "migration-limit", "pe-input-series-max",
    "start-failure-is-fatal",
))  # fmt: skip
"""Options that affect how a transition is executed or saved, not the scheduler's decision."""


def option_value(values: Mapping[str, str], name: str) -> str:
    """Return an option's value, set under its current or its older name.

    Return the default if it is unset or invalid.
    """
    option = OPTIONS[name]
    for key in (option.name, option.older_name):
        text = None if key is None else values.get(key)
        if text is not None:
            return text if option.allows(text) else option.default
    return option.default
