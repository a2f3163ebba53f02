# SPDX-License-Identifier: GPL-2.0-or-later
"""The form in which Pacemaker loads a CIB from its disk. `ha.cib.io.pacemaker_folder` has the rules for the file."""

from __future__ import annotations

from collections.abc import Collection, Mapping

from lxml import etree

from ha.cib.language.node_names import node_key
from ha.cib.language.option_sets import overridden_options
from ha.cib.language.options import BY_NAME, ClusterOptions
from ha.cib.language.parse import parse
from ha.cib.language.saved_xml import to_utf8
from ha.cib.language.values import compare_versions
from ha.cib.model.document import FEATURE_SET, Document
from ha.cib.model.operations import schema_number

_OF_THE_RUNNING_CLUSTER = ("have-quorum", "dc-uuid", "no-quorum-panic")
_PORTABLE_WORDS = {(ClusterOptions.no_quorum_policy, "fence"): "suicide"}
"""Normalised values that Pacemaker 2.1 knows only by another word, which Pacemaker 3 accepts too."""


def from_pacemaker(data: bytes) -> bytes:
    """Return Pacemaker's cib.xml as a CIB with an empty status. Raises Refusal if it is not a CIB."""
    root = _without_state(to_utf8(data))
    return Document(root).snapshot().to_bytes()


def for_pacemaker(xml: bytes, node_ids: Mapping[str, int], schemas: Collection[str]) -> bytes:
    """Return the text of a cib.xml for Pacemaker.

    `node_ids` are corosync's, by which Pacemaker finds a node's permanent attributes. `schemas` are the names of the
    schemas that the installed Pacemaker has.
    """
    root = _without_state(xml)
    schema = root.get("validate-with", "")
    if schemas and schema not in schemas and schema_number(schema) > (0, 0):
        root.set("validate-with", max(schemas, key=schema_number))
    if compare_versions(root.get("crm_feature_set", "0"), FEATURE_SET) > 0:
        root.set("crm_feature_set", FEATURE_SET)  # Pacemaker rejects writes to a CIB with a higher one than its own
    _rewrite_options(root)
    _renumber(root.findall("configuration/nodes/node"), node_ids)
    return etree.tostring(root, encoding="utf-8", pretty_print=True)


def _without_state(xml: bytes) -> etree._Element:
    root = Document(parse(xml)).root
    for name in _OF_THE_RUNNING_CLUSTER:
        root.attrib.pop(name, "")
    root.set("num_updates", "0")
    for status in root.findall("status"):
        root.remove(status)
    etree.SubElement(root, "status")
    return root


def _rewrite_options(root: etree._Element) -> None:
    """Spell the options for Pacemaker, and remove a name of the cluster layer that its schema rejects."""
    overridden = {pair for section in root.findall("configuration/crm_config") for pair in overridden_options(section)}
    for options in root.findall("configuration/crm_config/cluster_property_set"):
        for pair in options.findall("nvpair"):
            is_layer = pair.get("name") in ClusterOptions.cluster_infrastructure.names
            if pair in overridden or (is_layer and pair.get("value") != "corosync"):
                options.remove(pair)
            else:
                respell_option(pair)


def respell_option(pair: etree._Element) -> None:
    """Give an option's nvpair the name and the word that mean the same to us, Pacemaker 2.1 and Pacemaker 3."""
    option = BY_NAME.get(pair.get("name", ""))
    if option is None:
        return
    pair.set("name", option.name)
    if option.kind.words and (word := option.kind.read(pair.get("value", ""))) is not None:
        pair.set("value", _PORTABLE_WORDS.get((option, word), word))


def _renumber(nodes: list[etree._Element], node_ids: Mapping[str, int]) -> None:
    """Give the nodes corosync's ids. A former node whose id is now another's gets its name as its id."""
    taken = {str(node_id) for node_id in node_ids.values()}
    for node in nodes:
        name = node.get("uname", "")
        if node.get("type") != "remote" and node_key(name) in node_ids:
            node.set("id", str(node_ids[node_key(name)]))
        elif node.get("id") in taken:
            node.set("id", name)
