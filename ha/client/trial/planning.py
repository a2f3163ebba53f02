# SPDX-License-Identifier: GPL-2.0-or-later
"""Decides whether a trial can run, on which node, and which resources it must keep stopped. Raises ClientError."""

from __future__ import annotations

import copy
import time
from collections.abc import Collection

from lxml import etree
from lxml.etree import _Element as Element
from msgspec.structs import replace

from ha.cib.language import scores
from ha.cib.model.sections import configuration_of
from ha.client import changes
from ha.client.editing import fence_guard
from ha.client.errors import ClientError
from ha.client.exit_codes import Exit
from ha.client.plan.model import Plan, configured_name
from ha.client.proposals import enumerate_names
from ha.client.trial import settings
from ha.client.trial.settings import Lock, Setup
from ha.lib import proc
from ha.lib.errors import with_remedy
from ha.pe import view
from ha.pe.core.configuration.operations import is_fencing_class
from ha.pe.explain.account import node_account
from ha.pe.explain.causes import root_causes, sentence
from ha.pe.explain.recorded_run import Judgement, judge, lineage, planned_nodes
from ha.pe.model.cluster import Cluster, Node, Resource
from ha.pe.model.roles import Role, parse_role
from ha.root import Root


def primitive_ids(resource: Resource) -> tuple[str, ...]:
    return tuple(dict.fromkeys(each.xml_id for each in view.primitives([resource])))


def parts_of(cluster: Cluster, primitives: Collection[str]) -> list[Resource]:
    """Return all instances of these primitives."""
    return [each for each in view.primitives(cluster.resources) if each.xml_id in primitives]


def is_alive(root: Root, cluster: Cluster, lock: Lock) -> bool:
    """Return True unless the trial's lease has expired, or its process or node is known to be gone."""
    node = cluster.node(lock.node)
    if lock.until_s <= time.time() or node is None or not view.is_there(node):
        return False
    return node is not cluster.node(root.node_name()) or proc.Process(lock.pid).exists()


def ended_locks(root: Root, configuration: Element, resource: Resource) -> set[Lock]:
    """Return the locks that earlier trials have left in a resource's group or clone. Fails (75) if one still runs."""
    found = settings.locks(configuration, primitive_ids(resource.outermost))
    for lock in found:
        if is_alive(root, resource.cluster, lock):
            raise ClientError(
                Exit.TRY_AGAIN,
                f"{resource.outermost.id} is on trial, by process {lock.pid} on {lock.node}",
                f"try again when that has ended. If it was killed, the trial ends within {settings.LEASE_S} s",
            )
    return found


def setup_for(root: Root, cib: Element, resource: Resource) -> Setup:
    """Return the setup, still without a node, if the resource is of a kind and in a state that allows a trial."""
    name, parts, primitives = resource.xml_id, list(view.instances(resource)), primitive_ids(resource)
    if any(map(is_fencing_class, parts)):
        raise ClientError(Exit.USAGE, f"{name} is a fence device", f"to test it, run: ha fencing drill {name}")
    if resource.outermost.is_bundle or any(
        each.is_remote_connection or each.launcher is not None or "remote-node" in each.meta for each in parts
    ):
        text = f"cannot try {name}: the failure of a bundle, a guest or a remote connection is recovered by fencing it"
        raise ClientError(Exit.UNIMPLEMENTED, text)
    if resource.removed or not parts:
        raise ClientError(Exit.NO_SUCH_OBJECT, f"cannot try {name}: it is deleted or has no instances")
    is_abandoned = bool(ended_locks(root, configuration_of(cib), resource))
    require_unblocked(parts, Exit.UNSAFE)
    if not all(each.managed for each in parts):
        raise ClientError(
            Exit.UNSATISFIED, f"cannot try {name}: it is blocked, unmanaged or in maintenance", "see ha status"
        )
    if not resource.cluster.quorate and resource.cluster.options.no_quorum_policy != "ignore":
        raise ClientError(Exit.QUORUM, f"cannot try {name}: this partition has no quorum", "see ha status")
    if not is_abandoned:
        require_disabled(name, parts)
    placed = resource.outermost.id if resource.outermost.is_clone else resource.id
    return Setup(primitives, placed, "Unpromoted" if resource.top.promotable else "Started")


def require_disabled(name: str, parts: list[Resource]) -> None:
    nodes = enumerate_names(node.name for each in parts for node in each.active if not each.failed)
    if nodes or parse_role(parts[0].meta.get("target-role")) is not Role.STOPPED:
        state = f"running on {nodes}" if nodes else "enabled"
        text = f"{name} is {state}, and only a stopped resource can be tried"
        raise ClientError(Exit.UNSAFE, text, f"first run: ha resource stop {name}")


