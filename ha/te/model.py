# SPDX-License-Identifier: GPL-2.0-or-later
"""Transition graphs: the typed form of the XML that the scheduler writes.

A `transition_graph` holds `synapse` elements. Each has an `action_set` with `rsc_op`, `crm_event` or `pseudo_event`
elements, and `inputs` whose `trigger` elements name the actions that must finish first. Any malformed graph raises
GraphError. Source: the outputs of Pacemaker's scheduler regression tests.
"""

from __future__ import annotations

import re
from collections.abc import Generator, Iterator, Mapping
from typing import Literal, TypeAlias, cast

from lxml import etree
from msgspec import Struct

from ha.cib.language import scores
from ha.cib.language.element import attribute_values
from ha.cib.language.options import DEFAULTS
from ha.cib.language.parse import own_pull_parser
from ha.cib.language.values import milliseconds

MAX_GRAPH_BYTES = 64 * 1024 * 1024
MAX_ACTIONS = 500_000
MAX_TRIGGERS = 10_000_000
MAX_DURATION_MS = 2**41  # about 70 years; a larger one is a mistake
PIECE_BYTES = 32 * 1024
"""How much of a graph is given to the XML parser at once."""
META_PREFIX = "CRM_meta_"

Kind: TypeAlias = Literal["rsc_op", "crm_event", "pseudo_event"]
KINDS = ("rsc_op", "crm_event", "pseudo_event")

_NUMBER = re.compile(r"-?\d{1,15}")


class GraphError(ValueError):
    """A transition graph is invalid. The message names the element and the rule that it violates."""


class Action(Struct, frozen=True):
    """One action of a transition graph."""

    id: int
    kind: Kind
    task: str
    operation_key: str
    node: str = ""
    node_uuid: str = ""
    router: str = ""
    target_rc: int = 0
    timeout_ms: int = 0
    """0 if the graph gives no timeout."""
    no_wait: bool = False
    resource: Mapping[str, str] = {}
    attributes: Mapping[str, str] = {}
    meta: Mapping[str, str] = {}
    """The meta-attributes, without the prefix `CRM_meta_`."""
    maintenance: Mapping[str, bool] = {}
    """For maintenance_nodes: whether each remote node, by id, is now in maintenance."""

    @property
    def resource_id(self) -> str:
        return self.resource.get("id", "")

    @property
    def is_probe(self) -> bool:
        return self.kind == "rsc_op" and self.operation_key.endswith("_monitor_0")

    @property
    def fences(self) -> bool:
        """True if the action fences its node. Unfencing, the fence action `on`, does not count."""
        return self.kind == "crm_event" and self.task == "stonith" and self.meta.get("stonith_action") != "on"


class Synapse(Struct, frozen=True):
    """A set of actions that may start when all actions in `inputs` are done."""

    id: int
    priority: int
    actions: tuple[int, ...]
    inputs: tuple[int, ...]


class Graph(Struct, frozen=True):
    """A validated transition graph: every input names an existing action, and every action belongs to one synapse."""

    synapses: tuple[Synapse, ...]
    actions: Mapping[int, Action]
    cluster_delay_ms: int = DEFAULTS.cluster_delay_ms
    fencing_timeout_ms: int = DEFAULTS.fencing_timeout_ms
    batch_limit: int = 0
    migration_limit: int = 0


def parse_graph(text: str) -> Graph:
    """Read and check a transition graph at once. Raises GraphError."""
    reading = read_graph(text)
    try:
        while True:
            next(reading)
    except StopIteration as end:
        return cast(Graph, end.value)


def read_graph(text: str) -> Generator[None, None, Graph]:
    """Read and check a transition graph, and yield after each small piece of the work. Raises GraphError."""
    data = text.encode()
    if len(data) > MAX_GRAPH_BYTES:
        raise GraphError(f"the graph has {len(data)} bytes; {MAX_GRAPH_BYTES} is the limit")
    actions: dict[int, Action] = {}
    synapses: list[Synapse] = []
    parser = own_pull_parser("synapse")
    try:
        for at in range(0, len(data), PIECE_BYTES):
            parser.feed(data[at : at + PIECE_BYTES])
            for element in _finished_synapses(parser):
                synapses.append(_parse_synapse(element, actions))
                yield
        root = parser.close()
    except etree.XMLSyntaxError as error:
        raise GraphError(f"the graph is not well-formed XML: {error.msg}") from error
    synapses += [_parse_synapse(element, actions) for element in _finished_synapses(parser)]
    if root.tag != "transition_graph":
        raise GraphError(f"the root element is <{root.tag}>, not <transition_graph>")
    yield from _check_inputs(synapses, actions)
    return Graph(
        synapses=tuple(synapses),
        actions=actions,
        cluster_delay_ms=_duration(root, ("cluster-delay",), DEFAULTS.cluster_delay_ms),
        fencing_timeout_ms=_duration(root, ("fencing-timeout", "stonith-timeout"), DEFAULTS.fencing_timeout_ms),
        batch_limit=_limit(root, "batch-limit"),
        migration_limit=_limit(root, "migration-limit"),
    )


