# SPDX-License-Identifier: GPL-2.0-or-later
"""Resources and operations of a Heartbeat 2 CIB.

An option of a resource could be an XML attribute, a meta attribute or an instance attribute, in that order of
precedence, and its name had underscores. Today it is a meta attribute with hyphens.
"""

from __future__ import annotations

from lxml import etree

from ha.cib.language.values import is_true
from ha.cib.model.document import attributes_of
from ha.cib.model.upgrade import FreeIds
from ha.config.convert.attribute_sets import META_ATTRIBUTES, Layer, add_layers, option_layers, with_underscores
from ha.config.convert.cib_text import remove, rename_attributes, take
from ha.config.convert.model import Remarks

CLONES = ("clone", "master_slave", "master")
RESOURCES = ("primitive", "group", *CLONES)
_META = with_underscores(META_ATTRIBUTES) | {"start_prereq": "requires"}
_ALSO_PARAMETERS = ("notify", "priority")
"""Options whose names an agent may use for a parameter of its own."""
_OP_META = with_underscores(("timeout", "start-delay"))
_OP_NAMES = {"prereq": "requires", "on_fail": "on-fail", "start_delay": "start-delay"}
_CHILD_ORDER = {"meta_attributes": 0, "instance_attributes": 1, "operations": 2}


def rewrite(root: etree._Element, ids: FreeIds, remarks: Remarks) -> None:
    for clone in list(root.iter(*CLONES)):
        _keep_one_member(clone, remarks)
    for tags in (("group",), CLONES):
        for element in list(root.iter(*tags)):
            if element.find(".//primitive") is None:
                remarks.changed(element, "removed: it contains no resource")
                remove(element)
    for primitive in list(root.iter("primitive")):
        _agent(primitive, remarks)
        for ignored in primitive.findall("operations")[1:]:
            remarks.changed(ignored, f"removed: only the first <operations> of {primitive.get('id')} had an effect")
            remove(ignored)
    for op in list(root.iter("op")):
        _operation(op, ids)
    for element in list(root.iter(*RESOURCES)):
        _options(element, ids, remarks)
        element.tag = "master" if element.tag == "master_slave" else element.tag
        element[:] = sorted(element, key=lambda child: _CHILD_ORDER.get(str(child.tag), len(_CHILD_ORDER)))


def _keep_one_member(clone: etree._Element, remarks: Remarks) -> None:
    """Keep the member that was cloned: the first group, or else the first primitive."""
    for member in [*clone.findall("group"), *clone.findall("primitive")][1:]:
        remarks.changed(member, f"removed: {clone.get('id')} can clone only one resource, so this one never ran")
        remove(member)


def _agent(primitive: etree._Element, remarks: Remarks) -> None:
    if primitive.get("class") != "ocf":
        take(primitive, "provider")
    elif not primitive.get("provider"):
        primitive.set("provider", "heartbeat")
        remarks.changed(primitive, "added provider=heartbeat: an OCF agent needs a provider")


def _options(resource: etree._Element, ids: FreeIds, remarks: Remarks) -> None:
    attributes = {_META[name]: take(resource, name) or "" for name in attributes_of(resource) if name in _META}
    _move_to_meta(resource, _META, Layer(attributes), ids)
    default = Layer({"globally-unique": "true"})
    if _can_be_unique(resource) and add_layers(resource, "meta_attributes", ids, weaker=[default]):
        remarks.changed(resource, "added globally-unique=true: the default has changed to false",
                        "set it to false if the instances are identical, as most current agents expect")  # fmt: skip
    for pair in resource.iterfind("meta_attributes/nvpair[@name='target-role'][@value]"):
        pair.set("value", pair.get("value", "").capitalize())


def _can_be_unique(resource: etree._Element) -> bool:
    """Return True for a clone whose agents all learn their instance number. An init script does not."""
    classes = {primitive.get("class") for primitive in resource.iter("primitive")}
    return resource.tag in CLONES and classes <= {"ocf", "stonith"}


def _move_to_meta(element: etree._Element, names: dict[str, str], attributes: Layer, ids: FreeIds) -> None:
    """Gather the options that `names` lists in the meta attributes of `element`."""
    for pair in element.findall("meta_attributes/nvpair"):
        if pair.get("value") is None:
            remove(pair)
        elif pair.get("name") in names:
            pair.set("name", names[pair.get("name", "")])
    moved = option_layers(element, "instance_attributes", names)
    add_layers(element, "meta_attributes", ids, stronger=[attributes], weaker=moved)
    stays = _ALSO_PARAMETERS if element.tag == "primitive" else ()
    for holder in element.findall("instance_attributes"):
        for pair in holder.findall("nvpair"):
            if pair.get("name") in names and pair.get("name") not in stays:
                holder.remove(pair)
        if holder.find("nvpair") is None:
            element.remove(holder)


def _operation(op: etree._Element, ids: FreeIds) -> None:
    rename_attributes(op, _OP_NAMES)
    disabled = take(op, "disabled")
    if disabled is not None:
        op.set("enabled", "false" if is_true(disabled) else "true")
    if "role" in op.attrib:
        op.set("role", op.get("role", "").capitalize())
    if op.get("on-fail") == "nothing":
        op.set("on-fail", "ignore")
    _move_to_meta(op, _OP_META, Layer({}), ids)
