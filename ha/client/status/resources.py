# SPDX-License-Identifier: GPL-2.0-or-later
"""The state and the problems of each resource."""

from __future__ import annotations

from collections.abc import Collection, Iterator, Sequence

from ha.cib.language import notifications
from ha.cib.language.history import spares_node
from ha.cib.language.rules import evaluate
from ha.cib.language.values import is_true
from ha.client.problems import Problem, error, warning
from ha.client.status.carriers import remedy_for_link
from ha.client.status.instances import WantedInstances
from ha.client.status.model import InstanceState, ResourceState, ResourceStatus
from ha.client.status.remote_nodes import explained_connections, is_implicit
from ha.pe.core.check_retries import check_ban
from ha.pe.core.configuration.resources import target_role
from ha.pe.core.kinds.clone import Clone
from ha.pe.core.placement.stop_bans import banned_primitives
from ha.pe.core.status.failcounts import fail_count, failed_tasks, has_fail_counts, history_name
from ha.pe.degradations import degradations, servers_in_standby, why_not_promoted
from ha.pe.model.cluster import Cluster, Node, Resource
from ha.pe.model.roles import Role
from ha.pe.possible_nodes import relevant_failures
from ha.pe.view import (
    agent_name,
    is_blocked_by_failure,
    is_degraded,
    is_there,
    primitives,
    reason_of,
    serves_as_promoted,
    standby_remedy,
)

MAX_REASONS = 3
"""How many of its agents' reasons the problem of a clone quotes. `ha explain` has all."""


def resource_statuses(cluster: Cluster) -> tuple[ResourceStatus, ...]:
    """Return each primitive once, in the order of the configuration. A removed one is listed while it is active."""
    counter = WantedInstances(cluster)
    by_name: dict[str, list[Resource]] = {}
    for instance in primitives(cluster.resources):
        if instance.active or not instance.removed:
            by_name.setdefault(instance.xml_id, []).append(instance)
    disabled = {instance for resource in cluster.resources for instance in _stopped_by_operator(resource)}
    order = {node: number for number, node in enumerate(cluster.nodes)}
    statuses = []
    for name, instances in by_name.items():
        first = instances[0]
        running = sum(map(_is_running, instances))
        enabled = [each for each in instances if not (each.removed or each in disabled or cluster.stop_all)]
        wanted = complete = len(enabled)
        if enabled and isinstance(first.outermost, Clone):
            wanted = min(wanted, counter.count(first.outermost, running))
            complete = min(complete, wanted + counter.displaced(first.outermost, wanted))
        state = _state(instances)
        statuses.append(
            ResourceStatus(
                id=name,
                state=state,
                nodes=_names(instances, order),
                promoted=_names([each for each in instances if serves_as_promoted(each)], order),
                agent=agent_name(first),
                parent=None if first.parent is None else first.outermost.id,
                running=running,
                wanted=wanted,
                managed=not _is_unmanaged(first),
                description=first.xml.get("description") or "",
                implicit=is_implicit(first),
                displaced=complete - wanted,
                differing=_differing(instances, state, order) if len(instances) > 1 else (),
            )
        )
    return tuple(statuses)


def _names(instances: Sequence[Resource], order: dict[Node, int]) -> tuple[str, ...]:
    nodes = {node for instance in instances for node in instance.active}
    return tuple(node.name for node in sorted(nodes, key=order.__getitem__))


def _differing(
    instances: Sequence[Resource], overall: ResourceState, order: dict[Node, int]
) -> tuple[InstanceState, ...]:
    by_node: dict[Node, list[Resource]] = {}
    for instance in instances:
        for node in instance.active:
            by_node.setdefault(node, []).append(instance)
    states = (InstanceState(node.name, _state(by_node[node])) for node in sorted(by_node, key=order.__getitem__))
    return tuple(each for each in states if each.state != overall)


def _stopped_by_operator(resource: Resource) -> Iterator[Resource]:
    """Yield the primitives that target-role stops, and the members of a group that come after one."""
    if target_role(resource) is Role.STOPPED and (resource.is_primitive or resource.is_bundle):
        yield from primitives([resource])
        return
    is_after_stopped = False
    for child in resource.children:
        stopped = list(primitives([child]) if is_after_stopped else _stopped_by_operator(child))
        is_after_stopped = resource.is_group and bool(stopped)
        yield from stopped


