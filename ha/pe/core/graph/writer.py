# SPDX-License-Identifier: GPL-2.0-or-later
"""Stage 12: writes the actions as a transition graph in Pacemaker's format.

The graph has one synapse per action. Its inputs are the actions that must complete first.
"""

from __future__ import annotations

import re
from functools import lru_cache
from itertools import starmap

from ha.cib.language.digests import xml_attribute
from ha.cib.language.history import notify_key, operation_key
from ha.cib.language.options import ClusterOptions
from ha.pe.core.actions.orders import pseudo_action
from ha.pe.core.actions.remote import add_guest_meta, router_of, with_connection_address
from ha.pe.core.configuration.digests import meta_name
from ha.pe.core.configuration.operations import is_probe, parameters
from ha.pe.core.graph.completion import Synapse, completable
from ha.pe.core.graph.inputs import belongs_in_graph, input_belongs
from ha.pe.core.graph.text import Written, in_order
from ha.pe.model.action import ADDED_TO_GRAPH, ALWAYS_IN_GRAPH, DEDUPLICATED, PSEUDO
from ha.pe.model.cluster import FEATURE_SET, Action, Cluster, Node, Relation, Resource

_ATTRIBUTE_NAME = re.compile(r"[A-Za-z_][-A-Za-z0-9_.]{0,4095}")
"""The XML attribute names that every reader of the graph accepts. libxml2 rejects names over 50,000 characters."""
_FENCING = ("off", "reboot")


