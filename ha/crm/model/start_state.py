# SPDX-License-Identifier: GPL-2.0-or-later
"""PCMK_node_start_state: its values, and the change of the nodes section that applies one.

Source: Pacemaker 2.1.5 and 3.0, which set the permanent node attribute `standby` to on or off.
"""

from __future__ import annotations

from lxml import etree

from ha.cib.language.ids import derive_id

STANDBY = "standby"
ON, OFF = "on", "off"
STANDBY_VALUES = {"standby": ON, "online": OFF, "default": "", "": ""}
"""The value of the attribute for each start state in lower case. "" leaves the attribute as it is."""


def standby_update(cib: etree._Element, node: str, value: str, *, is_remote: bool) -> etree._Element | None:
    """Return the <node> whose merge sets the attribute, or None if the cluster node has no entry yet.

    Existing pairs and sets are reused, because pcs and crmsh expect to find the attribute once.
    """
    entry = next((each for each in cib.iterfind("configuration/nodes/node") if each.get("uname") == node), None)
    if entry is None:
        if not is_remote:
            return None
        entry = etree.Element("node", id=node)
    update = etree.Element("node", id=entry.get("id", ""), uname=node)
    if is_remote:
        update.set("type", "remote")
    pairs = entry.iterfind(f"instance_attributes/nvpair[@name='{STANDBY}']")
    places = [(pair.xpath("string(../@id)"), pair.get("id", "")) for pair in pairs]
    if not places:
        plain_set = entry.xpath("string(instance_attributes[@id and not(rule)]/@id)")
        set_id = plain_set or _unused_id(cib, derive_id("nodes", entry.get("id", "")))
        places = [(set_id, _unused_id(cib, derive_id(str(set_id), STANDBY)))]
    for set_id, pair_id in places:
        attributes = etree.SubElement(update, "instance_attributes", id=str(set_id))
        etree.SubElement(attributes, "nvpair", id=pair_id, name=STANDBY, value=value)
    return update


def _unused_id(cib: etree._Element, wanted: str) -> str:
    while cib.xpath("configuration//*[@id=$wanted]", wanted=wanted):
        wanted += "-1"
    return wanted
