# SPDX-License-Identifier: GPL-2.0-or-later
"""Remote nodes: `remote:` under a node stands for the connection resource that has the node's name.

The node gets an entry in <nodes> only if it has other keys too.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping

from ha.cib.language.node_names import node_key
from ha.config.form.advice import agent_of
from ha.config.form.attribute_sets import pair_draft
from ha.config.form.drafts import Draft, Item
from ha.config.form.fields import Attribute, Data, Element, Field, JsonSchema, Kind, Usage
from ha.config.form.resources import SETTINGS, bare_key_warnings
from ha.config.remote_nodes import REMOTE, bare_host, is_connection

KEY = "remote"
_PARAMETERS = {"address": "server", "port": "port", "reconnect-interval": "reconnect_interval"}
"""The parameters of the connection that have a key of their own."""


class _Address(Field):
    """The keys of `_PARAMETERS`. It follows `params`, and shares its attribute set."""

    keys = tuple(_PARAMETERS)
    attributes = ("id", "class", "provider", "type")
    holds_text = True

    def read(self, entries: Mapping[str, Item], draft: Draft) -> None:
        draft.attributes |= {"class": REMOTE.agent_class, "provider": REMOTE.provider, "type": REMOTE.type}
        given = {key: item for key, item in entries.items() if key in _PARAMETERS}
        others = entries.get("params")
        for key, item in given.items():
            if others is not None and (isinstance(others.value, list) or _PARAMETERS[key] in others.given_keys()):
                item.complain("'params' sets this too, or is a list of sets: ", f"write {_PARAMETERS[key]} only there")
        if not given:
            return
        if "address" in given and isinstance(given["address"].value, str):
            given["address"].value = bare_host(given["address"].value)
        sets = [each for each in draft.children if each.tag == "instance_attributes"]
        if not sets:
            sets = [Draft("instance_attributes", draft.place, id_words=("params",))]
            draft.children.insert(0, sets[0])
        sets[0].children[:0] = [pair_draft(_PARAMETERS[key], item) for key, item in given.items()]

    def export(self, element: Element, usage: Usage, data: Data) -> None:
        parameters = data.get("params")
        if not isinstance(parameters, dict):
            return
        keys = {name: key for key, name in _PARAMETERS.items()}
        own = {keys[name]: parameters.pop(name) for name in list(parameters) if _is_plain(parameters, name, keys)}
        rest = {key: value for key, value in data.items() if key != "params" or parameters}
        data.clear()
        data.update(own | rest)


def _is_plain(parameters: Data, name: str, keys: Mapping[str, str]) -> bool:
    return name in keys and isinstance(parameters[name], str)


_CONNECTION = Kind("primitive", Attribute("description"), *SETTINGS, _Address(), is_ordered=False, title="connection")


class Connection(Field):
    """The key `remote` of a node. The connection is a child of the node's draft until `take_connections` runs."""

    keys = (KEY,)

    def read(self, entries: Mapping[str, Item], draft: Draft) -> None:
        item = entries.get(KEY)
        if item is None:
            return
        if isinstance(item.value, str):
            item.complain("expected settings such as {address: 192.0.2.11}, or {} to connect to the node's name")
            return
        if draft.attributes.get("type", "remote") != "remote":
            entries["type"].complain("a node that has the key 'remote' can only have the type remote")
        draft.children.append(_CONNECTION.read(item))
        draft.children[-1].warnings += bare_key_warnings(KEY, item, "{}")

    def export(self, element: Element, usage: Usage, data: Data) -> None:
        """Export nothing, because `export_connections` finds the connection among the resources."""

    def describe(self, tag: str, definitions: JsonSchema) -> JsonSchema:
        return {KEY: _CONNECTION.describe(definitions)}


def is_connection_draft(draft: Draft) -> bool:
    """Return True for the draft of a connection resource, whether it stands under `nodes` or under `resources`."""
    return draft.tag == "primitive" and agent_of(draft) == REMOTE


def take_connections(nodes: Draft) -> list[Draft]:
    """Remove the connections from the drafts of the nodes, and return them."""
    connections = []
    for node in nodes.children:
        for connection in [each for each in node.children if each.tag == "primitive"]:
            node.children.remove(connection)
            connection.name = node.attributes["uname"]
            connection.attributes = {"id": connection.name, **connection.attributes}
            node.is_only_a_connection = not node.children and list(node.attributes) == ["uname"]
            connections.append(connection)
    return connections


def exportable_connections(resources: Iterable[Element], configuration: Element) -> list[Element]:
    """Return the connections at the beginning of `resources` that can stand under `nodes`."""
    entries = {node_key(each.get("uname", "")): each for each in configuration.iterfind("nodes/node")}
    found: list[Element] = []
    for resource in resources:
        name = resource.get("id", "")
        entry = entries.get(node_key(name))
        is_its_entry = entry is None or (entry.get("uname"), entry.get("type")) == (name, "remote")
        if not is_connection(resource) or resource.get("template") is not None or not is_its_entry:
            break
        found.append(resource)
    return found


def export_connections(connections: Mapping[str, Element], nodes: Data, usage: Usage) -> None:
    """Add the connections to the exported `nodes`. Those nodes come last, in the order of their connections."""
    for name, connection in connections.items():
        entry = nodes.pop(name, {})
        if len(entry) > 1:
            del entry["type"]
        nodes[name] = {KEY: _CONNECTION.export(connection, usage), **entry}
