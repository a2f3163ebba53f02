# SPDX-License-Identifier: GPL-2.0-or-later
"""The meta attributes of a primitive resource, as clients list them. `value_types` has the checks of their values.

An empty default means that there is none, or that it depends on the resource.
"""

from __future__ import annotations

from ha.cib.language.device_parameters import Parameter

ROLES = ("Started", "Stopped", "Promoted", "Unpromoted")
MULTIPLE_ACTIVE = ("block", "stop_only", "stop_start", "stop_unexpected")
REQUIRES = ("nothing", "quorum", "fencing", "unfencing")

PRIMITIVE_META = (
    Parameter("target-role", "select", "Started", "The role that the resource should have", ROLES),
    Parameter("is-managed", "boolean", "true", "Let the cluster start and stop the resource"),
    Parameter("maintenance", "boolean", "false", "Do not start, stop or monitor the resource"),
    Parameter("priority", "score", "0", "Rank among resources: the highest ones run if there is no room for all"),
    Parameter("resource-stickiness", "score", "", "Preference for the current node: by default 1 in a clone, else 0"),
    Parameter("critical", "boolean", "true", "Let the resource make those move that it is colocated with"),
    Parameter("requires", "select", "", "What must be given before a start: by default quorum for a fence device or "
              "without fencing, else unfencing if a device provides it, else fencing", REQUIRES),
    Parameter("requires-link", "string", "", "Avoid a node on which this network interface has no carrier: a name, or "
              "auto for the interface that leads to the parameter ip"),
    Parameter("migration-threshold", "score", "INFINITY", "Failures on a node after which the resource leaves it"),
    Parameter("failure-timeout", "duration", "0", "Time after the last failure at which all expire, 0 for never"),
    Parameter("multiple-active", "select", "stop_start", "What to do if it runs on several nodes", MULTIPLE_ACTIVE),
    Parameter("allow-migrate", "boolean", "", "Move by live migration: by default only remote connections do"),
    Parameter("detect-power-off", "boolean", "false", "Ask this fence device whether a silent node is off"),
    Parameter("allow-unhealthy-nodes", "boolean", "false", "Ignore node health when placing the resource"),
    Parameter("container-attribute-target", "string", "", "Whose node attributes count in a bundle: with the value "
              "host, those of the node that runs the container"),
    Parameter("remote-node", "string", "", "Makes the resource, such as a virtual machine, a guest node of this name"),
    Parameter("remote-addr", "string", "", "The guest node's address: by default its name"),
    Parameter("remote-port", "port", "3121", "The port of pacemaker-remoted in the guest node"),
    Parameter("remote-connect-timeout", "timeout", "60s", "How long connecting to the guest node may take"),
    Parameter("remote-allow-migrate", "boolean", "true", "Let the connection to the guest node move without a stop"),
)  # fmt: skip
