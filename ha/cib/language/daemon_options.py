# SPDX-License-Identifier: GPL-2.0-or-later
"""The cluster options that the scheduler does not read (for its own, see `options`), and fence device parameters.

Options of Pacemaker that have no effect here are listed too: clients refuse to set an option that they do not know.
"""

from __future__ import annotations

from msgspec import Struct

NO_EFFECT = "accepted, but has no effect"


class Parameter(Struct, frozen=True):
    """The metadata of one option. `type` is its OCF type, and `words` are the allowed values if that is "select"."""

    name: str
    type: str
    default: str
    meaning: str
    words: tuple[str, ...] = ()


CONTROLLER = (
    Parameter("dc-version", "string", "none", "Version of the DC; written by the cluster"),
    Parameter("cluster-infrastructure", "string", "heartbeat", "The messaging layer; written by the cluster"),
    Parameter("cluster-recheck-interval", "time", "15min", "How often the scheduler runs without an event"),
    Parameter("shutdown-escalation", "time", "20min", "How long a node that shuts down waits for its resources"),
    Parameter("takeover-grace", "string", "auto", "Without fencing: how long to wait for a partitioned node to stop "
              "its resources; auto computes it, 0 risks split brain"),
    Parameter("fencing-drill-interval", "time", "1h", "How often each node tests its fence devices; 0 never"),
    Parameter("fencing-disarmed-until", "integer", "0", "Until this Unix time, lost nodes are neither fenced nor "
              "recovered; set by ha fencing disarm"),
    Parameter("fencing-mass-limit", "integer", "0", "When more nodes than this are lost within a minute, fencing the "
              "further ones waits for fencing-mass-hold; 0 never waits"),
    Parameter("fencing-mass-hold", "time", "5min", "How long fencing-mass-limit delays fencing"),
    Parameter("dc-deadtime", "time", "20s", f"How long to wait for other nodes during start-up ({NO_EFFECT})"),
    Parameter("load-threshold", "string", "80%", f"Utilization above which fewer actions are started ({NO_EFFECT})"),
    Parameter("node-action-limit", "integer", "0", f"Actions at once on a node ({NO_EFFECT})"),
    Parameter("fence-reaction", "select", "stop", "A node that learns of its own fencing stops its resources "
              "and leaves, with either value", ("stop", "panic")),
    Parameter("election-timeout", "time", "2min", f"Longest election of the DC ({NO_EFFECT})"),
    Parameter("join-integration-timeout", "time", "3min", f"Longest integration of a node ({NO_EFFECT})"),
    Parameter("join-finalization-timeout", "time", "30min", f"Longest end of a join ({NO_EFFECT})"),
    Parameter("transition-delay", "time", "0s", f"Pause before a transition ({NO_EFFECT})"),
    Parameter("crmd-transition-delay", "time", "0s", f"Older name of transition-delay ({NO_EFFECT})"),
    Parameter("stonith-watchdog-timeout", "time", "0", "When a lost node counts as reset by its watchdog; "
              "-1 for twice the watchdog's timeout, 0 for never"),
    Parameter("stonith-max-attempts", "integer", "10", f"Failed fencings before giving up ({NO_EFFECT})"),
)  # fmt: skip

SCHEDULER = (
    Parameter("pe-error-series-max", "integer", "-1", f"Saved inputs that gave errors ({NO_EFFECT}: all inputs are in "
              "one series, see pe-input-series-max)"),
    Parameter("pe-warn-series-max", "integer", "5000", f"Saved inputs that gave warnings ({NO_EFFECT}: they are "
              "in that series, too)"),
    Parameter("remove-after-stop", "boolean", "false", f"Forget a resource that was stopped ({NO_EFFECT})"),
)  # fmt: skip
"""Pacemaker's scheduler options that are not in `options`."""

BASE = (
    Parameter("enable-acl", "boolean", "false", "Enable access control lists (ACLs) for the CIB"),
    Parameter("cluster-ipc-limit", "integer", "500", f"Backlog of a client before it is disconnected ({NO_EFFECT})"),
)

DEVICE = (
    Parameter("pcmk_host_argument", "string", "port", "The agent's parameter that names the machine to be fenced, if "
              "not port or plug; none to give no such parameter"),
    Parameter("pcmk_host_map", "string", "", "The device's own names of nodes: n1:1;n2:2,3 is port 1 for n1, 2 and 3 "
              "for n2"),
    Parameter("pcmk_host_list", "string", "", "Nodes that this device can fence: n1,n2,n3"),
    Parameter("pcmk_host_check", "string", "dynamic-list", "How to learn which nodes it can fence. Allowed values: "
              "dynamic-list (ask the device for its list), static-list (pcmk_host_list), status (ask for the status of "
              "the node), none (it can fence every node)"),
    Parameter("pcmk_delay_max", "time", "0s", "A random delay up to this before reboot and off, so that two nodes do "
              "not fence each other"),
    Parameter("pcmk_delay_base", "string", "0s", "A fixed delay before reboot and off, or one for each node: "
              "n1:1s;n2:5"),
    Parameter("pcmk_action_limit", "integer", "1", "Actions at once on this device; -1 means unlimited"),
)  # fmt: skip
