# SPDX-License-Identifier: GPL-2.0-or-later
"""Alerts. The keys `mail` and `webhook` each stand for the path of a shipped agent and its recipients."""

from __future__ import annotations

from collections.abc import Mapping

from ha.cib.language.characters import unusual_character_note
from ha.config.alert_addresses import address_fault
from ha.config.form.attribute_sets import META, PARAMS
from ha.config.form.drafts import Draft, Item
from ha.config.form.fields import (
    Attribute,
    Children,
    Data,
    Element,
    Field,
    Id,
    JsonSchema,
    Kind,
    Tagged,
    Usage,
    Wrapped,
    attributes,
    one_or_many,
)
from ha.config.form.reading import Node
from ha.lrm.model.alerts import NO_EVENTS, SHIPPED_NAMES, SHIPPED_PATHS

_WATCHED = Kind("attribute", Id(), Attribute("name"), needs=["name"], id_words=["@name"], short="name")
_EVENTS = {
    **{word: Kind(f"select_{word}") for word in ("fencing", "nodes", "resources")},
    "attributes": Kind("select_attributes", Children("names", _WATCHED), short="names"),
}
_SELECT = Wrapped("select", Tagged("select", _EVENTS))
_RECIPIENT = Kind(
    "recipient", Id(), *attributes("value description"), PARAMS, META,
    needs=["value"], id_words=["recipient"], short="value",
)  # fmt: skip


class _Shipped(Field):
    """The keys `mail` and `webhook`. It follows `path`, `select` and `recipients`, and replaces them in an export."""

    keys = tuple(SHIPPED_PATHS)
    holds_text = True

    def read(self, entries: Mapping[str, Item], draft: Draft) -> None:
        agent = next((key for key in self.keys if key in entries), None)
        if agent is None:
            return
        for other in (*self.keys, "path", "select", "recipients"):
            if other != agent and other in entries:
                entries[other].complain(f"'{other}' cannot stand beside '{agent}'", "write a second alert")
        draft.set("path", SHIPPED_PATHS[agent], entries[agent].place)
        _SELECT.read({"select": Item(Node({"attributes": Node(NO_EVENTS)}), draft.place, [])}, draft)
        for item in entries[agent].items():
            recipient = _RECIPIENT.read(item)
            draft.children.append(recipient)
            if "value" in recipient.attributes and (fault := address_fault(agent, recipient.attributes["value"])):
                item.complain(fault)

    def export(self, element: Element, usage: Usage, data: Data) -> None:
        agent = SHIPPED_NAMES.get(element.get("path", ""))
        addresses = [each.get("value", "") for each in element.iterchildren("recipient")]
        if agent is None or not addresses or any(address_fault(agent, each) for each in addresses):
            return
        if data.get("select") != [{"attributes": [NO_EVENTS]}]:
            return
        recipients = data.pop("recipients")
        rest = {key: value for key, value in data.items() if key not in ("path", "select")}
        data.clear()
        data.update({agent: recipients[0] if len(recipients) == 1 else recipients, **rest})

    def describe(self, tag: str, definitions: JsonSchema) -> JsonSchema:
        return dict.fromkeys(self.keys, one_or_many(_RECIPIENT.describe(definitions)))


class _Alert(Kind):
    def read(self, item: Item) -> Draft:
        # The usual messages would repeat the value or the key, which may be the address of a webhook.
        if isinstance(item.value, str) or any("://" in key for key in item.given_keys()):
            note = unusual_character_note(item.value) if isinstance(item.value, str) else ""
            item.complain("expected settings such as {mail: ADDRESS} or {webhook: URL}" + note)
            return Draft(self.tag, item.place)
        return super().read(item)


ALERT = _Alert(
    "alert", *attributes("description path"), PARAMS, META, _SELECT,
    Children("recipients", _RECIPIENT), _Shipped(), needs=["path|mail|webhook"],
)  # fmt: skip
