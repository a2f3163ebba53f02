# SPDX-License-Identifier: GPL-2.0-or-later
"""Finds the settings that are valid and have no effect. `ha.config.without_effect` has the lists."""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping

from msgspec.structs import replace

from ha.cib.language.element import Element, attribute_values, within
from ha.cib.language.option_sets import SET_TAG, overridden_options
from ha.cib.language.options import BY_NAME, ClusterOptions
from ha.cib.language.values import boolean
from ha.config import without_effect as lists
from ha.config.validation.attributes import META, place_of
from ha.config.validation.finding import Finding
from ha.config.validation.parameters import EVERY_FENCE_DEVICE, PARAMETERS
from ha.config.validation.tree import RESOURCE_TAGS, Pair, Tree, label

_PERCENTAGE = re.compile(r"[0-9]+(\.[0-9]+)? ?%|[1-9][0-9]*")
_OPERATION_META = {**lists.OPERATION, **lists.OPERATION_META}
_META_BY_HOLDER = {
    **dict.fromkeys(RESOURCE_TAGS, lists.RESOURCE_META),
    "rsc_defaults": {**lists.RESOURCE_META, **dict.fromkeys(lists.ONLY_FOR_FENCE_DEVICES, "set it on the device")},
    **dict.fromkeys(("op", "op_defaults"), _OPERATION_META),
    **dict.fromkeys(("alert", "recipient"), lists.ALERT_META),
}


def effect_findings(tree: Tree) -> Iterator[Finding]:
    """Yield a warning for each option, attribute and fence device parameter that is set and has no effect."""
    yield from _options(tree)
    yield from _utilization(tree)
    for location in tree.configuration.findall("constraints/rsc_location[@node='']"):
        text = f"constraint {label(location)} has no effect: its node is empty"
        yield Finding("warning", "no-effect", label(location), "node", text, remedy="name a node, or delete it")
    for holder in within(tree.configuration, *_META_BY_HOLDER):
        for pair in tree.pairs(holder, META):
            if not tree.is_used_elsewhere(pair):
                yield from _listed(holder, pair, _META_BY_HOLDER[holder.tag])
        if holder.tag == "op":
            for name, value in attribute_values(holder).items():
                yield from _listed(holder, Pair(name, value, ""), lists.OPERATION)
    for resource in tree.resources:
        yield from _misplaced(tree, resource)
        if (agent := tree.agent_of(resource)) is not None and agent.agent_class == "stonith":
            yield from _device_parameters(tree, resource)


def _options(tree: Tree) -> Iterator[Finding]:
    for section in tree.configuration.findall("crm_config"):
        overridden = {pair.get("id"): winner for pair, winner in overridden_options(section).items()}
        for pair in tree.pairs(section, SET_TAG):
            text = f"cluster option {pair.name} has no effect"
            if pair.name in lists.FORMER_OPTIONS:
                text += f": {lists.FORMER_OPTIONS[pair.name]}. Remove it when all nodes are upgraded"
            elif pair.name not in BY_NAME:
                continue
            elif not BY_NAME[pair.name].has_effect:
                text += ": it is accepted only for compatibility with Pacemaker"
                if BY_NAME[pair.name].default.endswith("%") and not _PERCENTAGE.fullmatch(pair.value):
                    text += f", where {pair.value!r} would be invalid: expected a percentage such as 80%"
                text += ". Remove it"
            elif pair.id in overridden:
                text += f": it is overridden by its other name, {overridden[pair.id]}. Remove one of them"
            else:
                continue
            yield Finding("warning", "no-effect", label(section), pair.name, text, value=pair.value, source_id=pair.id)


def _utilization(tree: Tree) -> Iterator[Finding]:
    """Yield one warning if resources have a utilization that no placement strategy reads."""
    options = (pair for section in tree.configuration.findall("crm_config") for pair in tree.pairs(section, SET_TAG))
    strategy = ClusterOptions.placement_strategy
    if any(pair.name in strategy.names and pair.value.lower() != strategy.default for pair in options):
        return
    for resource in (each for each in tree.resources if each.get("type") not in lists.SET_THEIR_UTILIZATION):
        if pair := next(tree.pairs(resource, "utilization"), None):
            text = f"{place_of(resource)}: utilization has no effect: placement-strategy is default"
            remedy = "run: ha option set placement-strategy=balanced"
            yield Finding("warning", "no-effect", "crm_config", "utilization", text, source_id=pair.id, remedy=remedy)
            return


