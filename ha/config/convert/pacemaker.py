# SPDX-License-Identifier: GPL-2.0-or-later
"""Converts our CIB to one that Pacemaker 2.1 (schema pacemaker-3.9) accepts. Extensions are removed, with a remark.

Pacemaker on corosync creates its own <node> entries with numeric ids, so entries that have only a name are dropped.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from lxml import etree

from ha.cib.language.node_names import find_node_name
from ha.cib.language.option import Option
from ha.cib.language.option_sets import overridden_options
from ha.cib.language.options import BY_NAME, ClusterOptions
from ha.cib.model.edit import PASSING_ATTRIBUTES
from ha.cib.model.operations import schema_number
from ha.cib.model.pacemaker_copy import respell_option
from ha.cib.model.version import COUNTERS
from ha.config.convert.cib_text import check_valid, read, remove, supersede, take, text_of
from ha.config.convert.model import Conversion, Remarks
from ha.config.convert.node_attributes import remark_on

TARGET_SCHEMA = "pacemaker-3.9"
OUR_OPTIONS: Mapping[Option[Any], str] = {
    ClusterOptions.takeover_grace_ms: "without fencing, Pacemaker recovers at once and risks split brain: configure "
    "fencing",
    ClusterOptions.fencing_mass_limit: "Pacemaker does not limit how many nodes it fences at once",
    ClusterOptions.enforce_ticket_expiry: "Pacemaker keeps an expired ticket, so a dead boothd can cause split brain "
    "between sites",
    ClusterOptions.fence_absent_peer: "",
    ClusterOptions.fencing_mass_hold_ms: "",
    ClusterOptions.fencing_drill_interval_ms: "",
    ClusterOptions.fencing_disarmed_until_s: "Pacemaker cannot suspend fencing: finish the maintenance before you move",
}
"""Our extension options, each with advice for running Pacemaker without it. "" marks one whose loss is harmless."""
WRITTEN_BY_THE_DC = (ClusterOptions.cluster_infrastructure, ClusterOptions.dc_version, ClusterOptions.have_watchdog)
"""Options that are removed: Pacemaker's schema rejects our values, and its DC sets them itself."""
ADDRESS_PARAMETERS = ("ip", "nic", "cidr_netmask")
OUR_AGENTS = {"WebPage": "an agent of your own, or ocf:heartbeat:nginx or apache", "fence_playground": ""}


def convert(cib: tuple[str, bytes], nodeids: Mapping[str, str] | None = None) -> Conversion:
    """Convert a CIB, given as (file name, bytes). `nodeids` maps node names to corosync ids. Raises ConversionError."""
    root = read(cib)
    check_valid(root, cib[0])
    remarks = Remarks(cib[0])
    for name in PASSING_ATTRIBUTES - set(COUNTERS):
        take(root, name)
    if schema_number(root.get("validate-with", "")) > schema_number(TARGET_SCHEMA):
        root.set("validate-with", TARGET_SCHEMA)
    remark_on(root, remarks)
    for status in root.findall("status"):
        status[:] = []
    for options in root.findall("configuration/crm_config"):
        for pair, winner in overridden_options(options).items():
            remarks.changed(pair, f"removed: {winner} is also set and takes precedence")
            remove(pair)
        for pair in options.findall("cluster_property_set/nvpair"):
            _option(pair, remarks)
    for primitive in root.iter("primitive", "template"):
        _resource(primitive, remarks)
    for node in list(root.iterfind("configuration/nodes/node")):
        _node(node, nodeids or {}, remarks)
    supersede(root, remarks)
    check_valid(root, cib[0])
    return Conversion({"cib.xml": text_of(root)}, tuple(remarks.made))


def _option(pair: etree._Element, remarks: Remarks) -> None:
    name = pair.get("name", "")
    option = BY_NAME.get(name)
    if option is None:
        return
    if option in OUR_OPTIONS:
        report = remarks.lost if OUR_OPTIONS[option] else remarks.changed
        report(pair, f"{name}={pair.get('value')}: Pacemaker has no such option", OUR_OPTIONS[option])
    elif option is ClusterOptions.fencing_watchdog_timeout_ms and option.value_of(pair.get("value")):
        remarks.lost(pair, f"{name}={pair.get('value')}: with this option, Pacemaker exits on nodes without sbd",
                     "set up sbd on every node first, then set it again")  # fmt: skip
    elif option in WRITTEN_BY_THE_DC:
        remarks.changed(pair, "removed: Pacemaker sets it automatically")
    else:
        respell_option(pair)
        return
    remove(pair)


def _resource(primitive: etree._Element, remarks: Remarks) -> None:
    agent_class, agent = primitive.get("class"), primitive.get("type", "")
    if agent_class == "heartbeat":
        remarks.lost(
            primitive, f"Pacemaker does not support class heartbeat ({agent})", "use the OCF agent of that name"
        )
    elif agent_class == "stonith" and agent.startswith("fence_") and agent in OUR_AGENTS:
        remarks.lost(primitive, f"{agent} fences nodes of a playground only", "configure the real device")
    elif agent_class == "ocf" and primitive.get("provider") == "heartbeat" and agent == "Address":
        _address(primitive, remarks)
    elif agent_class == "ocf" and primitive.get("provider") == "heartbeat" and agent in OUR_AGENTS:
        remarks.lost(primitive, f"Pacemaker does not include the agent {agent}", f"use {OUR_AGENTS[agent]}")


def _address(primitive: etree._Element, remarks: Remarks) -> None:
    """Replace our agent Address by IPaddr2, which has the same basic parameters, and report any others as lost."""
    for pair in primitive.iterfind("instance_attributes/nvpair"):
        if pair.get("name") not in ADDRESS_PARAMETERS:
            remarks.lost(primitive, f"parameter {pair.get('name')} of Address: IPaddr2 has no such parameter")
    primitive.set("type", "IPaddr2")
    remarks.changed(primitive, "replaced the agent Address, which Pacemaker lacks, by IPaddr2 of resource-agents")


def _node(node: etree._Element, nodeids: Mapping[str, str], remarks: Remarks) -> None:
    name = node.get("uname", "")
    listed = find_node_name(name, nodeids)
    if listed is not None:
        node.set("id", nodeids[listed])
        return
    if node.get("type") == "remote":
        return
    if len(node) == 0 and node.get("score") is None and node.get("description") is None:
        remove(node)
        return
    remarks.changed(node, f"its attributes are tied to the id {node.get('id')!r}, but corosync uses numeric node ids",
                    f"give its corosync id with --nodeid {name}=NUMBER")  # fmt: skip
