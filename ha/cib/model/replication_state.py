# SPDX-License-Identifier: GPL-2.0-or-later
"""Protects the state of a database's replication from writes that are not about it.

Problem. Agents record which server has the latest data in node attributes and cluster options, so every saved
configuration has that state as it was then. If an old record returns, or a current one vanishes, a server can be
promoted without the latest writes.

Rule. A record changes only by a write that addresses one attribute, as crm_attribute sends it, or with the deletion of
its node. Every other write takes effect without its changes to the records. If it drops a node that has one, the node
stays. The CIB primary applies this rule, and plans apply it beforehand, so that they show what will happen.
"""

from __future__ import annotations

import copy
import shlex
from collections.abc import Callable, Iterator

from lxml import etree
from lxml.etree import _Element as Element

from ha.cib.language.databases import is_replication_attribute, is_replication_option, sole_copy_marks
from ha.cib.language.node_names import node_key
from ha.cib.language.parse import parse, parse_own
from ha.cib.language.refusal import Rc, Refusal
from ha.cib.model.diff import reconcile
from ha.cib.model.document import Snapshot, attributes_of
from ha.cib.model.edit import PASSING_ATTRIBUTES, Transaction
from ha.cib.msg import Write

ON_PURPOSE = "sets-replication-state"
"""The attribute of a <diff> whose author has asked for its changes to the records. No comparison of CIBs yields it."""
_SECTIONS = ("crm_config", "nodes")
_OPTION_SET, _NODE_SET = "cluster_property_set", "instance_attributes"
_CLUSTER = ""
"""The owner of a record among the cluster options."""


def records_in(configuration: Element) -> dict[tuple[str, str], list[str]]:
    """Return the values of each record, by the name of its node, or "" for an option, and its own name."""
    found: dict[tuple[str, str], list[str]] = {}
    for owner, element, set_tag, is_state in _owners(configuration):
        for pair in element.iterfind(f"{set_tag}/nvpair"):
            if is_state(pair.get("name")):
                found.setdefault((owner, pair.get("name", "")), []).append(pair.get("value", ""))
    return found


def _owners(configuration: Element) -> Iterator[tuple[str, Element, str, Callable[[str | None], bool]]]:
    """Yield each element that can have records: its name, itself, the tag of its sets, and the test for a record."""
    for options in configuration.iterfind("crm_config"):
        yield _CLUSTER, options, _OPTION_SET, is_replication_option
    for node in configuration.iterfind("nodes/node"):
        yield node_key(node.get("uname") or node.get("id", "")), node, _NODE_SET, is_replication_attribute


def keep_records(present: Element, wanted: Element) -> list[str]:
    """Give the <configuration> `wanted` the records of `present`. Return a warning for each change that this omits."""
    live, saved = records_in(present), records_in(wanted)
    omitted = sorted(key for key in live.keys() | saved.keys() if live.get(key) != saved.get(key))
    concerned = {owner for owner, _ in omitted}
    sources = {owner: element for owner, element, _, _ in _owners(present) if owner in concerned}
    listed = {owner for owner, _, _, _ in _owners(wanted)}
    for owner in sorted(sources.keys() - listed):
        parent = wanted if owner == _CLUSTER else _section(wanted, "nodes")
        etree.SubElement(parent, sources[owner].tag, attributes_of(sources[owner]))
    for owner, element, set_tag, is_state in _owners(wanted):
        if owner in concerned:
            source = sources.get(owner, etree.Element(element.tag))
            carry_over(source, element, set_tag, is_state)
            known = {each.get("id") for each in source}
            element[:] = [each for each in element if each.tag != set_tag or len(each) or each.get("id") in known]
    return [_warning(owner, name, saved.get((owner, name), [])) for owner, name in omitted]


def drop_records(configuration: Element) -> list[str]:
    """Remove the records from a saved <configuration> from which a cluster begins. Return a warning for each mark."""
    marks = sorted(sole_copy_marks(configuration))
    keep_records(etree.Element("configuration"), configuration)
    return [
        f"the mark {name} of {node} is left out, because it may be outdated, and could then lose writes; "
        f"if that server has the only current data, run: {_command(node, name, ['true'])}"
        for node, name in marks
    ]


def _section(configuration: Element, tag: str) -> Element:
    found = configuration.find(tag)
    return etree.SubElement(configuration, tag) if found is None else found