def _misplaced(tree: Tree, resource: Element) -> Iterator[Finding]:
    """Yield the meta attributes that only another kind of resource reads."""
    pairs = [pair for pair in tree.pairs(resource, META) if not tree.is_used_elsewhere(pair)]
    if not pairs or resource.tag not in ("primitive", "group"):
        return
    clone = next(resource.iterancestors("clone", "master", "bundle"), None)
    is_guest = any(pair.name == "remote-node" for pair in tree.inherited_pairs(resource, META))
    for pair in pairs:
        if pair.name in lists.ONLY_FOR_CLONES and clone is None:
            yield _finding(resource, pair, "the resource is not a clone", "remove it, or set it on a clone")
        elif pair.name in lists.ONLY_FOR_CLONES and clone is not None and not _clone_agrees(tree, clone, pair):
            yield _inside_clone(resource, pair, clone)
        elif pair.name in lists.ONLY_FOR_GROUPS and resource.tag == "primitive":
            yield _finding(resource, pair, "the resource is not a group", "remove it, or set it on the group or clone")
        elif pair.name in lists.ONLY_FOR_GUESTS and not is_guest:
            yield _finding(resource, pair, "the resource has no remote-node", "remove it, or set remote-node")
        elif pair.name in lists.ONLY_FOR_FENCE_DEVICES and not _has_fence_device(tree, resource):
            yield _finding(resource, pair, "the resource is not a fence device", "set it on the fence device")


def _has_fence_device(tree: Tree, resource: Element) -> bool:
    agents = map(tree.agent_of, resource.iter("primitive"))
    return any(agent is not None and agent.agent_class == "stonith" for agent in agents)


def _inside_clone(resource: Element, pair: Pair, clone: Element) -> Finding:
    """Return the warning for a clone's option on the resource inside it. The scheduler reads one of them there too."""
    finding = _finding(resource, pair, "only the clone reads it", f"set it on {label(clone)}")
    if pair.name != "globally-unique":
        return finding
    text = f"{place_of(resource)}: globally-unique differs from its clone's, so the cluster may lose track of instances"
    return replace(finding, text=text, remedy=f"remove it here, and set it on {label(clone)}")


def _clone_agrees(tree: Tree, clone: Element, pair: Pair) -> bool:
    """Return True if a clone option on the resource inside `clone` only repeats what holds for the clone."""
    if clone.tag == "bundle":
        return True
    defaults = {"globally-unique": "false", "notify": "false", "promotable": str(clone.tag == "master").lower()}
    own = tree.values(clone, META).get(pair.name, defaults.get(pair.name))
    return own == pair.value or (boolean(own) is not None and boolean(own) == boolean(pair.value))


def _device_parameters(tree: Tree, device: Element) -> Iterator[Finding]:
    for pair in tree.pairs(device, PARAMETERS):
        if pair.name in lists.FENCE_DEVICE:
            yield _finding(device, pair, lists.FENCE_DEVICE[pair.name])
        elif pair.name.startswith("pcmk_") and pair.name not in EVERY_FENCE_DEVICE:
            yield _finding(device, pair, "the cluster knows no such parameter of fence devices")


def _listed(holder: Element, pair: Pair, reasons: Mapping[str, str]) -> Iterator[Finding]:
    if pair.name in reasons:
        yield _finding(holder, pair, reasons[pair.name])


def _finding(holder: Element, pair: Pair, reason: str, remedy: str = "") -> Finding:
    text = f"{place_of(holder)}: {pair.name} has no effect: {reason}"
    return Finding("warning", "no-effect", label(holder), pair.name, text, "", pair.value, pair.id, remedy=remedy)
