# SPDX-License-Identifier: GPL-2.0-or-later
"""Checks the names and values that the cluster itself reads: options, meta attributes, durations and scores.

Operators and other tools may invent options and meta attributes. An unknown name is therefore an error only if it is
very like a known one, and a warning otherwise.
"""

from __future__ import annotations

from collections.abc import Collection, Iterator
from fnmatch import fnmatchcase

from msgspec.structs import replace

from ha.cib.language.acceptances import is_acceptance
from ha.cib.language.element import Element, within
from ha.cib.language.invalid_values import InvalidValue, invalid_configuration_values
from ha.cib.language.meta_attributes import (
    ALERT_META,
    LIMITS,
    OPERATION_META,
    RESOURCE_META,
)
from ha.cib.language.value_types import DURATION
from ha.config import misplaced
from ha.config.agents import Catalog
from ha.config.cluster_options import KNOWN_NAMES
from ha.config.days import duration_remedy
from ha.config.spelling import VERY_SIMILAR, nearest
from ha.config.validation.finding import Finding, Kind, Severity
from ha.config.validation.tree import RESOURCE_TAGS, Pair, Tree, label
from ha.config.without_effect import FORMER_OPTIONS, OPTIONS_OF_AGENTS
from ha.lrm.model.limits import LimitError, read_limits
from ha.pe.model.operation_rules import TRIAL

META = "meta_attributes"
META_WORDS = {name: (*row.type.words, *row.type.older_words) for name, row in RESOURCE_META.items() if row.type.words}
_KNOWN_META = {
    **dict.fromkeys((*RESOURCE_TAGS, "rsc_defaults"), RESOURCE_META),
    **dict.fromkeys(("op", "op_defaults"), OPERATION_META),
    **dict.fromkeys(("alert", "recipient"), ALERT_META),
}
_MISPLACED = {
    **dict.fromkeys(RESOURCE_TAGS, misplaced.ON_A_RESOURCE),
    "op": misplaced.ON_AN_OPERATION,
    "rsc_defaults": misplaced.IN_RESOURCE_DEFAULTS,
    "op_defaults": misplaced.IN_OPERATION_DEFAULTS,
}


def option_findings(tree: Tree) -> Iterator[Finding]:
    """Yield the unknown cluster options."""
    for section in tree.configuration.findall("crm_config"):
        for pair in tree.pairs(section, "cluster_property_set"):
            if pair.name in KNOWN_NAMES or is_acceptance(pair.name) or tree.is_used_elsewhere(pair):
                continue
            if pair.name in FORMER_OPTIONS:
                continue
            if not any(fnmatchcase(pair.name, pattern) for pattern in OPTIONS_OF_AGENTS):
                text = f"unknown cluster option {pair.name!r}"
                yield _unknown("option", section, pair, text, KNOWN_NAMES, misplaced.in_options(pair.name))


def meta_findings(tree: Tree, catalog: Catalog) -> Iterator[Finding]:
    """Yield the meta attributes that neither the cluster nor the resource's agent reads."""
    for holder in within(tree.configuration, *_KNOWN_META):
        known = _KNOWN_META[holder.tag]
        for pair in tree.pairs(holder, META):
            if pair.name in known or tree.is_used_elsewhere(pair) or _agent_reads(pair.name, holder, tree, catalog):
                continue
            text = f"{place_of(holder)}: unknown meta attribute {pair.name!r}"
            yield _unknown("meta", holder, pair, text, known, _move_from_meta(pair.name, holder, tree, catalog))


def _move_from_meta(name: str, holder: Element, tree: Tree, catalog: Catalog) -> str:
    """Return the remedy for an unknown meta attribute that is a parameter or a cluster option, or else ""."""
    agent = tree.agent_of(holder)
    if agent is not None and any(each.name == name for each in catalog.known_metadata(agent).parameters):
        return misplaced.move_to_params(name)
    return misplaced.outside_options_or_devices(name)


