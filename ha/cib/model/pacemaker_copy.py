# SPDX-License-Identifier: GPL-2.0-or-later
"""The form in which Pacemaker loads a CIB from its disk. `ha.cib.io.pacemaker_folder` has the rules for the file."""

from __future__ import annotations

from collections.abc import Callable, Collection, Mapping

from lxml import etree

from ha.cib.language.node_names import node_key
from ha.cib.language.option_sets import overridden_options
from ha.cib.language.options import BY_NAME, ClusterOptions
from ha.cib.language.parse import parse
from ha.cib.language.saved_xml import to_utf8
from ha.cib.language.values import compare_versions
from ha.cib.model.document import SCHEMA_DEFAULT, Document
from ha.cib.model.operations import schema_number
from ha.cib.model.pacemaker_syntax.fitting import Note, fit
from ha.cib.model.pacemaker_syntax.misfit import found_in
from ha.cib.model.pacemaker_syntax.table import DROPPED_IN_4
from ha.cib.model.unique_clones import implicitly_unique_clones

Validator = Callable[[etree._Element], str]
"""Returns why the installed schema that a <cib> names rejects it, or ""."""

_FEATURE_SET_OF_2_1_5 = "3.16.1"
FEATURE_SET_OF_2_0 = "3.1.0"
_OF_THE_RUNNING_CLUSTER = ("have-quorum", "dc-uuid", "no-quorum-panic")
_PORTABLE_WORDS = {(ClusterOptions.no_quorum_policy, "fence"): "suicide"}
"""Normalised values that Pacemaker 2.1 knows only by another word, which Pacemaker 3 accepts too."""


def from_pacemaker(data: bytes) -> bytes:
    """Return Pacemaker's cib.xml as a CIB with an empty status. Raises Refusal if it is not a CIB."""
    root = _without_state(to_utf8(data))
    return Document(root).snapshot().to_bytes()


def for_pacemaker(
    xml: bytes, node_ids: Mapping[str, int], schemas: Collection[str], violation: Validator | None = None
) -> bytes:
    """Return the text of a cib.xml for Pacemaker.

    `node_ids` are corosync's, by which Pacemaker finds a node's permanent attributes. `schemas` are the names of the
    schemas that the installed Pacemaker has.
    """
    root = _without_state(xml)
    adapt(root, schemas, violation)
    _renumber(root.findall("configuration/nodes/node"), node_ids)
    return etree.tostring(root, encoding="utf-8", pretty_print=True)


def adapt(root: etree._Element, schemas: Collection[str], violation: Validator | None) -> list[Note]:
    """Change a <cib> so that the Pacemaker with these schemas loads it, and return what became of its misfits.

    Our own options stay. Pacemaker ignores them, and they apply again when a node takes the file over. A CIB that is
    still valid under a schema of Pacemaker 1 keeps it if it can, because Pacemaker then honours the old options.
    """
    lower_feature_set(root, schemas)
    _rewrite_options(root)
    own = root.get("validate-with", "")
    is_3 = newest_schema(schemas) >= (4, 0)
    if violation is not None and own in schemas and schema_number(own) < (3, 0):
        is_read_differently = any(found_in(root, DROPPED_IN_4)) if is_3 else bool(implicitly_unique_clones(root))
        if not is_read_differently and not violation(root):
            return []
    notes = fit(root, for_2=not is_3, for_3=is_3 or not schemas)
    root.set("validate-with", _schema_for(own, schemas, {note.outcome for note in notes}))
    return notes


def newest_schema(schemas: Collection[str]) -> tuple[int, int]:
    """Return the highest version among the installed schemas. Without any, assume Pacemaker 2.1.5."""
    return max(map(schema_number, schemas or [SCHEMA_DEFAULT]))


def lower_feature_set(root: etree._Element, schemas: Collection[str]) -> None:
    """Lower crm_feature_set, since Pacemaker rejects writes to a CIB with a higher one than its own.

    Its DC then writes its own number.
    """
    highest = _FEATURE_SET_OF_2_1_5 if newest_schema(schemas) >= (3, 9) else FEATURE_SET_OF_2_0
    if compare_versions(root.get("crm_feature_set", "0"), highest) > 0:
        root.set("crm_feature_set", highest)


def _schema_for(own: str, schemas: Collection[str], outcomes: Collection[str]) -> str:
    """Return the `validate-with` of the copy. An old schema is raised, because we accept later syntax under it."""
    if own == "none" or "rejected" in outcomes:
        return "none"  # Pacemaker then skips the invalid element. With validation, it would not start at all.
    highest = max(schema_number(own), schema_number(SCHEMA_DEFAULT))
    if "dropped" in outcomes:
        highest = min(highest, (3, 10))
    return max((each for each in schemas if schema_number(each) <= highest), key=schema_number, default=SCHEMA_DEFAULT)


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
