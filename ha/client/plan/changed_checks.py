# SPDX-License-Identifier: GPL-2.0-or-later
"""Finds the checks that a change adds or alters, whether by a resource's own attributes, a template or a reference."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable

from lxml import etree
from lxml.etree import _Element as Element
from msgspec.structs import replace

from ha.cib.language.checks import ATTRIBUTES, KINDS
from ha.client.check.resource_checks import ResourceChecks
from ha.client.plan.model import ChangedCheck, Plan, Step, configured_name
from ha.pe.model.cluster import Cluster
from ha.pe.view import is_there, primitives, view_of

_TARGETS = frozenset(ATTRIBUTES[kind] for kind in KINDS)


def changed_checks(before: Element, after: Element, steps: Iterable[Step], now_s: int) -> tuple[ChangedCheck, ...]:
    """Return the valid checks that the CIB `after` has and `before` lacks. `steps` are the actions of the change."""
    if not _may_differ(before, after):
        return ()
    present, wanted = (view_of(etree.tostring(cib), now_s) for cib in (before, after))
    old, new = ResourceChecks(present).valid, ResourceChecks(wanted)
    running = _undisturbed(present, steps)
    cluster_nodes = [node.name for node in wanted.nodes if not node.is_remote_kind]
    found = []
    for name, check in new.valid.items():
        if check != old.get(name):
            others = new.possible_nodes[name] - running[name] if check.kind == "command" else frozenset()
            running_on = tuple(node for node in cluster_nodes if node in running[name])
            possible_on = tuple(node for node in cluster_nodes if node in others)
            possible_dcs = tuple(cluster_nodes) if check.has_http_keys else ()
            found.append(ChangedCheck(name, check, running_on, possible_on, possible_dcs))
    return tuple(found)


def with_secrets(shown: Plan, real: Plan, cib: Element, now_s: int) -> Plan:
    """Return the plan `shown`, which has masks for secrets, with the checks that the same change of `cib` really sets.

    A check that equals the stored one stays in the list. Otherwise the list would confirm a guess of its secret.
    """
    stored = ResourceChecks(view_of(etree.tostring(cib), now_s)).valid
    checks = stored | {each.resource: each.check for each in real.checks}
    unmasked = (replace(each, check=checks.get(each.resource, each.check)) for each in shown.checks)
    return replace(shown, checks=tuple(unmasked))


def _may_differ(before: Element, after: Element) -> bool:
    """Return False if there is no check or no resource changes. That is usual, and much faster than two views."""
    if all(pair.get("name") not in _TARGETS for pair in after.iterfind("configuration//nvpair")):
        return False
    old, new = (list(map(etree.tostring, cib.iterfind("configuration/resources"))) for cib in (before, after))
    return old != new or after.find("configuration/resources//*[@id-ref]") is not None


def _undisturbed(cluster: Cluster, steps: Iterable[Step]) -> dict[str, set[str]]:
    """Return the nodes on which each primitive runs as it will after the change.

    If the change restarts a service, for example on another port, the new check may be right and still fail now.
    """
    disturbed = {(configured_name(step.resource), step.node) for step in steps if _replaces_service(step)}
    nodes: dict[str, set[str]] = defaultdict(set)
    for each in primitives(cluster.resources):
        if not each.failed and each.pending_action not in ("start", "stop"):
            nodes[each.xml_id].update(
                node.name for node in each.active if is_there(node) and (each.xml_id, node.name) not in disturbed
            )
    return nodes


def _replaces_service(step: Step) -> bool:
    return step.operation in ("start", "stop", "reload", "reload-agent")