def _warning(owner: str, name: str, values: list[str]) -> str:
    record = f"the attribute {name} of {owner}" if owner else f"the option {name}"
    return (
        f"{record} is left as it is, because an outdated state of the replication can lose writes; "
        f"to change it on purpose, run: {_command(owner, name, values)}"
    )


def _command(owner: str, name: str, values: list[str]) -> str:
    place = ("--node", owner) if owner else ("--type", "crm_config")
    change = ("--update", values[0]) if values else ("--delete",)
    return shlex.join(("crm_attribute", *place, "--name", name, *change))


def carry_over(present: Element, wanted: Element, set_tag: str, is_kept: Callable[[str | None], bool]) -> None:
    """Replace the pairs whose names are kept in the sets of `wanted` by those of `present`."""
    sets = {each.get("id"): each for each in wanted.iterchildren(set_tag)}
    for each in sets.values():
        each[:] = [pair for pair in each if not is_kept(pair.get("name"))]
    for each in present.iterchildren(set_tag):
        for position, pair in enumerate(each):
            if is_kept(pair.get("name")):
                if each.get("id") not in sets:
                    sets[each.get("id")] = etree.SubElement(wanted, set_tag, attributes_of(each))
                    sets[each.get("id")].extend(map(copy.deepcopy, each.iterchildren("rule")))
                sets[each.get("id")].insert(position, copy.deepcopy(pair))


def on_purpose(patch: str) -> str:
    """Return the patch in a form that may change records."""
    diff = parse_own(patch, comments=True)
    diff.set(ON_PURPOSE, "true")
    return etree.tostring(diff, encoding="unicode")


# In the CIB primary --------------------------------------------------------------------------------------------------


def protect_records(transaction: Transaction, write: Write, before: Snapshot) -> Refusal | None:
    """Take back what an applied write has done to the records as a side effect, and add the warnings.

    Return a refusal for a patch that has no other effect. pcs and crmsh send patches, and hide warnings.
    """
    if transaction.sections.keys().isdisjoint((*_SECTIONS, "configuration")):
        return None
    present, root = _sections_in(before), transaction.document.root
    wanted = _sections_in(transaction.document.snapshot())
    if records_in(present) == records_in(wanted) or _is_on_purpose(write, transaction):
        return None
    transaction.warnings += keep_records(present, wanted)
    configuration = root.find("configuration")
    if configuration is None:
        return Refusal(Rc.CONFIG, "the CIB would have no <configuration>, which has the state of a replication")
    for section in wanted:
        if (changed := configuration.find(section.tag)) is None:
            transaction.append(configuration, section)
        else:
            reconcile(transaction, changed, section)
    if write.operation == "patch" and _has_no_effect(transaction, before):
        return Refusal(Rc.UNSAFE, "; ".join(transaction.warnings))
    return None


def _has_no_effect(transaction: Transaction, before: Snapshot) -> bool:
    """The first part of a snapshot is the start tag of <cib>, which has the version."""
    after = transaction.document.snapshot()
    return PASSING_ATTRIBUTES.issuperset(transaction.root_changes()) and after.parts[1:] == before.parts[1:]


def _sections_in(snapshot: Snapshot) -> Element:
    """Return a <configuration> with copies of the sections that can have records."""
    starts = tuple(f"<{tag}".encode() for tag in _SECTIONS)
    configuration = etree.Element("configuration")
    configuration.extend(parse_own(part, comments=True) for part in snapshot.parts if part.startswith(starts))
    return configuration


def _is_on_purpose(write: Write, transaction: Transaction) -> bool:
    """Return True if an applied write addresses one attribute, or deletes attributes or nodes that it names."""
    if write.operation in ("delete", "delete-all"):
        return all(parent.tag in ("cib", "nodes", _NODE_SET, _OPTION_SET) for parent in transaction.altered())
    if not write.xml:
        return False
    operand = parse(write.xml)
    if write.operation == "patch":
        return operand.get(ON_PURPOSE) == "true"
    if write.operation == "modify" and operand.tag in ("node", _NODE_SET, "crm_config", _OPTION_SET):
        while len(operand) == 1:  # crm_attribute wraps the pair in the elements that may be missing
            operand = operand[0]
    return operand.tag == "nvpair"