def value_findings(tree: Tree) -> Iterator[Finding]:
    """Yield the values that cannot be read as their type."""
    for invalid in invalid_configuration_values(tree.configuration):
        yield _invalid(invalid, invalid.words)
    for holder in within(tree.configuration, *RESOURCE_TAGS, "rsc_defaults"):
        for pair in tree.pairs(holder, META):
            if pair.value.lower() not in ("default", "#default"):
                yield from _meta_value_findings(holder, pair)


def _meta_value_findings(holder: Element, pair: Pair) -> Iterator[Finding]:
    words = META_WORDS.get(pair.name, ())
    if words and pair.value.lower() not in map(str.lower, words):
        expected = f"one of {', '.join(words)}"
        yield _invalid(InvalidValue(place_of(holder), pair.name, pair.value, expected, label(holder)), words)
    if pair.name == TRIAL:
        text = f"{place_of(holder)} has the settings of a trial, so a failed stop blocks it and fences no node"
        remedy = f"when the trial has ended, run: ha resource cleanup {label(holder)}"
        yield Finding("warning", "meta", label(holder), pair.name, text, remedy=remedy)
    if pair.name in LIMITS:
        try:
            read_limits({pair.name: pair.value})
        except LimitError as error:
            yield Finding("error", "value", label(holder), pair.name, f"{place_of(holder)}: {error}", value=pair.value)


def _invalid(invalid: InvalidValue, words: Collection[str]) -> Finding:
    suggestion = nearest(invalid.value, words)
    finding = Finding("error", "value", invalid.element, invalid.name, str(invalid), suggestion, value=invalid.value)
    if DURATION.expected in invalid.expected:
        finding = replace(finding, remedy=duration_remedy(invalid.value))
    return replace(finding, severity="warning") if _is_valid_in_pacemaker(invalid) else finding


def _is_valid_in_pacemaker(invalid: InvalidValue) -> bool:
    """Return True for a rule's operand, which is truncated or compared as text."""
    return invalid.tag == "expression"


def _unknown(kind: Kind, holder: Element, pair: Pair, text: str, known: Collection[str], move: str) -> Finding:
    """Return the finding for an unknown name. `move` is the remedy if the name is known in another place."""
    if remedy := _MISPLACED.get(holder.tag, {}).get(pair.name):
        return Finding("warning", kind, label(holder), pair.name, text, source_id=pair.id, remedy=remedy)
    is_typo = bool(nearest(pair.name, known, VERY_SIMILAR))
    if move and not is_typo:
        return Finding("warning", kind, label(holder), pair.name, text, source_id=pair.id, remedy=move)
    suggestion = nearest(pair.name, known)
    remedy = "the cluster ignores it: remove it, unless another program reads it"
    severity: Severity = "error" if is_typo else "warning"
    return Finding(severity, kind, label(holder), pair.name, text, suggestion, "", pair.id, remedy=remedy)


def _agent_reads(name: str, holder: Element, tree: Tree, catalog: Catalog) -> bool:
    """Return True if an agent that gets this meta attribute mentions it, and it is not one of ours with `_` for `-`."""
    if name.replace("_", "-") in _KNOWN_META[holder.tag]:
        return False
    users = list(holder.iter("primitive")) or tree.primitives
    agents = {agent for each in users if (agent := tree.agent_of(each)) is not None}
    return any(name.replace("-", "_") in catalog.known_metadata(agent).meta_attributes for agent in agents)


def place_of(holder: Element) -> str:
    """Return the holder of an attribute set as a message names it."""
    if holder.tag in RESOURCE_TAGS:
        return f"resource {label(holder)}"
    if holder.tag == "node":
        return f"node {holder.get('uname')}"
    names = {
        "crm_config": "cluster options",
        "op": "operation",
        "rsc_defaults": "resource defaults",
        "op_defaults": "operation defaults",
    }
    return f"{names.get(holder.tag, holder.tag)} {holder.get('id', '')}".strip()
