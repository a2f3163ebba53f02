# SPDX-License-Identifier: GPL-2.0-or-later
"""Finds valid configurations that behave differently than their authors probably expect.

The usual surprises: infinite scores that conflict, resources that move back and are interrupted, nodes that stay
banned, and failures that no monitor detects.
"""

from __future__ import annotations

from collections.abc import Iterator

from ha.cib.language import scores
from ha.cib.language.element import Element, children
from ha.cib.language.node_names import node_key
from ha.cib.language.options import ClusterOptions
from ha.cib.language.scores import INFINITY, MINUS_INFINITY
from ha.cib.model import unique_clones
from ha.cib.model.pacemaker_syntax import guard
from ha.client.problems import Problem, warning
from ha.config.validation.operations import has_recurring_monitor, unmonitored_text
from ha.config.without_effect import CIB_ATTRIBUTES
from ha.pe.core.status.failcounts import base_name
from ha.pe.model.cluster import Cluster, Resource
from ha.pe.view import primitives

SAFETY_OPTIONS = (
    *ClusterOptions.maintenance_mode.names, *ClusterOptions.no_quorum_policy.names,
    *ClusterOptions.fencing_enabled.names, *ClusterOptions.takeover_grace_ms.names,
)  # fmt: skip


def traps(cluster: Cluster) -> Iterator[Problem]:
    """Yield the traps. One that concerns several resources is reported once."""
    services = {
        base_name(one.id): one for one in primitives(cluster.resources) if not (one.fence_device or one.removed)
    }
    yield from _unmonitored(services)
    yield from _options_by_rule(cluster)
    yield from _differences_from_pacemaker(cluster.document.root)
    if len(cluster.nodes) > 1:
        yield from _devices_without_hosts(cluster)
        yield from _without_stickiness(services)
        yield from _banned_for_good(services)
        yield from _infinite_preferences(cluster)


def _differences_from_pacemaker(root: Element) -> Iterator[Problem]:
    for name, remedy in CIB_ATTRIBUTES.items():
        if root.get(name, "0") != "0":
            text = f"{name} of the CIB has no effect: nothing listens on port {root.get(name)}"
            yield warning("pacemaker-differs", [name], text, remedy)
    for key, breach in guard.breaches(root).items():
        text = f"{breach.element}: {breach.rule}"
        yield warning("beyond-schema", key[:1], text, "change it, or Pacemaker 3's tools reject a file with this CIB")
    for clone in unique_clones.anonymous_in_pacemaker_2(root):
        text = f"clone {clone.get('id')}: {unique_clones.DIFFERENCE}"
        yield warning("pacemaker-differs", [clone.get("id") or ""], text, unique_clones.REMEDY)


def _unmonitored(services: dict[str, Resource]) -> Iterator[Problem]:
    names = [name for name, resource in services.items() if not has_recurring_monitor(resource.operations)]
    if names:
        text = unmonitored_text(", ".join(names))
        yield warning("no-monitor", (), text, "give each a monitor: `monitor: 10s` in `ha config edit`", among=names)


def _options_by_rule(cluster: Cluster) -> Iterator[Problem]:
    section = cluster.document.section("crm_config")
    for properties in children(section, "cluster_property_set") if section is not None else ():
        names = [name for pair in children(properties, "nvpair") if (name := pair.get("name") or "") in SAFETY_OPTIONS]
        if names and children(properties, "rule"):
            name = properties.get("id") or ""
            remedy = "remove the rule, and run `ha option set NAME=VALUE` from a timer"
            risk = "Each node evaluates it by its own clock, so the nodes can disagree on what happens when one is lost"
            yield warning("option-by-rule", [name], f"{name} has a rule for {', '.join(names)}. {risk}", remedy)


def _devices_without_hosts(cluster: Cluster) -> Iterator[Problem]:
    """Report fence devices that share an agent and do not list their nodes.

    Such devices are usually one per node and ignore the target's name, so the wrong machine may be fenced.
    """
    by_agent: dict[str | None, set[str]] = {}
    for device in primitives(cluster.resources):
        sets = children(device.xml, "instance_attributes") if device.fence_device else ()
        names = {pair.get("name") for each in sets for pair in children(each, "nvpair")}
        if names and names.isdisjoint(("pcmk_host_list", "pcmk_host_map", "pcmk_host_check")):
            by_agent.setdefault(device.xml.get("type"), set()).add(base_name(device.id))
    topology = cluster.document.section("fencing-topology")
    for agent, ids in by_agent.items():
        devices = sorted(ids)
        if len(devices) > 1 and (topology is None or not children(topology, "fencing-level")):
            risk = "Unless their agent knows, any of them is tried for any node, and the wrong machine may be reset"
            text = f"fence devices that do not list the nodes they can fence: {', '.join(devices)}. {risk}"
            remedy = f"ha resource set {devices[0]} pcmk_host_list=NODE"
            yield warning("no-host-list", [agent or ""], text, remedy, among=devices)


def _without_stickiness(services: dict[str, Resource]) -> Iterator[Problem]:
    names = [name for name, one in services.items() if one.stickiness == 0 and not one.top.is_clone]
    if names:
        risk = "When a node comes back, resources may move to it, which interrupts them"
        remedy = "crm_attribute --type rsc_defaults --name resource-stickiness --update 1"
        yield warning("no-stickiness", (), f"resource-stickiness is 0: {', '.join(names)}. {risk}", remedy, among=names)


def _banned_for_good(services: dict[str, Resource]) -> Iterator[Problem]:
    names = [
        name for name, one in services.items() if one.ban_after_failures < INFINITY and one.failure_expiration_ms == 0
    ]
    if names:
        risk = "A node where one failed that often stays banned until a cleanup, and eventually no node is left"
        text = f"migration-threshold without failure-timeout: {', '.join(names)}. {risk}"
        remedy = f"crm_resource --resource {names[0]} --meta --set-parameter failure-timeout --parameter-value 10min"
        yield warning("no-failure-timeout", (), text, remedy, among=names)


def _infinite_preferences(cluster: Cluster) -> Iterator[Problem]:
    """Report INFINITY location scores that conflict with a ban or with stickiness, or that cause a failback."""
    section = cluster.document.section("constraints")
    against: dict[tuple[str, str], str] = {}
    preferred: list[tuple[str, str, str]] = []
    for constraint in children(section, "rsc_location") if section is not None else ():
        id, name, node = (constraint.get(key) or "" for key in ("id", "rsc", "node"))
        score = scores.parse_or(constraint.get("score"))
        if name and node and score <= MINUS_INFINITY:
            against[name, node_key(node)] = id
        elif name and node and score >= INFINITY:
            preferred.append((id, name, node))
    for id, name, node in preferred:
        resource = cluster.find(name)
        preference = f"{id} wants {name} on {node} with INFINITY"
        if ban := against.get((name, node_key(node))):
            text = f"{preference}, and {ban} forbids it there: the ban wins"
            remedy = f"delete one of them: ha constraint delete {id}"
        elif resource is not None and resource.stickiness >= INFINITY:
            text = f"{preference}, but resource-stickiness is INFINITY, too: it stays where it is"
            remedy = "make one of them finite"
        elif not id.startswith("cli-prefer-"):
            text = f"{preference}: whenever {node} comes back, it is moved there, which interrupts it"
            remedy = "a score below its resource-stickiness lets it stay where it is"
        else:
            continue
        yield warning("infinite-preference", [id], text, remedy)
