# SPDX-License-Identifier: GPL-2.0-or-later
"""Parameters, meta attributes and utilization of a resource."""

from __future__ import annotations

from collections.abc import Iterator

from ha.cib.language.element import Element, children
from ha.cib.language.xml_text import quoteattr
from ha.client.editing.editor import Editor
from ha.pe.model.cluster import Resource

PARAMETERS, META, UTILIZATION = "instance_attributes", "meta_attributes", "utilization"
TRIAL_ID_PREFIX = "ha-trial-"
"""Begins the id of a set that `ha resource try` has added, and will remove with all its values."""


def find_pair(element: Element, tag: str, name: str) -> Element | None:
    """Return the first nvpair of that name in any of the element's sets with this tag."""
    pairs = (pair for block in children(element, tag) for pair in children(block, "nvpair"))
    return next((pair for pair in pairs if pair.get("name") == name), None)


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
            return self._find(element, name)[1] is not None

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
        """Write one nvpair, and return the ids of its set and of itself.

        A new nvpair goes into the set `set_id`, else into the first set without a rule, else into a new one.
        """
        editor, tag, resource = self._editor, self._tag, str(element.get("id"))
        block, pair = self._find(element, name)
        if block is None:
            block = next((each for each in self._sets(element) if self._set_id or each.find("rule") is None), None)
        set_id = str(block.get("id")) if block is not None else self._set_id or editor.unused_id(resource, tag)
        pair_id = str(pair.get("id")) if pair is not None else self._pair_id or editor.unused_id(set_id, name)
        xml = f"<nvpair id={quoteattr(pair_id)} name={quoteattr(name)} value={quoteattr(value)}/>"
        xml = f"<{element.tag} id={quoteattr(resource)}><{tag} id={quoteattr(set_id)}>{xml}</{tag}></{element.tag}>"
        editor.write("modify", xml, scope="resources")
        return set_id, pair_id

    def delete(self, element: Element, name: str) -> str:
        """Remove one nvpair. Returns its id, or "" if there was none."""
        _, pair = self._find(element, name)
        if pair is None:
            return ""
        self._editor.write("delete", f"<nvpair id={quoteattr(str(pair.get('id')))}/>", scope="resources")
        return str(pair.get("id"))

    def _sets(self, element: Element) -> list[Element]:
        """Return the resource's own sets. A set with an id-ref is another resource's."""
        sets = (each for each in children(element, self._tag) if not str(each.get("id")).startswith(TRIAL_ID_PREFIX))
        return [block for block in sets if block.get("id") and self._set_id in (None, block.get("id"))]

    def _find(self, element: Element, name: str) -> tuple[Element | None, Element | None]:
        """Return (set, nvpair) for the first matching nvpair of that name, or (None, None)."""
        for block in self._sets(element):
            for pair in children(block, "nvpair"):
                if pair.get("name") == name and self._pair_id in (None, pair.get("id")):
                    return block, pair
        return None, None


def _members(element: Element) -> Iterator[Element]:
    for child in element:
        if child.tag in ("primitive", "group"):
            yield from _members(child)
            yield child