class GraphWriter:
    """Converts the actions of one scheduled cluster into synapses."""

    def __init__(self, cluster: Cluster, *, with_text: bool = True) -> None:
        self.cluster = cluster
        self._with_text = with_text
        self.synapses: list[Synapse] = []
        self._resources: dict[Resource, str] = {}
        self._triggers: dict[int, tuple[int, str, str]] = {}
        """For each action id: the id again, and the XML before and after the action's number when it is an input."""

    # The graph -------------------------------------------------------------------------------------------------

    def write(self) -> list[Written]:
        """Return all synapses of the graph, in their final order."""
        ranks = {resource.id: rank for rank, resource in enumerate(self.cluster.resources)}
        return in_order([_written(synapse, self._triggers) for synapse in self.select()], ranks)

    def select(self) -> list[Synapse]:
        """Find the actions that enter the graph. Those that could never be reached become unrunnable."""
        cluster = self.cluster
        for resource in cluster.resources:
            resource.add_to_graph(self.add)
        if any(_maintenance_changed(node) for node in cluster.nodes):
            pseudo_action(cluster, "maintenance_nodes").set(ALWAYS_IN_GRAPH)
        for action in reversed(cluster.actions):
            self.add(action)
        return completable(self.synapses)

    def head(self) -> str:
        """Return the graph's start tag without the closing bracket."""
        cluster, options = self.cluster, self.cluster.options
        attributes = {
            "cluster-delay": options.text(ClusterOptions.cluster_delay_ms),
            "fencing-timeout": options.text(ClusterOptions.fencing_timeout_ms),
            "failed-stop-offset": "INFINITY",
            "failed-start-offset": "INFINITY" if cluster.start_failure_fatal else "1",
            "batch-limit": options.text(ClusterOptions.batch_limit),
            "transition_id": "1",
        }
        if options.migration_limit > 0:
            attributes["migration-limit"] = options.text(ClusterOptions.migration_limit)
        if cluster.recheck_by is not None:
            attributes["recheck-by"] = str(cluster.recheck_by)
        return "<transition_graph" + _attributes(attributes)

    def add(self, action: Action) -> None:
        """Add a synapse for the action, if it belongs in the graph and has none yet."""
        if not action.has(DEDUPLICATED):
            _merge_inputs(action)
            action.set(DEDUPLICATED)
        if action.has(ADDED_TO_GRAPH) or not belongs_in_graph(action):
            return
        action.set(ADDED_TO_GRAPH)
        priority = max(action.priority, 0 if action.resource is None else action.resource.priority)
        lead, text = self._full_action(action) if self._with_text else ("", "")
        inputs = [relation for relation in action.before if input_belongs(action, relation)]
        for relation in inputs:
            relation.graphed = True
        self.synapses.append(Synapse(action, priority, lead, text, inputs))

    # One action ------------------------------------------------------------------------------------------------

    def _full_action(self, action: Action) -> tuple[str, str]:
        tag, lead, text = _identity(action)
        self._triggers[action.id] = action.id, lead, text
        inner: list[str] = []
        resource = action.resource
        if resource is not None and not action.has(PSEUDO):
            if _locks(action, resource):
                text += f' shutdown-lock="{resource.lock_time}"'
            inner.append(self._resource(resource))
        inner.append(self._parameters(action))
        if action.node is not None and (tag != "pseudo_event" or action.task == "stonith"):
            inner.extend(self._downed(action))
        if action.task == "maintenance_nodes" and action.has(PSEUDO):
            inner.append(self._maintenance())
        return lead, f"{text}>{''.join(inner)}</{tag}>"

    def _resource(self, resource: Resource) -> str:
        """Return the XML element that identifies the resource in each of its actions."""
        known = self._resources.get(resource)
        if known is None:
            known = f"<{resource.xml.tag}{_attributes(_resource_identity(resource))}/>"
            self._resources[resource] = known
        return known

    def _parameters(self, action: Action) -> str:
        attributes = {"crm_feature_set": FEATURE_SET, **action.extra}
        numbered: list[str] = []
        resource = action.resource
        if resource is not None:
            values: dict[str, str] = {}
            if action.node is not None:
                values = with_connection_address(resource, parameters(resource, action.node))
            elif resource.is_primitive:
                values = parameters(resource, None)
            for name, value in values.items():
                if name[:1].isdigit():
                    numbered.append(f"<param{_attributes({'name': name, 'value': value})}/>")
                elif name not in attributes:
                    attributes[name] = value
        for name, value in action.meta.items():
            if "#" not in name and ":" not in name:
                attributes.setdefault(meta_name(name), value)
        level = resource
        while level is not None:
            level.add_graph_meta(attributes)
            level = level.parent
        if resource is not None:
            add_guest_meta(action, attributes)
        for name in [name for name in attributes if not _is_attribute_name(name)]:
            numbered.append(f"<param{_attributes({'name': name, 'value': attributes.pop(name)})}/>")
        text = "".join(starmap(_attribute, sorted(attributes.items())))
        return f"<attributes{text}>{''.join(numbered)}</attributes>" if numbered else f"<attributes{text}/>"

    def _downed(self, action: Action) -> list[str]:
        node = action.node
        assert node is not None
        ids: list[str] = []
        if action.task == "do_shutdown":
            ids = [node.id]
        elif action.task == "stonith":
            if action.meta.get("stonith_action") in _FENCING:
                ids = [node.id, *(guest.id for guest in self._guests_on(node))]
        elif action.resource is not None and action.resource.is_remote_connection and action.task == "stop":
            migrating = any(
                relation.action.task == "migrate_from"
                and relation.action.resource is not None
                and relation.action.resource.id == action.resource.id
                for relation in action.before
            )
            if not migrating:
                ids = [action.resource.id]
        if not ids:
            return []
        return ["<downed>", *(f"<node{_attributes({'id': id})}/>" for id in ids), "</downed>"]

    def _guests_on(self, host: Node) -> list[Node]:
        """Return the guest nodes that run on `host`, and so go down when it is fenced.

        Return [] if the cluster has no remote nodes, which happens when <nodes> lists every guest as a member.
        """
        if not self.cluster.have_remote_nodes:
            return []
        connections = (r.id for r in host.running if r.is_remote_connection and r.launcher is not None)
        return [guest for id in connections if (guest := self.cluster.node(id)) is not None]

    def _maintenance(self) -> str:
        changed = [node for node in self.cluster.nodes if _maintenance_changed(node)]
        inner = "".join(
            f"<node{_attributes({'id': n.id, 'node_in_maintenance': '1' if n.maintenance else '0'})}/>" for n in changed
        )
        return f"<maintenance>{inner}</maintenance>"


def _written(synapse: Synapse, triggers: dict[int, tuple[int, str, str]]) -> Written:
    action = synapse.action
    inputs = [triggers[relation.action.id] for relation in synapse.inputs]
    resource, node = action.resource, action.node
    top = "" if resource is None else resource.outermost.id
    probe = None
    if resource is not None and node is not None and is_probe(action.task, action.interval_ms):
        probe = resource.id, node.id
    return Written(top, action.id, synapse.priority, synapse.lead, synapse.text, inputs, probe)


