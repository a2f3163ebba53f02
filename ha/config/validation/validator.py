# SPDX-License-Identifier: GPL-2.0-or-later
"""Applies all rules of the validation to a configuration, and decides which findings are only warnings."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator

from msgspec.structs import replace

from ha.cib.language.element import Element
from ha.config.agents import Catalog
from ha.config.validation.abilities import ability_findings
from ha.config.validation.alerts import alert_findings
from ha.config.validation.attributes import meta_findings, option_findings, value_findings
from ha.config.validation.characters import character_findings
from ha.config.validation.checks import check_findings
from ha.config.validation.conflicts import conflict_findings, taken_address_findings
from ha.config.validation.constraints import colocated_tags, cyclic_orders, unused_templates
from ha.config.validation.databases import database_findings
from ha.config.validation.dlm import DlmFault, dlm_findings
from ha.config.validation.durations import duration_findings
from ha.config.validation.effects import effect_findings
from ha.config.validation.finding import Finding
from ha.config.validation.names import known_members, node_findings, resource_findings
from ha.config.validation.node_attributes import configuration_with, misspelt_node_attributes
from ha.config.validation.operations import operation_findings
from ha.config.validation.outlets import outlet_findings
from ha.config.validation.parameter_values import parameter_value_findings
from ha.config.validation.parameters import agent_findings
from ha.config.validation.preflight import preflight_findings
from ha.config.validation.remote_addresses import remote_address_findings
from ha.config.validation.remote_nodes import remote_node_findings
from ha.config.validation.required_links import link_findings
from ha.config.validation.tree import Tree

DEPENDS_ON_THE_CLUSTER = frozenset({"agent", "parameter", "missing-parameter", "meta", "option", "node"})
"""Kinds of findings that may be wrong for a file that belongs to another cluster."""


def validate(
    configuration: Element,
    catalog: Catalog,
    before: Element | None = None,
    *,
    nodes: Iterable[str] = (),
    offline: bool = False,
    with_cycles: bool = True,
    node_addresses: Collection[str] = (),
    dlm_fault: DlmFault | None = None,
) -> list[Finding]:
    """Return the findings for a `<configuration>` element.

    A mistake that the configuration `before` has too is only a warning, and is marked `existing`. `nodes` names cluster
    nodes that the CIB does not list yet. `offline` is for a CIB file: only unknown resources and bad values are errors.
    The search for order cycles is slow, so a caller that has made it already can turn off `with_cycles`.
    `node_addresses` are those of the cluster's own traffic. `dlm_fault` is asked only if a resource runs DLM, and never
    `offline`.
    """
    nodes = tuple(nodes)
    dlm_fault = None if offline else dlm_fault
    findings = list(_findings(configuration, catalog, nodes, before, with_cycles, node_addresses, dlm_fault))
    existing: set[tuple[str, ...]] = set()
    if findings and before is not None:
        former = _findings(before, catalog, nodes, None, with_cycles, node_addresses, dlm_fault)
        existing = {each.identity for each in former}
    weighed = []
    for finding in findings:
        if finding.identity in existing:
            weighed.append(replace(finding, severity="warning", existing=True))
        elif offline and finding.kind in DEPENDS_ON_THE_CLUSTER:
            weighed.append(replace(finding, severity="warning"))
        else:
            weighed.append(finding)
    return list(dict.fromkeys(weighed))


def validate_agents(configuration: Element, catalog: Catalog) -> list[Finding]:
    """Return only the findings about agents and their parameters, which takes less time."""
    return list(dict.fromkeys(agent_findings(Tree(configuration), catalog)))


def validate_node_attribute(node: str, name: str, value: str) -> list[Finding]:
    """Return the findings for one node attribute, such as a transient one, which no configuration has."""
    tree = Tree(configuration_with(node, name, value))
    return [*value_findings(tree), *misspelt_node_attributes(tree), *character_findings(tree.configuration)]


def _findings(
    configuration: Element,
    catalog: Catalog,
    nodes: tuple[str, ...],
    before: Element | None,
    with_cycles: bool,
    node_addresses: Collection[str],
    dlm_fault: DlmFault | None,
) -> Iterator[Finding]:
    tree = Tree(configuration)
    members = known_members(tree, nodes, before)
    yield from option_findings(tree)
    about_agents = list(agent_findings(tree, catalog, members))
    yield from about_agents
    yield from meta_findings(tree, catalog)
    yield from value_findings(tree)
    yield from duration_findings(tree)
    yield from operation_findings(tree)
    yield from check_findings(tree)
    yield from preflight_findings(tree)
    yield from link_findings(tree)
    yield from resource_findings(tree)
    yield from alert_findings(configuration)
    yield from colocated_tags(configuration)
    yield from unused_templates(configuration)
    yield from cyclic_orders(configuration) if with_cycles else ()
    yield from character_findings(configuration)
    yield from parameter_value_findings(tree, catalog)
    yield from conflict_findings(tree, catalog)
    yield from taken_address_findings(tree, node_addresses)
    yield from ability_findings(tree, catalog)
    yield from misspelt_node_attributes(tree)
    yield from node_findings(tree, members)
    yield from outlet_findings(tree, members)
    yield from database_findings(tree, members)
    yield from remote_node_findings(tree, members)
    yield from remote_address_findings(tree, members)
    yield from dlm_findings(tree, dlm_fault) if dlm_fault else ()
    unknown = {(each.element, each.key) for each in about_agents if each.kind == "parameter"}
    yield from (each for each in effect_findings(tree) if (each.element, each.key) not in unknown)
