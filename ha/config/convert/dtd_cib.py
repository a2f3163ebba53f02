# SPDX-License-Identifier: GPL-2.0-or-later
"""A CIB of Heartbeat 2 or Pacemaker 0.6, which crm.dtd describes, in the terms of Pacemaker 1.0.

The DTD allows any text as an id, a score or a time, and references that lead nowhere. The old scheduler skipped what
it could not use. The conversion writes down what that scheduler did, with the defaults that have changed since.

Source: crm.dtd and the scheduler of Pacemaker 0.6, which is the one of Heartbeat 2.1.
"""

from __future__ import annotations

import re

from lxml import etree

from ha.cib.language.ids import derive_id
from ha.cib.language.options import ClusterOptions
from ha.cib.language.values import integer
from ha.cib.model.upgrade import FreeIds
from ha.cib.model.version import COUNTERS
from ha.config.convert import dtd_constraints, dtd_resources, dtd_rules
from ha.config.convert.attribute_sets import Layer, add_layers
from ha.config.convert.cib_text import add_set, parent_of, remove, section, take
from ha.config.convert.model import Remarks

_DTD_NAMES = ("pacemaker-0.6", "transitional-0.6")
_HAS_OLD_SYNTAX = etree.XPath(
    "boolean(configuration//attributes | configuration//master_slave | configuration/constraints/*[@from]"
    " | configuration/crm_config/nvpair)"
)
_HAS_NEW_SYNTAX = etree.XPath(
    "boolean(configuration/*/*/nvpair | configuration/*//*[@id]/*[@id]/nvpair | configuration//master"
    " | configuration/constraints/*[@first or @with-rsc or resource_set] | configuration/rsc_defaults)"
)
_FIRST_FEATURE_SET_WITH_A_SCHEMA = 3
_GIVEN_AN_ID = (
    "cluster_property_set", "instance_attributes", "meta_attributes", "nvpair", "op", "rule", "expression",
    "date_expression", "date_spec", "duration",
)  # fmt: skip
"""Elements that early releases accepted without an id."""
_OTHER_SCRIPTS = re.compile(r"[^\x00-\x7f]")
_ID_GRAMMAR = (
    '<element name="e" xmlns="http://relaxng.org/ns/structure/1.0"><attribute name="id">'
    '<data type="NCName" datatypeLibrary="http://www.w3.org/2001/XMLSchema-datatypes"/></attribute></element>'
)


def is_before_1_0(root: etree._Element) -> bool:
    """Return True for a CIB of the DTD. One that names no schema is recognised by its syntax and its feature set."""
    name = root.get("validate-with", "")
    if name in _DTD_NAMES or _HAS_OLD_SYNTAX(root):
        return True
    is_newer = (integer(root.get("crm_feature_set")) or 0) >= _FIRST_FEATURE_SET_WITH_A_SCHEMA
    return not name and not is_newer and not _HAS_NEW_SYNTAX(root)


def rewrite(root: etree._Element, ids: FreeIds, remarks: Remarks) -> None:
    """Rewrite the CIB in place. What the DTD does not allow stays as it is, and the schema check then reports it."""
    _root_attributes(root, remarks)
    for wrapper in list(root.iter("attributes")):
        parent_of(wrapper).extend(list(wrapper))
        remove(wrapper)
    _loose_options(root, ids)
    references = dtd_constraints.resolve_references(root)
    _repair_ids(root, ids, remarks)
    dtd_rules.rewrite(root, ids, remarks)
    for pair in list(root.iterfind("configuration//nvpair")):
        if pair.get("value", "").lower() == "#default":  # it was skipped; today it cancels a stronger set's value
            remove(pair)
    dtd_resources.rewrite(root, ids, remarks)
    dtd_constraints.rewrite(root, references, ids, remarks)


def write_out_fencing_default(root: etree._Element, ids: FreeIds, remarks: Remarks) -> None:
    """Disable fencing wherever the CIB does not enable it. The options must have today's names already."""
    options = section(root, "crm_config")
    if add_layers(options, "cluster_property_set", ids, weaker=[Layer({ClusterOptions.fencing_enabled.name: "false"})]):
        remarks.changed(options, "added stonith-enabled=false: the default has changed to true",
                        "configure fencing: without it a node that hangs may still write to shared data")  # fmt: skip


def _root_attributes(root: etree._Element, remarks: Remarks) -> None:
    """Keep the version. The other attributes of <cib> describe the cluster that wrote it."""
    port = root.get("remote_access_port")
    if (integer(port) or 0) > 0:
        remarks.lost(root, f"remote_access_port={port}: the CIB cannot be reached over the network", "use ssh")
    for name in root.keys():  # noqa: SIM118  (an element iterates over its children)
        if name not in COUNTERS:
            take(root, str(name))


def _loose_options(root: etree._Element, ids: FreeIds) -> None:
    """Put into a set the options that the first releases of Heartbeat 2 kept directly in crm_config."""
    pairs = root.findall("configuration/crm_config/nvpair")
    if pairs:
        add_set(section(root, "crm_config"), "cluster_property_set", "cluster-options", {}, ids).extend(pairs)


def _repair_ids(root: etree._Element, ids: FreeIds, remarks: Remarks) -> None:
    """Replace ids that are missing, invalid or used twice. Of two elements with one id, a resource keeps it."""
    for element in root.iter(*_GIVEN_AN_ID):
        if "id" not in element.attrib and "id-ref" not in element.attrib:
            element.set("id", ids.claim(parent_of(element).get("id", "cib"), element.get("name") or str(element.tag)))
    for lifetime in root.iter("lifetime"):
        take(lifetime, "id")
    named = [element for element in root.iterfind("configuration//*") if "id" in element.attrib]
    grammar = etree.RelaxNG(etree.XML(_ID_GRAMMAR))
    seen: set[tuple[bool, str]] = set()
    for element in sorted(named, key=lambda element: element.tag not in dtd_resources.RESOURCES):
        old, is_node = element.get("id", ""), element.tag == "node"
        is_valid = is_node or _is_valid_id(old, grammar)
        if is_valid and (is_node, old) not in seen:
            seen.add((is_node, old))
            continue
        new = ids.claim(old or str(element.tag))
        advice = "use the new id in commands and scripts" if element.tag in dtd_resources.RESOURCES else ""
        remarks.changed(
            element, f"the id is {'used twice' if is_valid else 'not a valid XML name'}: renamed to {new}", advice
        )
        element.set("id", new)


def _is_valid_id(identity: str, grammar: etree.RelaxNG) -> bool:
    """Return True for an XML name. Only libxml2 knows which letters of other scripts it allows in one."""
    in_ascii = _OTHER_SCRIPTS.sub("x", identity)
    if derive_id(in_ascii) != in_ascii:
        return False
    return identity.isascii() or bool(grammar.validate(etree.Element("e", {"id": identity})))
