# SPDX-License-Identifier: GPL-2.0-or-later
"""Finds the preflights that are invalid, or that no drill would run."""

from __future__ import annotations

from collections.abc import Iterator

from ha.cib.language.attribute_sets import unconditional_values
from ha.cib.language.element import Element, within
from ha.cib.language.preflight import ATTRIBUTES, PreflightError, read_preflight
from ha.cib.language.references import References
from ha.cib.language.rules import Resolve
from ha.config.remote_nodes import REMOTE
from ha.config.validation.attributes import META, place_of
from ha.config.validation.finding import Finding
from ha.config.validation.tree import Pair, Tree, label
from ha.pe.model.resource_rules import merge_template

_NAMES = frozenset(ATTRIBUTES.values())


def preflight_findings(tree: Tree) -> Iterator[Finding]:
    for holder in within(tree.configuration, "group", "clone", "master", "bundle", "rsc_defaults"):
        for pair in (each for each in tree.pairs(holder, META) if each.name in _NAMES):
            yield _without_effect(holder, pair, "a preflight is not inherited", "set it on the primitive resource")
    resolve = References(tree.configuration).resolve
    for resource in tree.primitives:
        if pairs := [each for each in tree.inherited_pairs(resource, META) if each.name in _NAMES and each.value]:
            yield from _resource_findings(tree, resource, pairs, resolve)


def _resource_findings(tree: Tree, resource: Element, pairs: list[Pair], resolve: Resolve) -> Iterator[Finding]:
    agent, template = tree.agent_of(resource), tree.definition_of(resource)
    is_bundled = next(resource.iterancestors("bundle"), None) is not None
    if is_bundled or (agent is not None and (agent.agent_class == "stonith" or agent == REMOTE)):
        reason = "a resource drill leaves out fence devices, connections and bundles"
        yield _without_effect(resource, pairs[0], reason, "remove it")
        return
    merged = resource if template is resource else merge_template(resource, template)
    try:
        read_preflight(unconditional_values(merged, META, resolve))
    except PreflightError as error:
        name = ATTRIBUTES[error.key]
        source = next((pair.id for pair in pairs if pair.name == name), "")
        yield Finding("error", "value", label(resource), name, f"{place_of(resource)}: {error}", source_id=source)


def _without_effect(holder: Element, pair: Pair, reason: str, remedy: str) -> Finding:
    text = f"{place_of(holder)}: {pair.name} has no effect: {reason}"
    return Finding("warning", "no-effect", label(holder), pair.name, text, source_id=pair.id, remedy=remedy)