def _is_reachable(node: Node) -> bool:
    return is_there(node) and not node.unclean


def _is_running(instance: Resource) -> bool:
    """Return True from the end of the start until the end of the stop, unless the instance has failed or is lost."""
    has_started = not instance.failed and instance.pending_action != "start"
    return has_started and any(map(_is_reachable, instance.active))


def _is_unmanaged(resource: Resource) -> bool:
    """Return True if the configuration makes the resource unmanaged, not merely the loss of its node."""
    return not resource.managed and not any(node.is_unreachable for node in resource.active)


def _state(instances: Sequence[Resource]) -> ResourceState:
    active = [each for each in instances if each.active]
    if any(map(is_blocked_by_failure, instances)):
        return "blocked"
    if any(_is_running(each) and each.pending_action != "stop" for each in active):
        return "started"
    if not active:
        return "stopped"
    if not any(_is_reachable(node) for each in active for node in each.active):
        return "unknown"
    if any(each.failed for each in active):
        return "failed"
    return "starting" if any(each.pending_action == "start" for each in active) else "stopping"


# Problems ------------------------------------------------------------------------------------------------------------


def resource_problems(cluster: Cluster, statuses: Sequence[ResourceStatus]) -> Iterator[Problem]:
    """Yield the problems of all resources. The instances of a clone may yield the same one."""
    explained = explained_connections(cluster)
    yield from _failures(cluster, explained)
    yield from _stop_bans(cluster)
    yield from (_blocked_problem(each.resource) for each in cluster.strays if each.is_blocked)
    yield from _degradations(cluster, explained)
    yield from _missing([each for each in statuses if each.id not in explained], has_quorum=cluster.quorate)
    failing_nodes = [node for node in cluster.nodes if has_fail_counts(node)]
    for instance in primitives(cluster.resources):
        yield from _instance_problems(instance, () if instance.id in explained else failing_nodes)
    for resource in cluster.resources:
        yield from _not_promoted(resource.bundled_resource or resource)
        yield from _without_notify(resource)
    yield from _manual_constraints(cluster)


def _missing(statuses: Sequence[ResourceStatus], *, has_quorum: bool) -> Iterator[Problem]:
    """Yield problems for resources that should run and do not. In a group, only the first missing member is named."""
    named: set[str] = set()
    for status in sorted(statuses, key=lambda each: each.implicit):
        if not status.is_missing or (status.parent or status.id) in named:
            continue
        named.add(status.parent or status.id)
        if status.running:
            text = f"only {status.running} of {status.wanted} instances of {status.id} are running"
        elif status.state == "unknown":
            state = "is not recovered yet" if has_quorum else "does not run here"  # another partition may run it
            text = f"{status.id} was last seen on {', '.join(status.nodes)} and {state}"
        elif status.state == "starting":
            text = f"{status.id} is still starting"
        else:
            text = f"{status.id} is not running"
        remedy = f"to see why: ha explain {status.id}"
        yield error("instances-missing" if status.running else "resource-not-running", [status.id], text, remedy)


def _failures(cluster: Cluster, skipped: Collection[str]) -> Iterator[Problem]:
    """Yield one problem for each operation of a resource that has failed."""
    failed: dict[tuple[str, str], dict[str, set[Node]]] = {}
    with_reason = {(each.resource_id, each.node) for each in cluster.failed if not is_degraded(each.element)}
    for failure in relevant_failures(cluster):
        if failure.resource_id in skipped:
            continue
        resource = cluster.find(failure.resource_id)
        name = failure.resource_id if resource is None else resource.xml_id
        if not is_degraded(failure.element):
            by_reason = failed.setdefault((name, str(failure.element.get("operation"))), {})
            by_reason.setdefault(reason_of(failure), set()).add(failure.node)
        elif resource is not None and (failure.resource_id, failure.node) not in with_reason:
            # A degraded result takes the place of the last failure, of which only the fail count remains.
            for task in failed_tasks(failure.node, history_name(resource)):
                failed.setdefault((name, task), {}).setdefault("the log has the reason", set()).add(failure.node)
    for (name, task), by_reason in failed.items():
        places = "; and ".join(f"on {_listed(cluster, nodes)}: {reason}" for reason, nodes in by_reason.items())
        where = set[Node]().union(*by_reason.values())
        remedy = remedy_for_link(cluster.find(name), where) or f"fix the cause, then: ha resource cleanup {name}"
        names = (node.name for nodes in by_reason.values() for node in nodes)
        yield warning("operation-failed", [name, task], f"{task} of {name} failed {places}", remedy, among=names)