def _finished_synapses(parser: etree.XMLPullParser) -> Iterator[etree._Element]:
    """Yield the synapses that the parser has completed since the last call, and then free them."""
    root = None
    for _, element in cast("Iterator[tuple[str, etree._Element]]", parser.read_events()):
        parent = element.getparent()
        if parent is not None and parent.getparent() is None:
            root = parent
            yield element
    if root is not None:
        del root[:-1]  # the parser may still be adding to the last child


def _parse_synapse(element: etree._Element, actions: dict[int, Action]) -> Synapse:
    mine: list[int] = []
    inputs: list[int] = []
    for part in element:
        if part.tag == "action_set":
            for child in part:
                action = _parse_action(child)
                if action.id in actions:
                    raise GraphError(f"action {action.id} appears twice")
                if len(actions) >= MAX_ACTIONS:
                    raise GraphError(f"the graph has more than {MAX_ACTIONS} actions")
                actions[action.id] = action
                mine.append(action.id)
        elif part.tag == "inputs":
            inputs += [_integer(named, "id") for trigger in part for named in trigger]
    if not mine:
        raise GraphError(f"line {element.sourceline}: the synapse has no action")
    return Synapse(_integer(element, "id"), _integer(element, "priority", 0), tuple(mine), tuple(dict.fromkeys(inputs)))


def _parse_action(element: etree._Element) -> Action:
    if element.tag not in KINDS:
        raise GraphError(f"line {element.sourceline}: invalid action element <{element.tag}>")
    get = attribute_values(element)
    task = get.get("operation", "")
    if not task:
        raise GraphError(f"line {element.sourceline}: the action has no operation")
    resource: dict[str, str] = {}
    attributes: dict[str, str] = {}
    meta: dict[str, str] = {}
    maintenance: dict[str, bool] = {}
    for child in element:
        if child.tag == "primitive":
            resource.update(attribute_values(child))
        elif child.tag == "maintenance":
            maintenance = {node.get("id", ""): node.get("node_in_maintenance") == "1" for node in child}
        elif child.tag == "attributes":
            for name, value in {**attribute_values(child), **_params(child)}.items():
                if name.startswith(META_PREFIX):
                    meta[name[len(META_PREFIX) :]] = value
                else:
                    attributes[name] = value
    if "shutdown-lock" in get:
        meta["shutdown_lock"] = get["shutdown-lock"]
    if element.tag == "rsc_op" and not (resource.get("id") and get.get("on_node")):
        raise GraphError(f"line {element.sourceline}: a rsc_op needs a primitive and on_node")
    return Action(
        id=_integer(element, "id"),
        kind=cast(Kind, element.tag),
        task=task,
        operation_key=get.get("operation_key", ""),
        node=get.get("on_node", ""),
        node_uuid=get.get("on_node_uuid", ""),
        router=get.get("router_node", ""),
        target_rc=_number(meta.get("op_target_rc", "0"), element, "op_target_rc"),
        timeout_ms=_number(meta.get("timeout", "0"), element, "timeout"),
        no_wait=meta.get("op_no_wait") == "true",
        resource=resource,
        attributes=attributes,
        meta=meta,
        maintenance=maintenance,
    )


def _check_inputs(synapses: list[Synapse], actions: Mapping[int, Action]) -> Iterator[None]:
    triggers = 0
    if len({synapse.id for synapse in synapses}) != len(synapses):
        raise GraphError("two synapses have the same id")
    for synapse in synapses:
        triggers += len(synapse.inputs)
        if triggers > MAX_TRIGGERS:
            raise GraphError(f"the graph has more than {MAX_TRIGGERS} triggers")
        for wanted in synapse.inputs:
            if wanted not in actions:
                raise GraphError(f"synapse {synapse.id} waits for action {wanted}, which is not in the graph")
        yield


def _params(element: etree._Element) -> dict[str, str]:
    """Return the parameters that are written as `<param name= value=>`, because their names are invalid as XML
    attributes.
    """
    return {str(child.get("name")): str(child.get("value", "")) for child in element.iterchildren("param")}


def _integer(element: etree._Element, name: str, default: int | None = None) -> int:
    value = element.get(name)
    if value is None:
        if default is None:
            raise GraphError(f"line {element.sourceline}: <{element.tag}> has no {name}")
        return default
    return _number(value, element, name)


def _number(value: str, element: etree._Element, name: str) -> int:
    if value == "INFINITY":
        return scores.INFINITY
    if _NUMBER.fullmatch(value) is None:
        raise GraphError(f"line {element.sourceline}: invalid {name} {value!r} in <{element.tag}>: expected an integer")
    return int(value)


def _duration(root: etree._Element, names: tuple[str, ...], default_ms: int) -> int:
    for name in names:
        value = root.get(name)
        if value is not None:
            value_ms = milliseconds(value)
            if value_ms is None:
                raise GraphError(f"invalid {name} {value!r}: expected a duration such as 60s")
            return max(0, min(value_ms, MAX_DURATION_MS))
    return default_ms


def _limit(root: etree._Element, name: str) -> int:
    """Return a limit that the scheduler copied from the cluster options, or 0 for no limit."""
    value = root.get(name)
    limit = scores.parse(value)
    if limit is None:
        raise GraphError(f"invalid {name} {value!r}: expected an integer")
    return max(0, limit)
