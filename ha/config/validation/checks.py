# SPDX-License-Identifier: GPL-2.0-or-later
"""Finds the checks of resources that are invalid, or that the cluster would not run as their author expects."""

from __future__ import annotations

from collections.abc import Iterator

from ha.cib.language.attribute_sets import unconditional_values
from ha.cib.language.checks import ATTRIBUTES, KINDS, Check, CheckError, consults_check, read_check
from ha.cib.language.element import Element, within
from ha.cib.language.references import References
from ha.cib.language.rules import Resolve
from ha.cib.language.values import interval_ms, milliseconds
from ha.config.remote_nodes import REMOTE
from ha.config.validation.attributes import META, place_of
from ha.config.validation.finding import Finding
from ha.config.validation.tree import Pair, Tree, label
from ha.pe.core.configuration.operations import DEFAULT_TIMEOUT_MS
from ha.pe.model.operation_rules import is_enabled
from ha.pe.model.resource_rules import merge_template, operations_of


def check_findings(tree: Tree) -> Iterator[Finding]:
    for holder in within(tree.configuration, "group", "clone", "master", "bundle", "rsc_defaults"):
        for pair in tree.pairs(holder, META):
            if pair.name in ATTRIBUTES.values():
                yield _without_effect(holder, pair, "a check is not inherited", "set it on the primitive resource")
    resolve = References(tree.configuration).resolve
    for resource in tree.primitives:
        pairs = [pair for pair in tree.inherited_pairs(resource, META) if pair.name in ATTRIBUTES.values()]
        if given := [pair for pair in pairs if pair.value]:
            yield from _resource_findings(tree, resource, given, resolve)
        elif pairs:
            yield _without_effect(resource, pairs[0], "it is empty, so there is no check", "set it, or remove it")


def _resource_findings(tree: Tree, resource: Element, pairs: list[Pair], resolve: Resolve) -> Iterator[Finding]:
    targets = [pair for pair in pairs if pair.name in map(ATTRIBUTES.get, KINDS)]
    agent, template = tree.agent_of(resource), tree.definition_of(resource)
    merged = resource if template is resource else merge_template(resource, template)
    if not targets:
        yield _without_effect(resource, pairs[0], "it has no check", "set check-http, check-tcp or check-command")
    elif agent is not None and (agent.agent_class == "stonith" or agent == REMOTE):
        yield _without_effect(resource, targets[0], "fence devices and connections are not checked", "remove it")
    elif next(resource.iterancestors("bundle"), None) is not None:
        yield _without_effect(resource, targets[0], "no check can run inside a bundle", "use the agent's own monitor")
    else:
        values = unconditional_values(merged, META, resolve)
        try:
            check = read_check(values)
        except CheckError as error:
            name = ATTRIBUTES[error.key]
            source = next(pair.id for pair in pairs if pair.name == name)
            yield Finding("error", "value", label(resource), name, f"{place_of(resource)}: {error}", source_id=source)
        else:
            if check is not None:
                yield from _monitor_findings(tree, merged, check, ATTRIBUTES["timeout"] in values, resolve)


def _monitor_findings(
    tree: Tree, resource: Element, check: Check, has_timeout: bool, resolve: Resolve
) -> Iterator[Finding]:
    name, place = label(resource), place_of(resource)
    intervals = ((op, interval_ms(op.get("interval"))) for op in operations_of(resource, resolve) if is_enabled(op))
    monitors = [op for op, interval in intervals if interval and consults_check(op.get("name", ""), interval)]
    if not monitors:
        text = f"{place}: its check runs only at a start, because it has no recurring monitor"
        remedy = f"run: ha resource set {name} --monitor 10s"
        yield Finding("warning", "no-effect", name, ATTRIBUTES[check.kind], text, remedy=remedy)
    elif has_timeout and any(0 < _timeout_ms(tree, op) < check.timeout_ms for op in monitors):
        text = f"{place}: its monitor's timeout ends the check before check-timeout does"
        yield Finding("warning", "no-effect", name, ATTRIBUTES["timeout"], text, remedy="raise the monitor's timeout")


def _timeout_ms(tree: Tree, op: Element) -> int:
    """Return an operation's timeout. Of several that rules choose between, the longest counts."""
    for holder in (op, *tree.configuration.findall("op_defaults")):
        in_sets = [pair.value for pair in tree.pairs(holder, META) if pair.name == "timeout"]
        if texts := [holder.get("timeout", "")] if holder.get("timeout") else in_sets:
            return max(milliseconds(text) or 0 for text in texts)
    return DEFAULT_TIMEOUT_MS


def _without_effect(holder: Element, pair: Pair, reason: str, remedy: str) -> Finding:
    text = f"{place_of(holder)}: {pair.name} has no effect: {reason}"
    return Finding("warning", "no-effect", label(holder), pair.name, text, source_id=pair.id, remedy=remedy)