def _stop_bans(cluster: Cluster) -> Iterator[Problem]:
    for name in banned_primitives(cluster):
        nodes = [node for node in cluster.nodes if name in node.stop_bans]
        is_final = all(node.stop_bans[name].is_final for node in nodes)
        rule = "may not run there" if is_final else "is started there only if no other node can run it"
        text = f"{name} is banned from {_listed(cluster, nodes)}, because its stop has failed there: it {rule}"
        remedy = f"fix the cause, then: ha resource cleanup {name}"
        yield warning("banned-after-stop", [name], text, remedy, among=(node.name for node in nodes))


def _degradations(cluster: Cluster, skipped: Collection[str]) -> Iterator[Problem]:
    """Yield a problem for each instance that is degraded now. The two have different ids, so that an accepted warning
    cannot cover the error.
    """
    for each in (each for each in degradations(cluster) if each.instance.id not in skipped):
        subjects = [each.instance.xml_id, each.node.name]
        if each.is_error:
            remedy = "fix the cause: the cluster does not recover from it. The error ends with the next monitor"
            yield error("resource-unavailable", subjects, each.text, remedy)
        else:
            remedy = "fix the cause; the warning ends with the next monitor"
            yield warning("resource-degraded", subjects, each.text, remedy)


def _listed(cluster: Cluster, nodes: Collection[Node]) -> str:
    """Return the nodes' names in the order of the configuration. The status has the order in which they joined."""
    return ", ".join(node.name for node in cluster.nodes if node in nodes)


def _instance_problems(instance: Resource, failing_nodes: Sequence[Node]) -> Iterator[Problem]:
    name = instance.xml_id
    if instance.blocked:
        yield _blocked_problem(instance)
    is_in_maintenance = instance.cluster.in_maintenance or any(node.maintenance for node in instance.active)
    if not instance.managed and not is_in_maintenance and not instance.blocked:
        yield unmanaged_problem(instance)
    if len(instance.active) > 1 and instance.migration_target is None:  # an instance of a clone is on one node, too
        text = f"{name} is active on several nodes: {_listed(instance.cluster, instance.active)}"
        remedy = f"to see what the cluster does: ha explain {name}"
        yield error("multiple-active", [name], text, remedy, among=(node.name for node in instance.active))
    threshold = instance.ban_after_failures
    if banned := [node for node in failing_nodes if 0 < threshold <= fail_count(node, instance)[0]]:
        yield _ban_problem(instance, banned)


def _blocked_problem(instance: Resource) -> Problem:
    name, cluster = instance.xml_id, instance.cluster
    failures = (each for each in cluster.failed if each.resource_id.partition(":")[0] == name)
    spared = {each.node for each in failures if spares_node(each.element)}
    nodes = _listed(cluster, spared)
    if not (nodes and cluster.fencing_enabled) or instance.removed:
        text = f"{name} is blocked: the cluster may not recover it automatically"
        remedy = f"find out where it runs and fix the cause, then: ha resource cleanup {name}"
    else:
        was_fenced = any(name in node.stop_bans for node in spared)
        history = "where it has never started, or is misconfigured"
        if was_fenced:
            history = "as it did before the last fencing"
        text = (
            f"{name} is blocked: its stop has failed on {nodes}, {history}. Fencing would not cure that, so no node "
            f"is fenced unless you stop the cluster on {nodes}"
        )
        remedy = (
            f"make sure that its parameters are right and that it does not run on {nodes}, "
            f"then: ha resource cleanup {name}"
        )
    return error("resource-blocked", [name], text, remedy)


