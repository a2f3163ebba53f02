# SPDX-License-Identifier: GPL-2.0-or-later
"""Converts our CIB to one that Pacemaker 2.1.5 and Pacemaker 3 accept. Extensions are removed, with a remark.

Pacemaker on corosync creates its own <node> entries with numeric ids, so entries that have only a name are dropped.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping

from lxml import etree

from ha.cib.language.node_names import find_node_name
from ha.cib.language.option_sets import overridden_options
from ha.cib.language.options import BY_NAME, ClusterOptions
from ha.cib.model.document import SCHEMA_DEFAULT
from ha.cib.model.edit import PASSING_ATTRIBUTES
from ha.cib.model.pacemaker_copy import lower_feature_set, newest_schema, respell_option
from ha.cib.model.pacemaker_syntax.fitting import fit
from ha.cib.model.version import COUNTERS
from ha.config.convert import extensions
from ha.config.convert.cib_text import check_valid, read, remove, supersede, take, text_of
from ha.config.convert.model import Conversion, Remarks
from ha.config.convert.node_attributes import remark_on

WRITTEN_BY_THE_DC = (ClusterOptions.cluster_infrastructure, ClusterOptions.dc_version, ClusterOptions.have_watchdog)
"""Options that are removed: Pacemaker's schema rejects our values, and its DC sets them itself."""
ADDRESS_PARAMETERS = ("ip", "nic", "cidr_netmask")


def convert(
    cib: tuple[str, bytes], nodeids: Mapping[str, str] | None = None, schemas: Collection[str] = ()
) -> Conversion:
    """Convert a CIB, given as (file name, bytes). Raises ConversionError.

    `nodeids` maps node names to corosync ids. `schemas` are those of the installed Pacemaker: what only Pacemaker 3
    lacks counts as lost if that is installed.
    """
    root = read(cib)
    check_valid(root, cib[0])
    remarks = Remarks(cib[0])
    for name in PASSING_ATTRIBUTES - set(COUNTERS):
        take(root, name)
    if root.get("validate-with") != "none":
        root.set("validate-with", SCHEMA_DEFAULT)
    lower_feature_set(root, schemas)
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
        if [primitive.get(name) for name in ("class", "provider", "type")] == ["ocf", "heartbeat", "Address"]:
            _address(primitive, remarks)
    extensions.remark_on_agents(root, remarks)
    extensions.remark_on_meta_attributes(root, remarks)
    extensions.remark_on_later_settings(root, remarks)
    for node in list(root.iterfind("configuration/nodes/node")):
        _node(node, nodeids or {}, remarks)
    for note in fit(root, for_2=True, for_3=True):
        is_lost = note.outcome == "rejected" or (note.outcome == "dropped" and newest_schema(schemas) >= (4, 0))
        (remarks.lost if is_lost else remarks.changed)(note.element, note.what, note.remedy)
        if note.outcome == "rejected" and root.get("validate-with") != "none":
            root.set("validate-with", "none")
            remarks.changed(root, "set validate-with to none, or Pacemaker would reject the whole CIB")
    supersede(root, remarks)
    check_valid(root, cib[0])
    return Conversion({"cib.xml": text_of(root)}, tuple(remarks.made))


def _option(pair: etree._Element, remarks: Remarks) -> None:
    if BY_NAME.get(pair.get("name", "")) in WRITTEN_BY_THE_DC:
        remarks.changed(pair, "removed: Pacemaker sets it automatically")
        remove(pair)
    elif extensions.remark_on_option(pair, remarks) or extensions.remark_on_watchdog(pair, remarks):
        remove(pair)
    else:
        respell_option(pair)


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
