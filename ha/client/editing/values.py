# SPDX-License-Identifier: GPL-2.0-or-later
"""Parameters, meta attributes and utilization of a resource."""

from __future__ import annotations

from collections.abc import Iterator
from itertools import chain

from ha.cib.language.element import Element, children
from ha.cib.language.parse import parse_own
from ha.cib.language.xml_text import quoteattr
from ha.cib.model.query import address_of, select
from ha.client.editing.editor import Editor
from ha.client.source.shared_pairs import detach_users, make_own, shared_pairs
from ha.pe.model.cluster import Resource

PARAMETERS, META, UTILIZATION = "instance_attributes", "meta_attributes", "utilization"
TRIAL_ID_PREFIX = "ha-trial-"
"""Begins the id of a set that `ha resource try` has added, and will remove with all its values."""
_OF_ONE_RESOURCE = frozenset({"target-role", "is-managed", "maintenance"})
"""A change of these meta attributes is an order for one resource, even if others use its sets by id-ref."""


def find_pair(element: Element, tag: str, name: str) -> Element | None:
    """Return the first nvpair of that name in any of the element's sets with this tag, or else a shared one."""
    pairs = (pair for block in children(element, tag) for pair in block.iterfind("nvpair[@id]"))
    own = (pair for pair in pairs if pair.get("name") == name)
    shared = (each.definition for each in shared_pairs(element, tag) if each.name == name)
    return next(chain(own, shared), None)


class Values:
    """The nvpairs in resources' sets of one kind (`tag`). `set_id` and `pair_id` limit them, and name new ones."""

    def __init__(self, editor: Editor, tag: str, set_id: str | None = None, pair_id: str | None = None) -> None:
        self._editor = editor
        self._tag = tag
        self._set_id = set_id
        self._pair_id = pair_id

    def holders(self, resource: Resource, name: str) -> list[Element]:
        """Return the definitions in which an attribute must change for the change to take effect.

        A member's meta attribute overrides that of its group or clone, so members that have it are included, before
        the resource itself. A cloned resource without a value of its own has it set on the clone.
        """

        def has_it(element: Element) -> bool:
            return bool(self._find(element, name)) or self._is_shared(element, name)

        own, parent = resource.orig_xml, resource.parent
        if self._tag != META or resource.outermost.is_bundle:
            return [own]
        if parent is not None and parent.is_clone and resource.is_primitive:
            return [own if has_it(own) else parent.orig_xml]
        members = [each for each in _members(own) if has_it(each)]
        if resource.is_clone and own.find("primitive") is not None:
            return members or [own]
        return [*members, parent.orig_xml if parent is not None and parent.is_clone and not has_it(own) else own]

    def set(self, element: Element, name: str, value: str) -> tuple[str, str]:
        """Write an attribute, and return the ids of its set and of its nvpair.

        A new nvpair goes into the set `set_id`, else into the first set without a rule, else into a new one.
        """
        tag, resource = self._tag, str(element.get("id"))
        element = self._current(element, name)
        places = self._own_places(element, name) or [self._new_place(element, name)]
        sets = "".join(
            f"<{tag} id={quoteattr(set_id)}>"
            f"<nvpair id={quoteattr(pair_id)} name={quoteattr(name)} value={quoteattr(value)}/></{tag}>"
            for set_id, pair_id in places
        )
        xml = f"<{element.tag} id={quoteattr(resource)}>{sets}</{element.tag}>"
        self._editor.write("modify", xml, scope="resources")
        return places[0]

    def delete(self, element: Element, name: str) -> str:
        """Remove an attribute. Returns the id of its nvpair, or "" if there was none."""
        pair_ids = [pair_id for _, pair_id in self._own_places(self._current(element, name), name)]
        for pair_id in pair_ids:
            self._editor.write("delete", f"<nvpair id={quoteattr(pair_id)}/>", scope="resources")
        return next(iter(pair_ids), "")

    def _must_isolate(self, element: Element, name: str) -> bool:
        """Return True if the attribute must change for this resource alone, and the CIB has shared ones."""
        if self._tag != META or name not in _OF_ONE_RESOURCE or self._set_id or self._pair_id:
            return False
        return bool(element.xpath(f"/cib/configuration//{META}[@id-ref or nvpair/@id-ref]"))

    def _current(self, element: Element, name: str) -> Element:
        """Return the definition as it is now, if the change of another resource may have replaced its references."""
        if not self._must_isolate(element, name):
            return element
        return next(iter(select(parse_own(self._editor.reload().cib.read()), address_of(element))), element)

    def _own_places(self, element: Element, name: str) -> list[tuple[str, str]]:
        """Return the ids of the sets and nvpairs that must change. Shared pairs first become the resource's own."""
        places = self._find(element, name)
        if self._is_shared(element, name):
            places += make_own(self._editor.cib, address_of(element), self._tag, name)
        for set_id, pair_id in places if self._must_isolate(element, name) else ():
            detach_users(self._editor.cib, set_id, pair_id, name)
        return places

    def _new_place(self, element: Element, name: str) -> tuple[str, str]:
        blocks = [each for each in self._sets(element) if self._set_id or each.find("rule") is None]
        if self._must_isolate(element, name):
            used = {each.get("id-ref") for each in element.getroottree().iterfind(f".//{META}[@id-ref]")}
            blocks = [each for each in blocks if each.get("id") not in used]
        block = next(iter(blocks), None)
        if block is not None:
            set_id = str(block.get("id"))
        else:
            set_id = self._set_id or self._editor.unused_id(str(element.get("id")), self._tag)
        return set_id, self._pair_id or self._editor.unused_id(set_id, name)

    def _is_shared(self, element: Element, name: str) -> bool:
        """Return True if a matching nvpair of that name comes by id-ref."""
        return any(
            each.name == name
            and self._set_id in (None, each.block.get("id"))
            and self._pair_id in (None, each.definition.get("id"))
            for each in shared_pairs(element, self._tag)
        )

    def _sets(self, element: Element) -> list[Element]:
        """Return the resource's own sets. A set with an id-ref is another resource's."""
        sets = (each for each in children(element, self._tag) if not str(each.get("id")).startswith(TRIAL_ID_PREFIX))
        return [block for block in sets if block.get("id") and self._set_id in (None, block.get("id"))]

    def _find(self, element: Element, name: str) -> list[tuple[str, str]]:
        """Return the ids of the set and of the nvpair for the first own match, and for each that could override it.

        A later match in a set with a rule is left out, because it is a deliberate exception.
        """
        found = [
            (block, pair)
            for block in self._sets(element)
            for pair in block.iterfind("nvpair[@id]")
            if pair.get("name") == name and self._pair_id in (None, pair.get("id"))
        ]
        found[1:] = [(block, pair) for block, pair in found[1:] if block.find("rule") is None]
        return [(str(block.get("id")), str(pair.get("id"))) for block, pair in found]


def _members(element: Element) -> Iterator[Element]:
    for child in element:
        if child.tag in ("primitive", "group"):
            yield from _members(child)
            yield child