def _maintenance_changed(node: Node) -> bool:
    return node.is_remote_kind and node.maintenance is not node.remote_maintenance


@lru_cache(maxsize=4096)
def _is_attribute_name(name: str) -> bool:
    """Return True if a parameter's name can be an XML attribute name. Others are written as <param> elements."""
    return _ATTRIBUTE_NAME.fullmatch(name) is not None


def _attributes(attributes: dict[str, str]) -> str:
    return "".join(map(_attribute, attributes, attributes.values()))


@lru_cache(maxsize=65_536)
def _attribute(name: str, value: str) -> str:
    """Format one XML attribute. The result is cached, because a resource's actions share most of their attributes."""
    return f' {name}="{xml_attribute(value)}"'


def _merge_inputs(action: Action) -> None:
    """Sort the action's inputs by action id, and merge multiple inputs from the same action into one."""
    merged: list[Relation] = []
    latest_first = list(reversed(action.before))
    latest_first.sort(key=lambda relation: relation.action.id)
    for relation in latest_first:
        if merged and merged[-1].action is relation.action:
            merged[-1].flags |= relation.flags
            merged[-1].graphed = merged[-1].graphed or relation.graphed
        else:
            relation.graphed = False
            merged.append(relation)
    action.before = merged


def _tag(action: Action) -> str:
    if action.task == "stonith":
        return "pseudo_event" if action.has(PSEUDO) else "crm_event"
    if action.task in ("do_shutdown", "clear_failcount", "lrm_delete"):
        return "crm_event"
    return "pseudo_event" if action.has(PSEUDO) else "rsc_op"


def _identity(action: Action) -> tuple[str, str, str]:
    """Return the action's element name, its XML up to its number, and the identifying attributes after the number.

    As a side effect, add the action's node to its meta-attributes.
    """
    tag = _tag(action)
    lead = f'<{tag} mode="cib" id="' if action.task == "lrm_delete" else f'<{tag} id="'
    attributes: dict[str, str] = {"operation": action.task}
    resource = action.resource
    if resource is not None and resource.history_id is not None:
        attributes["operation_key"] = _history_key(action, resource.history_id)
        attributes["internal_operation_key"] = action.uuid
    else:
        attributes["operation_key"] = action.uuid
    node = action.node
    if node is not None and (tag != "pseudo_event" or action.task == "stonith"):
        attributes["on_node"] = node.name
        attributes["on_node_uuid"] = node.id
        router = router_of(action)
        if router is not None:
            attributes["router_node"] = router.name
        action.meta["on_node"] = node.name
        action.meta["on_node_uuid"] = node.id
    return tag, lead, '"' + _attributes(attributes)


def _history_key(action: Action, history_id: str) -> str:
    if action.task == "notify":
        return notify_key(history_id, action.meta.get("notify_type"), action.meta.get("notify_operation"))
    return operation_key(history_id, action.cancel_task or action.task, action.interval_ms)


def _locks(action: Action, resource: Resource) -> bool:
    if resource.lock_node is None or action.node is not resource.lock_node:
        return False
    # While the node shuts down, only the stop carries the lock. After its return, every action does.
    return not (resource.lock_node.shutdown and action.task != "stop")


def _resource_identity(resource: Resource) -> dict[str, str]:
    attributes: dict[str, str] = {}
    if resource.removed and resource.history_id is not None:
        attributes["id"] = resource.history_id
        attributes["long-id"] = resource.id
    elif not resource.unique:
        attributes["id"] = resource.xml_id
        other = resource.history_id
        attributes["long-id"] = other if other is not None and other != resource.xml_id else resource.id
    else:
        attributes["id"] = resource.id
    for name in ("class", "provider", "type"):
        value = resource.meta.get(name)
        if value is not None:
            attributes[name] = value
    return attributes


def write_graph(cluster: Cluster) -> tuple[str, list[Written]]:
    """Return the graph of a scheduled cluster: its start tag without the closing bracket, and its synapses in order."""
    writer = GraphWriter(cluster)
    head = writer.head()
    return head, writer.write()
