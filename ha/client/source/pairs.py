# SPDX-License-Identifier: GPL-2.0-or-later
"""Name-value pairs in the CIB: cluster options, defaults, and the attributes of nodes and tickets."""

from __future__ import annotations

from collections.abc import Sequence

from msgspec import Struct

from ha.cib.language.ids import derive_id
from ha.cib.language.parse import parse_own
from ha.cib.language.xml_text import quoteattr
from ha.cib.model.query import select
from ha.client.errors import SourceError
from ha.client.exit_codes import Exit
from ha.client.source.cib import CibSource, write_or_fail
from ha.client.source.nodes import find_node, query_elements
from ha.client.source.shared_pairs import make_own, shared_pairs

NODE_SECTIONS = ("nodes", "status")
SECTIONS = (*NODE_SECTIONS, "crm_config", "rsc_defaults", "op_defaults", "tickets")
_SET_TAGS = ("cluster_property_set", "meta_attributes", "instance_attributes", "utilization")


class Pair(Struct, frozen=True):
    """An nvpair, with the id of the set that holds it."""

    set_id: str
    id: str
    name: str
    value: str
    is_shared: bool = False
    """It comes by id-ref, so the ids are those of its definition. A change replaces the reference."""


class Pairs:
    """The pairs of one section, or of one node in it. All methods raise SourceError, also for an unknown node."""

    def __init__(self, cib: CibSource, section: str, node: str = "", *, utilization: bool = False) -> None:
        self._cib = cib
        self._scope = "status" if section == "tickets" else section
        self._set_tag = "instance_attributes"
        self._parents: list[tuple[str, dict[str, str]]]
        if section in NODE_SECTIONS:
            known = find_node(cib, node, in_status=section == "status")
            identity = {"id": known.id, "uname": known.name}
            self._default_set = derive_id(section, known.id)
            if utilization:
                self._set_tag, self._default_set = "utilization", f"{self._default_set}-utilization"
            if section == "status":
                self._parents = [("node_state", identity), ("transient_attributes", {"id": known.id})]
                self._xpath = f"/cib/status/node_state[@id={_literal(known.id)}]/transient_attributes"
                return
            if known.kind in ("remote", "guest"):
                identity["type"] = "remote"
            self._parents = [("node", identity)]
            self._xpath = f"/cib/configuration/nodes/node[@id={_literal(known.id)}]"
        elif section == "tickets":
            self._parents = [("status", {}), ("tickets", {})]
            self._xpath, self._default_set = "/cib/status/tickets", "status-tickets"
        else:
            self._parents = [(section, {})]
            self._xpath = f"/cib/configuration/{section}"
            self._set_tag, self._default_set = "meta_attributes", f"{section}-options"
            if section == "crm_config":
                self._set_tag, self._default_set = "cluster_property_set", "cib-bootstrap-options"

    def find(self, name: str | None = None, set_id: str | None = None, pair_id: str | None = None) -> list[Pair]:
        """Return the pairs that match every criterion that is given, in the order of the CIB, the shared ones last."""
        found: list[Pair] = []
        holder: str | None = None
        elements = query_elements(self._cib, xpath=self._xpath)
        for tag, attributes in elements:
            if tag in _SET_TAGS:
                holder = attributes.get("id") if tag == self._set_tag else None
            elif tag == "nvpair" and holder is not None and "name" in attributes and "id-ref" not in attributes:
                found.append(Pair(holder, attributes.get("id", ""), attributes["name"], attributes.get("value", "")))
        if any("id-ref" in attributes for _, attributes in elements):
            found += self._shared()
        return [
            pair
            for pair in found
            if name in (None, pair.name) and set_id in (None, pair.set_id) and pair_id in (None, pair.id)
        ]

    def _shared(self) -> list[Pair]:
        owners = select(parse_own(self._cib.read()), self._xpath)
        return [
            Pair(str(block.get("id")), str(pair.get("id")), name, pair.get("value", ""), is_shared=True)
            for owner in owners
            for _, block, pair, name in shared_pairs(owner, self._set_tag)
        ]

    def _own(self, pair: Pair) -> list[Pair]:
        """Return the pair itself, or else the own copies that now replace the references to it."""
        if not pair.is_shared:
            return [pair]
        copies = make_own(self._cib, self._xpath, self._set_tag, pair.name)
        return [Pair(set_id, pair_id, pair.name, pair.value) for set_id, pair_id in copies]

    def set(
        self, name: str | None, value: str, set_id: str | None = None, pair_id: str | None = None, *,
        found: Sequence[Pair] | None = None,
    ) -> None:  # fmt: skip
        """Update the one pair that matches, or create it. `found` is the result of `find`, if the caller has it.

        Shared pairs of that name are updated too, because they could override it.
        """
        found = self.find(name, set_id, pair_id) if found is None else found
        if sum(not pair.is_shared for pair in found) > 1:
            text = f"{name} is set several times ({listed(found)})"
            raise SourceError(Exit.MULTIPLE, text, "choose one with crm_attribute --id")
        for pair in found:
            self.update(pair, value)
        if not found:
            self.create(name or str(pair_id), value, set_id, pair_id)

    def create(self, name: str, value: str, set_id: str | None = None, pair_id: str | None = None) -> None:
        set_id = set_id or self._default_set
        self.update(Pair(set_id, pair_id or self._unused_id(derive_id(set_id, name)), name, ""), value)

    def update(self, pair: Pair, value: str) -> None:
        for own in self._own(pair):
            self._write(own, value)

    def _write(self, pair: Pair, value: str) -> None:
        xml = f"<nvpair id={quoteattr(pair.id)} name={quoteattr(pair.name)} value={quoteattr(value)}/>"
        for tag, attributes in reversed([*self._parents, (self._set_tag, {"id": pair.set_id})]):
            written = "".join(f" {name}={quoteattr(text)}" for name, text in attributes.items())
            xml = f"<{tag}{written}>{xml}</{tag}>"
        write_or_fail(self._cib, "modify", scope=self._scope, xml=xml)

    def delete(self, pair: Pair) -> None:
        for own in self._own(pair):
            in_set = f"{self._set_tag}[@id={_literal(own.set_id)}]/nvpair[@id={_literal(own.id)}]"
            write_or_fail(self._cib, "delete", xpath=f"{self._xpath}/{in_set}")

    def _unused_id(self, wanted: str) -> str:
        """Different names can give one id (`db:0` and `db#0`), and a merge by id would overwrite the other pair."""
        xpath = f"//*[starts-with(@id,{_literal(wanted)})]"
        taken = {attributes["id"] for _, attributes in query_elements(self._cib, xpath=xpath, no_children=True)}
        candidates = (wanted, *(f"{wanted}-{number}" for number in range(2, len(taken) + 2)))
        return next(candidate for candidate in candidates if candidate not in taken)


def listed(pairs: Sequence[Pair]) -> str:
    """Return the ids and values of pairs, for a message."""
    return ", ".join(f"id={pair.id} value={pair.value}" for pair in pairs)


def _literal(text: str) -> str:
    """Quote text for XPath 1.0, which has no escapes."""
    if "'" not in text:
        return f"'{text}'"
    return "concat('" + "', \"'\", '".join(text.split("'")) + "')"