def _ban_problem(instance: Resource, banned: Sequence[Node]) -> Problem:
    name, by_check = instance.xml_id, [node.name for node in banned if check_ban(instance, node)]
    lasting = [node.name for node in banned if node.name not in by_check]
    parts = [f"failed too often on {', '.join(lasting)} and may not run there"] if lasting else []
    parts += (
        [f"failed its check on {', '.join(by_check)} and runs there only if no other node is left"] if by_check else []
    )
    remedy = remedy_for_link(instance, banned) or f"fix the cause, then: ha resource cleanup {name}"
    return warning("failed-too-often", [name], f"{name} {'; it '.join(parts)}", remedy, among=[*lasting, *by_check])


def unmanaged_problem(resource: Resource) -> Problem:
    """Report unmanaged resources by where the meta attribute is set: on the resource, a parent or the defaults."""
    option = "maintenance" if resource.maintenance else "is-managed"
    pair = f"meta_attributes/nvpair[@name='{option}']"
    holder: Resource | None = resource
    while holder is not None and holder.xml.find(pair) is None:
        holder = holder.parent
    if holder is None and resource.cluster.document.root.find(f"configuration/rsc_defaults/{pair}") is not None:
        text = f"resources are not managed, because {option} is set in the resource defaults"
        remedy = f"crm_attribute --type rsc_defaults --name {option} --delete"
        return warning("unmanaged-by-default", [option], text, remedy)
    name = (holder or resource).xml_id
    text = f"{name} is not managed: the cluster does not start, stop or recover it"
    remedy = f"ha resource set {name} --meta {option}={'false' if resource.maintenance else 'true'}"
    return warning("resource-unmanaged", [name], text, remedy)


def _not_promoted(clone: Resource) -> Iterator[Problem]:
    """Report promotable clones that run without a promoted instance. Such a database accepts no writes."""
    if not (isinstance(clone, Clone) and clone.promotable and clone.promoted_max) or target_role(clone) is not None:
        return
    running = [each for each in primitives([clone]) if each.active]
    if running and not any(map(serves_as_promoted, running)):
        name = clone.outermost.id
        standbys = servers_in_standby(clone)
        remedies = [f"to get the server on {node.name} back: {standby_remedy(node)}" for node in standbys]
        remedy = "; ".join([*remedies, f"to see the promotion scores: ha explain {name}"])
        reasons = [f"on {', '.join(nodes)}: {reason}" for reason, nodes in why_not_promoted(clone).items()]
        text = "; ".join([f"no instance of {name} is promoted", *reasons[:MAX_REASONS]])
        if standbys:
            text += f"; a promotion may need the server on {_listed(clone.cluster, standbys)}, which is in standby"
        yield error("not-promoted", [name], text, remedy)


def _without_notify(clone: Resource) -> Iterator[Problem]:
    """Report a clone whose agent needs notifications and gets none. Its monitors succeed all the same."""
    if not isinstance(clone, Clone) or is_true(clone.meta.get("notify")):
        return
    for member in (each for each in primitives(clone.children[:1]) if each.agent in notifications.AGENTS):
        parameters: dict[str, str] = {}
        clone.cluster.read_attributes(member.xml, "instance_attributes", parameters)
        if found := notifications.without_notify(clone.id, member.agent, parameters, is_promotable=clone.promotable):
            yield warning("missing-parameter", [clone.id, "notify"], *found)


def _manual_constraints(cluster: Cluster) -> Iterator[Problem]:
    """Report moves and bans, which stay in effect until the operator clears them or their lifetime ends."""
    for constraint in cluster.document.root.iterfind("configuration/constraints/rsc_location"):
        name, resource = str(constraint.get("id")), str(constraint.get("rsc"))
        if not name.startswith(("cli-prefer-", "cli-ban-")):
            continue
        node = constraint.get("node") or next((each.get("value", "") for each in constraint.iter("expression")), "")
        given = cluster.rule_input()
        given.node_attributes = {"#uname": node}
        if not all(evaluate(rule, given) for rule in constraint.iterfind("rule")):
            continue  # its lifetime is over
        what = "is banned from" if name.startswith("cli-ban-") else "was moved to"
        remedy = f"when that is no longer needed: ha resource clear {resource}"
        yield warning("placed-by-hand", [resource, node, name], f"{resource} {what} {node} by hand ({name})", remedy)
