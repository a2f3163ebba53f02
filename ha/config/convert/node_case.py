# SPDX-License-Identifier: GPL-2.0-or-later
"""Names of cluster nodes in a converted CIB: lower case, as the cluster layer reports them.

Parameters of resources stay as they are. A changed parameter would restart a running resource, and a fence device may
take the old spelling as the name of an outlet. Remote nodes are named after their resources, and stay too.
"""

from __future__ import annotations

import re
from collections.abc import Mapping

from lxml import etree

from ha.cib.language.node_names import node_key
from ha.cib.model.upgrade import FreeIds
from ha.config.convert.cib_text import add_pair, parent_of
from ha.config.convert.model import Remarks
from ha.stonith.model.device import AgentCapabilities, Device

_REFERENCES = (
    ("configuration/nodes/node", "uname"),
    ("configuration/constraints/rsc_location", "node"),
    ("configuration//expression[@attribute='#uname']", "value"),
    ("configuration/fencing-topology/fencing-level", "target"),
    ("configuration/fencing-topology/fencing-level[@target-attribute='#uname']", "target-value"),
)
_HOST_NAME = re.compile(r"[\w.-]+")


def renamed_nodes(root: etree._Element) -> dict[str, str]:
    """Return the names of the cluster nodes that are not in lower case, by their new names."""
    names = (node.get("uname", "") for node in _cluster_nodes(root))
    return {node_key(name): name for name in names if node_key(name) != name}


def _cluster_nodes(root: etree._Element) -> list[etree._Element]:
    return [node for node in root.iterfind("configuration/nodes/node") if node.get("type") != "remote"]


def fold(root: etree._Element, ids: FreeIds, remarks: Remarks) -> None:
    """Write each reference to a cluster node in lower case, and report what still has the old spelling."""
    nodes, renamed = _cluster_nodes(root), renamed_nodes(root)
    keys = {node_key(node.get("uname", "")) for node in nodes}
    for node in nodes:
        if (name := node.get("uname", "")) != node_key(name):
            remarks.changed(node, f"renamed to {node_key(name)}, also in constraints, rules and fencing levels")
    for path, attribute in _REFERENCES:
        for element in root.iterfind(path):
            key = node_key(element.get(attribute, ""))
            if key and key in keys and element.get("value-source", "literal") == "literal":
                element.set(attribute, key)
    if not renamed:
        return
    for level in root.iterfind("configuration/fencing-topology/fencing-level[@target-pattern]"):
        if any(map(str.isupper, level.get("target-pattern", ""))):
            remarks.changed(
                level,
                "its target-pattern has upper-case letters, but node names are now in lower case",
                "check the pattern",
            )
    for resource in root.iter("primitive", "template"):
        if resource.get("class") == "stonith":
            _keep_outlets(resource, renamed, ids, remarks)
        else:
            _report_parameters(resource, set(renamed.values()), remarks)


def missing_outlets(element: etree._Element, renamed: Mapping[str, str]) -> str:
    """Return the entries of pcmk_host_map with which a fence device's agent gets the old names as outlets, or ""."""
    values = {pair.get("name", ""): pair.get("value", "") for pair in element.iterfind("instance_attributes/nvpair")}
    device = Device("", element.get("type", ""), values)
    unknown_agent = AgentCapabilities()
    reached = device.host_list or renamed
    entries = ";".join(
        f"{key}:{name}"
        for key, name in renamed.items()
        if key in reached and key not in device.host_map and device.outlet(key, unknown_agent) == key
    )
    return entries if device.host_argument(unknown_agent) else ""


def _keep_outlets(element: etree._Element, renamed: Mapping[str, str], ids: FreeIds, remarks: Remarks) -> None:
    """Map each renamed node to its old name, which the fence agent used to get as the outlet."""
    if not (entries := missing_outlets(element, renamed)):
        return
    pairs = {pair.get("name", ""): pair for pair in element.iterfind("instance_attributes/nvpair")}
    if "pcmk_host_list" not in pairs or element.find("instance_attributes/rule") is not None:
        # A new map would replace the agent's own list of hosts.
        remarks.changed(element, "its agent now gets node names in lower case",
                        f"if the device is case-sensitive, set pcmk_host_map={entries}")  # fmt: skip
        return
    if "pcmk_host_map" in pairs:
        pairs["pcmk_host_map"].set("value", f"{pairs['pcmk_host_map'].get('value', '')};{entries}".lstrip(";"))
    else:
        add_pair(parent_of(pairs["pcmk_host_list"]), "pcmk_host_map", entries, ids)
    remarks.changed(element, f"added {entries} to pcmk_host_map, so that the device gets the same names as before")


def _report_parameters(resource: etree._Element, old_names: set[str], remarks: Remarks) -> None:
    for pair in resource.iterfind("instance_attributes/nvpair"):
        found = sorted(old_names.intersection(_HOST_NAME.findall(pair.get("value", ""))))
        if found:
            remarks.changed(resource, f"parameter {pair.get('name')} still has {', '.join(found)}",
                            "use lower case if the agent compares it with the cluster's node names")  # fmt: skip
