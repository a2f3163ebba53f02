# SPDX-License-Identifier: GPL-2.0-or-later
"""Alerts. The keys `mail` and `webhook` each stand for the path of a shipped agent and its recipients."""

from __future__ import annotations

from collections.abc import Mapping

from ha.cib.language.characters import unusual_character_note
from ha.config.alert_addresses import address_fault
from ha.config.alert_parameters import FORMAT, FORMATS, format_fault
from ha.config.form.attribute_sets import META, PARAMS, SecretSource, pair_draft
from ha.config.form.drafts import Draft, Item, Remarks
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
from ha.config.form.tree import Node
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
_WEBHOOK = Kind(
    "recipient", Id(), *attributes("value description"), SecretSource(), PARAMS, META,
    needs=["value|file|env"], id_words=["recipient"], short="value", title="webhook",
)  # fmt: skip
_RECIPIENTS = {"mail": _RECIPIENT, "webhook": _WEBHOOK}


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
        _SELECT.read({"select": Item(Node({"attributes": Node(NO_EVENTS)}), draft.place, Remarks())}, draft)
        for item in entries[agent].items():
            recipient = _RECIPIENTS[agent].read(item)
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
        return {key: one_or_many(_RECIPIENTS[key].describe(definitions)) for key in self.keys}


class _Format(Field):
    """The key `format` of a webhook, which stands for the parameter of that name. It follows `params` and `webhook`."""

    keys = (FORMAT,)
    holds_text = True

    def read(self, entries: Mapping[str, Item], draft: Draft) -> None:
        item = entries.get(FORMAT)
        if item is None:
            return
        sets = [each for each in draft.children if each.tag == "instance_attributes"]
        if "webhook" not in entries:
            item.complain("only a webhook has a format")
        elif fault := format_fault(item.value if isinstance(item.value, str) else ""):
            item.complain(fault)
        elif "params" in entries and isinstance(entries["params"].value, list):
            item.complain("'format' cannot stand beside a list of sets in 'params'", "move it into one of the sets")
        elif not sets:
            PARAMS.read(
                {"params": Item(Node({FORMAT: Node(item.value, item.place.line)}), item.place, Remarks())}, draft
            )
            draft.children.insert(0, draft.children.pop())
        elif any(pair.attributes.get("name") == FORMAT for pair in sets[0].children):
            item.complain("the format is also given in 'params'", "delete it there")
        else:
            sets[0].children.append(pair_draft(FORMAT, item))

    def export(self, element: Element, usage: Usage, data: Data) -> None:
        params = data.get("params")
        if "webhook" not in data or not isinstance(params, dict) or params.get(FORMAT) not in FORMATS:
            return
        first = {"webhook": data.pop("webhook"), FORMAT: params.pop(FORMAT)}
        rest = {key: value for key, value in data.items() if key != "params" or params}
        data.clear()
        data.update(first | rest)

    def describe(self, tag: str, definitions: JsonSchema) -> JsonSchema:
        return {FORMAT: {"enum": [*FORMATS, None]}}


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
    Children("recipients", _RECIPIENT), _Shipped(), _Format(), needs=["path|mail|webhook"],
)  # fmt: skip