def require_unblocked(parts: list[Resource], code: int) -> None:
    if blocked := fence_guard.blocked(parts):
        raise ClientError(code, "\n".join(map(str, blocked.values()))).quoting(each.remedy for each in blocked.values())


def allowed_nodes(cib: Element, setup: Setup) -> list[tuple[Resource, Node]]:
    """Return each primitive with each node that its location constraints allow, now or after a failover."""
    cluster = judge(etree.tostring(cib), int(time.time())).cluster
    found = []
    for name in setup.primitives:
        part = parts_of(cluster, [name])[0]
        totals = dict.fromkeys((node.id for node in cluster.nodes if cluster.symmetric), 0)
        related = set(lineage(part))
        for location in cluster.locations:
            for each in location.candidates if location.resource in related and location.role is Role.UNKNOWN else ():
                totals[each.node.id] = scores.add(totals.get(each.node.id, 0), each.score)
        found += [(part, node) for node in cluster.nodes if totals.get(node.id, -1) >= 0 and not node.is_bundle_node]
    return found


def place(root: Root, cib: Element, lock: Lock, setup: Setup, node: str | None) -> tuple[Setup, Plan]:
    """Return the complete setup and the plan of the start, on `node` or else on the best one that disturbs nothing."""
    free = _judged(cib, lock, setup)
    chosen = [name for each in parts_of(free.cluster, setup.primitives) for name in planned_nodes(free.cluster, each)]
    if node is None and not chosen:
        raise _no_start(free, lock, setup)
    refusals = []
    for name in [node] if node else dict.fromkeys((*chosen, *(each.name for each in free.cluster.nodes))):
        try:
            return _place_on(root, cib, lock, replace(setup, node=name))
        except ClientError as error:
            if error.code not in (Exit.UNSATISFIED, Exit.UNSAFE):
                raise
            refusals.append(error)
    raise refusals[0]


def _place_on(root: Root, cib: Element, lock: Lock, setup: Setup) -> tuple[Setup, Plan]:
    def planned(wanted: Setup) -> Plan:
        return changes.plan_edit(
            root, lambda new: settings.put(configuration_of(new), lock, wanted, "running"), cib=cib
        )

    plan = planned(setup)
    started = {configured_name(step.resource) for step in plan.steps if step.operation == "start"}
    if not started.issuperset(setup.primitives):
        raise _no_start(_judged(cib, lock, setup), lock, setup)
    if others := started.difference(setup.primitives):
        parts = parts_of(view.view_of(etree.tostring(cib), int(time.time())), others)
        setup = replace(setup, kept_stopped=tuple(sorted(others - {each.xml_id for each in parts if each.active})))
        plan = planned(setup)
    if effects := [
        " ".join(filter(None, (step.operation, step.resource, "on", step.node)))
        for step in plan.steps
        if not step.is_minor and configured_name(step.resource) not in setup.primitives
    ]:
        text = f"cannot try {setup.placed} on {setup.node}: the cluster would also {enumerate_names(effects)}"
        raise ClientError(Exit.UNSAFE, text, f"see ha constraint list {setup.placed}")
    return setup, plan


def _judged(cib: Element, lock: Lock, setup: Setup) -> Judgement:
    after = copy.deepcopy(cib)
    settings.put(configuration_of(after), lock, setup, "running")
    return judge(etree.tostring(after), int(time.time()))


def _no_start(judged: Judgement, lock: Lock, setup: Setup) -> ClientError:
    """Return the error for a resource that would not start, with the causes other than the trial's own ban."""
    causes = {
        with_remedy(sentence(part.xml_id, cause), cause.remedy): cause.remedy
        for part in parts_of(judged.cluster, setup.primitives)
        for cause in root_causes(judged, part)
        if not any(lock.id in subject for subject in cause.subjects)
        and (not setup.node or not cause.nodes or setup.node in cause.nodes)
    }
    if not causes and (node := judged.cluster.node(setup.node)) is not None:
        account = node_account(judged, parts_of(judged.cluster, setup.primitives)[0], node)
        causes = {each.reason: "" for each in account.terms if each.score.startswith("-")} or {account.reason: ""}
    text = f"cannot try {setup.placed}: the cluster would not start it" + (f" on {setup.node}" if setup.node else "")
    return ClientError(Exit.UNSATISFIED, "\n  ".join((text, *causes))).quoting(causes.values())
