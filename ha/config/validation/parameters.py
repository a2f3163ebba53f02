# SPDX-License-Identifier: GPL-2.0-or-later
"""Checks that the agent of each primitive is installed, knows every parameter, and gets the required ones."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from functools import cache

from ha.cib.language.device_parameters import DEVICE
from ha.cib.language.element import Element
from ha.cib.language.value_types import FENCE_ACTIONS, FENCE_DEVICE
from ha.config.agents import Agent, AgentError, Catalog, Metadata, Parameter
from ha.config.misplaced import outside_meta
from ha.config.remote_nodes import REMOTE
from ha.config.spelling import VERY_SIMILAR, nearest
from ha.config.validation.finding import Finding, Severity
from ha.config.validation.remote_nodes import Whereabouts, meant_for_remote_nodes
from ha.config.validation.tree import Pair, Tree, label
from ha.lib.fence_packages import install_remedy
from ha.stonith.model.agent_metadata import SET_BY_STONITHD
from ha.stonith.model.device import FENCE_LEGACY, FENCE_WATCHDOG, NOT_OPTIONS, PORT
from ha.stonith.model.sbd import FENCE_SBD

EVERY_AGENT = frozenset({"trace_ra", "trace_file", "trace_dir", "OCF_CHECK_LEVEL"})
"""Parameters that every OCF agent accepts through the shell library, although its metadata does not list them."""
EVERY_FENCE_DEVICE = frozenset({
    *(parameter.name for parameter in DEVICE), *FENCE_DEVICE, *(f"pcmk_{action}_action" for action in FENCE_ACTIONS),
    *NOT_OPTIONS, "nodename", "priority",
})  # fmt: skip
WATCHDOG_AGENT = Agent("stonith", "", FENCE_WATCHDOG)
"""The cluster implements this agent and REMOTE itself, so they need not be installed."""
PARAMETERS = "instance_attributes"
_MEMBERS = ("primitive", "group")


def agent_findings(tree: Tree, catalog: Catalog, cluster_nodes: Sequence[str] = ()) -> Iterator[Finding]:
    """Yield the findings about agents and their parameters."""
    on_remote_nodes = cache(lambda: meant_for_remote_nodes(tree.configuration, cluster_nodes))
    catalog.load(agent for each in tree.primitives if (agent := tree.agent_of(each)) is not None)
    parents = {label(child): parent for parent in tree.resources for child in parent if child.tag in _MEMBERS}
    for primitive in tree.primitives:
        agent = tree.agent_of(primitive)
        if agent is None or agent == WATCHDOG_AGENT or (agent == REMOTE and not catalog.has(agent)):
            continue
        ancestors = list(_ancestors(primitive, parents))
        if not catalog.has(agent):
            if not any(each.tag == "bundle" for each in ancestors):  # there, the container has the agent
                whereabouts = on_remote_nodes().get(label(primitive))
                yield from _missing_agent(tree.definition_of(primitive), agent, catalog, whereabouts)
            continue
        try:
            metadata = catalog.metadata(agent)
        except AgentError as error:
            text = f"resource {label(primitive)}: its parameters were not checked: {error}"
            yield Finding("warning", "metadata", label(primitive), "type", text, value=str(agent))
            continue
        yield from _unknown_parameters(tree, primitive, agent, metadata)
        given = [*tree.inherited_pairs(primitive, PARAMETERS)]
        for holder in (*ancestors, *primitive.iter("op"), *tree.definition_of(primitive).iter("op")):
            given += tree.pairs(holder, PARAMETERS)
        yield from _missing_parameters(label(primitive), agent, metadata, {pair.name: pair.value for pair in given})


def _ancestors(resource: Element, parents: dict[str, Element]) -> Iterator[Element]:
    """Yield the group, and the clone or bundle, whose parameters the resource inherits."""
    parent = parents.get(label(resource))
    if parent is not None:
        yield parent
        if parent.tag == "group" and (outer := parents.get(label(parent))) is not None:
            yield outer


def _missing_agent(
    definition: Element, agent: Agent, catalog: Catalog, on_remote_nodes: Whereabouts | None
) -> Iterator[Finding]:
    """Yield an error, unless a remote node may have the agent. A likely typo gets a warning even then."""
    text = f"resource {label(definition)}: agent {agent} is not installed on this node"
    if on_remote_nodes is None and (remedy := install_remedy(agent.type)):
        yield Finding("error", "agent", label(definition), "type", text, value=str(agent), remedy=remedy)
        return
    suggestion = catalog.nearest(agent)
    if on_remote_nodes is None:
        yield Finding("error", "agent", label(definition), "type", text, suggestion, value=str(agent))
    elif on_remote_nodes == "preferably" or suggestion:
        text += ", so the resource can run only on nodes that have it"
        yield Finding("warning", "agent", label(definition), "type", text, suggestion, value=str(agent))


def _unknown_parameters(tree: Tree, primitive: Element, agent: Agent, metadata: Metadata) -> Iterator[Finding]:
    if agent.type == FENCE_LEGACY or agent.agent_class == "heartbeat":
        return  # they pass any parameter on
    common = EVERY_FENCE_DEVICE if agent.agent_class == "stonith" else frozenset()
    known = {parameter.name for parameter in metadata.parameters} | common
    known |= {"addr"} if agent == REMOTE else set()  # Pacemaker's undocumented alias of `server`
    current = {parameter.name for parameter in metadata.parameters if not parameter.deprecated} | common
    for holder in dict.fromkeys((primitive, tree.definition_of(primitive))):
        for pair in tree.pairs(holder, PARAMETERS):
            if pair.name not in known and not tree.is_used_elsewhere(pair):
                yield _unknown_parameter(label(holder), pair, agent, metadata, current)


def _unknown_parameter(resource: str, pair: Pair, agent: Agent, metadata: Metadata, current: set[str]) -> Finding:
    severity: Severity = "warning"
    suggestion = remedy = ""
    if pair.name in EVERY_AGENT or pair.name in metadata.undeclared_parameters:
        text = f"the metadata of {agent} does not list the parameter {pair.name!r}; it is passed on unchecked"
    else:
        text = f"{agent} has no parameter {pair.name!r}"
        is_cluster_parameter = pair.name.startswith(("pcmk_", "CRM_meta_"))
        suggestion = nearest(pair.name, current, VERY_SIMILAR) if is_cluster_parameter else nearest(pair.name, current)
        # stonithd passes the target's outlet as `port` even to an agent that does not declare it.
        is_outlet = agent.agent_class == "stonith" and pair.name in PORT
        if not is_outlet and (suggestion or not (is_cluster_parameter or _is_plugin(agent))):
            severity = "error"
        if not is_cluster_parameter and not nearest(pair.name, current, VERY_SIMILAR):
            remedy = outside_meta(pair.name)
            suggestion = "" if remedy else suggestion
    text = f"resource {resource}: {text}"
    return Finding(severity, "parameter", resource, pair.name, text, suggestion, source_id=pair.id, remedy=remedy)


def needed_parameters(agent: Agent, metadata: Metadata) -> list[Parameter]:
    """Return the parameters without which a new resource is refused."""
    return [] if _is_plugin(agent) else _missing(agent, metadata, {})


def _is_plugin(agent: Agent) -> bool:
    return agent.agent_class == "stonith" and not agent.type.startswith("fence_")


def _missing(agent: Agent, metadata: Metadata, given: dict[str, str]) -> list[Parameter]:
    names = {name for name, value in given.items() if value}
    if agent.agent_class == "stonith":
        names |= {*SET_BY_STONITHD, given.get("pcmk_host_argument", "")}
        if agent.type == FENCE_SBD:
            names.add("devices")  # stonithd takes them from sbd's configuration
    required = (each for each in metadata.parameters if each.must_be_given)
    return [each for each in required if names.isdisjoint((each.name, *each.old_names))]


def _missing_parameters(resource: str, agent: Agent, metadata: Metadata, given: dict[str, str]) -> Iterator[Finding]:
    for parameter in _missing(agent, metadata, given):
        summary = f" ({parameter.summary.rstrip('.')})" if parameter.summary else ""
        text = f"resource {resource}: {agent} requires the parameter {parameter.name!r}{summary}"
        # cluster-glue marks every parameter of a plug-in as required.
        yield Finding("warning" if _is_plugin(agent) else "error", "missing-parameter", resource, parameter.name, text)
