# SPDX-License-Identifier: GPL-2.0-or-later
"""The root causes that keep a resource from running, each with its remedy.

A cause holds for the whole cluster, for the resource, or for one node. A stopped dependency is not a root cause: the
search continues with that dependency.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Iterator, Sequence

from msgspec import Struct
from msgspec.structs import replace

from ha.cib.language.drbd_bans import drbd_bans_in, holders_of_current_data
from ha.cib.language.history import NOT_INSTALLED, Execution
from ha.cib.language.scores import INFINITY
from ha.pe.core.placement import stop_bans
from ha.pe.core.placement.node_scores import NODE_STATE
from ha.pe.degradations import promotion_obstacles, replica_messages, servers_in_standby
from ha.pe.explain.account import cause_in_words, constraint_named
from ha.pe.explain.recorded_run import GROUP_MEMBERS, Judgement, lineage, reaches
from ha.pe.model.action import ASYMMETRIC, MIN_RUNNABLE, RUNNABLE, UNRUNNABLE_FIRST_BLOCKS, newest_action
from ha.pe.model.cluster import Action, Node, Resource
from ha.pe.model.node import available
from ha.pe.model.reasons import counting
from ha.pe.model.roles import Role
from ha.pe.view import agent_name, is_in_maintenance, is_there, primitives, reason_of, standby_remedy, start_remedy

MAX_NAMED_DEPENDENCIES = 5
_BLOCKING = UNRUNNABLE_FIRST_BLOCKS | MIN_RUNNABLE | ASYMMETRIC
_FAILURE_RULES = (
    "fatal error", "hard error", "masked probe failure", "migration-threshold", "not installed", "on-fail=migrate",
    "stop failed", stop_bans.CAUSE,
)  # fmt: skip


class Cause(Struct, frozen=True):
    """One reason why a resource does not run."""

    text: str
    remedy: str
    code: str
    """The kind of cause. It is the code of the problem that a rehearsal reports."""
    subjects: tuple[str, ...] = ()
    """What it is about, apart from `nodes` and `through`."""
    nodes: tuple[str, ...] = ()
    """The nodes on which the cause applies. Empty if it applies on all."""
    through: tuple[str, ...] = ()
    """The ids in the chain of stopped dependencies that leads to the cause, nearest first."""


def root_causes(judged: Judgement, resource: Resource) -> list[Cause]:
    """Return the reasons why parts of the resource will not run, or are waiting for a lost node. Empty if all of it
    runs.
    """
    queue: deque[tuple[Resource, tuple[str, ...]]] = deque((part, ()) for part in primitives([resource]))
    seen = set(primitives([resource]))
    found: dict[tuple[str, str], Cause] = {}
    while queue:
        part, through = queue.popleft()
        for cause in _causes(judged, part):
            if isinstance(cause, Cause):
                known = found.setdefault((cause.text, cause.remedy), replace(cause, through=through))
                found[cause.text, cause.remedy] = replace(known, nodes=tuple(dict.fromkeys(known.nodes + cause.nodes)))
                continue
            for needed in primitives([cause]):
                if needed not in seen:
                    seen.add(needed)
                    queue.append((needed, (*through, needed.xml_id)))
    return list(found.values())


def sentence(resource_id: str, cause: Cause) -> str:
    """Format a cause as a sentence that includes its nodes and its chain of dependencies."""
    text = f"on {', '.join(cause.nodes)}: {cause.text}" if cause.nodes else cause.text
    if not cause.through:
        return text
    *between, last = cause.through
    named = ", ".join(between[:MAX_NAMED_DEPENDENCIES]) + (", ..." if len(between) > MAX_NAMED_DEPENDENCIES else "")
    return f"{resource_id} depends on {last}{f' (through {named})' if between else ''}; {text}"


def _causes(judged: Judgement, part: Resource) -> Iterator[Cause | Resource]:
    """Yield the direct causes that keep one primitive from running, and the stopped resources that it depends on."""
    if part.removed:
        return
    nodes = judged.cluster.nodes
    is_placed = any(reaches(part, node) for node in nodes)
    if is_placed and any(is_there(node) and not node.unclean for node in part.active) and not part.blocked:
        yield from _not_promoted(judged, part)
        return
    yield from _lost_nodes(judged)
    if is_placed and not part.blocked:
        return
    general = [*_of_cluster(judged, part), *_of_resource(judged, part)]
    yield from general
    if general:
        return
    start = newest_action(part, "start")
    if part.assigned is not None and start is not None and not start.has(RUNNABLE):
        yield from _blockers(start)
        yield from _clones_before(judged, part)
        yield from _companions(part)
        for node in nodes:
            if node.pending:  # a start waits for the probe there
                yield from (replace(cause, nodes=(node.name,)) for cause in _node_state(node))
        return
    if judged.reasons.refusals(part):
        yield from _clones_before(judged, part)
    for node in nodes:
        if _is_candidate(part, node):
            yield from (
                replace(found, nodes=(node.name,)) if isinstance(found, Cause) else found
                for found in _on_node(judged, part, node)
            )


def _is_candidate(part: Resource, node: Node) -> bool:
    """Return False for a node that the resource can never have, so that it is no cause."""
    if part.is_remote_connection and node.is_remote_kind:
        return False
    if node.is_bundle_node:
        return part.top.is_clone and part.is_bundled and node.id in part.allowed
    return node.remote is None or node.remote.launcher is not part


def _lost_nodes(judged: Judgement) -> Iterator[Cause]:
    for node in judged.cluster.nodes:
        confirm = f"make sure that it is powered off, then: ha fencing confirm {node.name}"
        if node.unclean and not node.is_guest:
            text = f"node {node.name} is unclean: it may still run resources and has not been fenced yet"
            remedy = f"see why with `ha fencing history`; if no device can fence it, {confirm}"
            yield Cause(text, remedy, "node-unclean", (node.name,))
        elif node.is_unreachable:
            text = f"node {node.name} is unreachable and may still run resources"
            yield Cause(text, f"bring it back; or {confirm}", "node-unreachable", (node.name,))


def _of_cluster(judged: Judgement, part: Resource) -> Iterator[Cause]:
    cluster = judged.cluster
    if cluster.fencing_enabled and not cluster.have_fencing:
        text = "fencing is enabled and there is no fence device, so no resource is started"
        remedy = "choose an agent from `ha agent list`, then: ha fencing add NAME AGENT KEY=VALUE..."
        yield Cause(text, remedy, "no-fence-device")
    is_without_quorum = not (cluster.quorate or cluster.keeps_resources or cluster.no_quorum_policy == "ignore")
    if is_without_quorum and (part.needs_quorum or part.needs_fencing):
        missing = " ".join(node.name for node in cluster.nodes if not node.is_remote_kind and not is_there(node))
        last_resort = f"; if they are permanently off: ha membership go-on-without {missing}" if missing else ""
        text = f"this partition has no quorum (no-quorum-policy is {cluster.no_quorum_policy})"
        yield Cause(text, f"start the missing nodes or repair the network{last_resort}", "no-quorum")
    if cluster.in_maintenance:
        yield Cause("the cluster is in maintenance mode", "ha option unset maintenance-mode", "cluster-maintenance")
    if cluster.stop_all:
        yield Cause("stop-all-resources is set", "ha option unset stop-all-resources", "all-stopped")


def _of_resource(judged: Judgement, part: Resource) -> Iterator[Cause]:
    cluster = judged.cluster
    if part.meta.get("target-role", "").lower() == "stopped":
        name = _holder(part, "target-role")
        text = f"{name} is disabled: its target-role is Stopped"
        yield Cause(text, f"ha resource start {name}", "target-role", (name,))
    elif part.blocked or any(
        role is Role.STOPPED and rule in ("on-fail=stop", "failure") for role, rule in judged.reasons.roles(part)
    ):
        for node in cluster.nodes:
            yield from (replace(cause, nodes=(node.name,)) for cause in _failures(judged, part, node))
    is_held = cluster.in_maintenance or any(node.maintenance for node in part.active)
    if not (part.managed or part.blocked or is_held or (cluster.fencing_enabled and not cluster.have_fencing)):
        key, value = ("maintenance", "false") if part.maintenance else ("is-managed", "true")
        name = _holder(part, key)
        text = f"{name} is not managed ({key})"
        yield Cause(text, f"ha resource set {name} --meta {key}={value}", "resource-unmanaged", (name,))


def _holder(part: Resource, key: str) -> str:
    """Return the id of the resource that sets the meta-attribute `key`: `part` itself or its nearest such parent."""
    level: Resource | None = part
    while level is not None and level.xml.find(f"meta_attributes/nvpair[@name='{key}']") is None:
        level = level.parent
    return (level or part).xml_id


def _blockers(start: Action) -> Iterator[Resource]:
    """Yield the resources whose unrunnable actions block this start through an ordering."""
    queue, seen = [start], {start}
    while queue:
        for relation in queue.pop().before:
            action = relation.action
            owner = action.resource
            if action in seen or action.has(RUNNABLE):
                continue
            is_blocking = relation.flags & _BLOCKING
            is_parent = owner is not None and start.resource is not None and start.resource.is_within(owner)
            if is_parent or (owner is None and is_blocking):
                seen.add(action)
                queue.append(action)
            elif owner is not None and is_blocking:
                yield owner


def _companions(part: Resource) -> Iterator[Resource]:
    """Yield the resources with which `part` has a mandatory colocation."""
    return (each.primary for level in lineage(part) for each in level.this_with if each.score >= INFINITY)


def _clones_before(judged: Judgement, part: Resource) -> Iterator[Resource]:
    """Yield the resources that must start before the instance's clone."""
    for ordering in judged.orderings_before.get(part.top, ()) if part.top.is_clone else ():
        first = ordering.first_resource
        is_mandatory = ordering.flags & _BLOCKING
        if is_mandatory and first is not None and first.outermost is not part.outermost:
            yield first


def _not_promoted(judged: Judgement, part: Resource) -> Iterator[Cause]:
    clone = part.top
    if not clone.promotable or any(each.next_role is Role.PROMOTED for each in primitives([clone])):
        return
    name = clone.outermost.id
    if part.meta.get("target-role", "").lower() in ("unpromoted", "slave"):
        text = f"{name} is not promoted: its target-role is Unpromoted"
        yield Cause(text, f"ha resource start {name}", "target-role", (name,))
        return
    for ban in (each for each in drbd_bans_in(judged.cluster.document.root) if each.get("rsc") == name):
        holders = ", ".join(holders_of_current_data(ban))
        text = f"DRBD lets {name} be promoted only on {holders}, because the other disks may lack writes"
        remedy = f"make sure that {holders} runs and DRBD is connected, and wait for the resync: drbdadm status"
        yield Cause(text, remedy, "replica-outdated", (name,))
        return
    text = f"no instance of {name} is promoted: none has a promotion score that allows it"
    remedy = (
        "the agent sets these scores: see `crm_mon -1A`. For its messages, run on a replica's node: "
        f"crm_resource --resource {part.xml_id} --force-check"
    )
    yield Cause(text, remedy, "not-promoted", (name,))
    for each in (each for each in promotion_obstacles(judged.cluster) if each.instance.top is clone):
        agent = each.instance.xml_id
        text, remedy = f"the agent of {agent} reports: {each.reason}", "fix the cause; the next monitor sets the score"
        yield Cause(text, remedy, "resource-degraded", (agent,), (each.node.name,))
    for node in judged.cluster.nodes:
        failures = (each for each in _failures(judged, part, node) if each.subjects == (part.xml_id, "promote"))
        yield from (replace(cause, nodes=(node.name,)) for cause in failures)
    for node in servers_in_standby(clone):
        text = "a promotion may need this server, but the node is in standby"
        yield Cause(text, standby_remedy(node), "node-standby", (), (node.name,))
    for node, words in replica_messages(clone):
        text, remedy = f"the agent has logged: {words}", "if that still holds, fix it; the next monitor sets the score"
        yield Cause(text, remedy, "not-promoted", (name,), (node.name,))


# One node ------------------------------------------------------------------------------------------------------------


def _on_node(judged: Judgement, part: Resource, node: Node) -> Iterator[Cause | Resource]:
    siblings = (each for each in primitives([part.top]) if each is not part and each.xml_id == part.xml_id)
    if part.top.is_clone and any(node in each.active and reaches(each, node) for each in siblings):
        return  # another instance of the clone has this node
    if node.remote is not None and not node.online:
        yield from filter(None, (node.remote.launcher, node.remote))
    elif not available(node):
        yield from _node_state(node)
    elif node.id not in part.allowed:
        if not node.is_bundle_node and not part.is_bundled:
            name = part.outermost.id
            text = f"no location constraint lets {name} run there"
            yield Cause(text, f"ha constraint location {name} NODE", "not-allowed", (name,))
    elif part.allowed[node.id].score < 0:
        for term in counting(judged.reasons.terms(part, node)):
            if term.amount < 0:
                yield from _of_term(judged, part, node, term.cause)


def _node_state(node: Node) -> Iterator[Cause]:
    name = node.name
    if node.unclean or node.is_unreachable:
        return  # `_lost_nodes` reports this
    if node.pending:
        text = "the node is still joining the cluster"
        yield Cause(text, "wait; if it takes long, run there: ha status", "node-joining")
    elif node.is_remote_kind and (not node.online or node.shutdown):
        yield Cause("the node is offline or its connection is stopping", "see: ha status", "node-offline")
    elif not node.online or node.shutdown:
        yield Cause("the node is offline or shutting down", start_remedy("the node"), "node-offline")
    elif node.fail_standby:
        text = "the node is in standby after a failure"
        yield Cause(text, f"fix the cause, then: ha resource cleanup --node {name}", "node-failed-standby")
    elif node.standby:
        yield Cause("the node is in standby", standby_remedy(node), "node-standby")
    elif is_in_maintenance(node):
        yield Cause("the node is in maintenance", f"ha node maintenance {name} --off", "node-maintenance")


def _of_term(judged: Judgement, part: Resource, node: Node, rule: str) -> Iterator[Cause | Resource]:
    """Yield the causes, or the stopped dependencies, behind one negative term of the resource's score on the node."""
    name = part.xml_id
    if rule in _FAILURE_RULES:
        relatives = [part] if _failures(judged, part, node) else list(primitives([part.outermost]))
        places = judged.cluster.nodes if rule == "fatal error" else [node]
        failures = [cause for each in relatives for place in places for cause in _failures(judged, each, place)]
        yield from failures or [_unrecorded_failure(judged, part, rule)]
    elif rule == GROUP_MEMBERS and part.parent is not None:
        yield from _group_members(judged, part, node, part.parent.children)
    elif rule == "no sbd daemon":
        text = "no sbd daemon runs, so the node could not be fenced"
        yield Cause(text, "to see how to start it: ha fencing status", "sbd-not-running")
    elif rule.startswith("utilization: "):
        text = f"not enough capacity for {name} ({rule})"
        yield Cause(text, "raise the node's utilization, or lower that of the resource", "no-capacity", (name,))
    elif tickets := [
        each.ticket.id for one in lineage(part) for each in one.tickets if rule.startswith(f"{each.id}: ")
    ]:
        ticket = tickets[0]
        remedy = f"make sure that no other site has it, then: crm_ticket --ticket {ticket} --grant --force"
        if judged.cluster.tickets[ticket].has_lapsed:
            text = f"ticket {ticket} has expired"
            yield Cause(text, "check that boothd runs at this site: booth status", "ticket-expired", (ticket,))
        elif judged.cluster.tickets[ticket].granted:
            text = f"ticket {ticket} is in standby"
            yield Cause(text, f"crm_ticket --ticket {ticket} --activate", "ticket-inactive", (ticket,))
        else:
            yield Cause(f"ticket {ticket} is not granted to this site", remedy, "ticket-inactive", (ticket,))
    elif rule != NODE_STATE:
        yield from _of_constraint(judged, part, node, rule)


def _group_members(
    judged: Judgement, part: Resource, node: Node, members: Sequence[Resource]
) -> Iterator[Cause | Resource]:
    """Yield what keeps a group member off the node.

    For a later member, that is the member before it. For the first, it is the causes that ban the later members.
    """
    position = members.index(part)
    if position:
        yield members[position - 1]
        return
    for member in members[1:]:
        for term in counting(judged.reasons.terms(member, node)):
            if term.amount < 0 and term.cause != GROUP_MEMBERS:
                yield from _of_term(judged, member, node, term.cause)


def _of_constraint(judged: Judgement, part: Resource, node: Node, rule: str) -> Iterator[Cause | Resource]:
    levels = list(lineage(part))
    name = part.xml_id
    for colocation in (each for level in levels for each in level.this_with if each.id == rule):
        primary = colocation.primary
        if colocation.score >= INFINITY:
            yield primary
            if not _will_run(judged, primary):
                return
        relation = "with" if colocation.score > 0 else "apart from"
        text = f"{name} must run {relation} {primary.id} (colocation {rule})"
        yield Cause(text, f"ha constraint delete {rule}", "kept-away", (name, rule))
        return
    for location in (each for level in levels for each in level.locations if each.id == rule):
        constraint = _location_id(judged, rule)
        owner = location.resource.xml_id
        if constraint.startswith("cli-ban-"):
            yield Cause(f"{owner} is banned by hand", f"ha resource clear {owner}", "placed-by-hand", (owner,))
        else:
            text = f"location constraint {constraint} keeps {owner} away"
            remedy = f"change it, or remove it: ha constraint delete {constraint}"
            yield Cause(text, remedy, "kept-away", (owner, constraint))
        return
    if constraint_named(judged, rule) is not None:
        text = f"{cause_in_words(judged, rule)} keeps {name} away"
        yield Cause(text, "see: ha constraint list", "kept-away", (name, rule))
    elif part.outermost is part or part.outermost.is_group:  # a clone's own rules are no root cause
        text = cause_in_words(judged, rule)
        yield Cause(text, f"see the scores: ha explain {name} --node {node.name}", "not-allowed", (name, node.name))
    else:
        yield from _companions(part)


def _will_run(judged: Judgement, resource: Resource) -> bool:
    """Return True if the resource will run somewhere: a group with all its members, and a clone with any instance."""
    if resource.is_group:
        return all(_will_run(judged, member) for member in resource.children)
    if resource.children:
        return any(_will_run(judged, instance) for instance in resource.children)
    return any(reaches(resource, node) for node in judged.cluster.nodes)


def _location_id(judged: Judgement, rule: str) -> str:
    if rule not in judged.scored_elements:
        return rule
    element, constraint = judged.scored_elements[rule]
    return constraint.get("id", rule) if element.tag == "rule" else rule


def _failures(judged: Judgement, part: Resource, node: Node) -> list[Cause]:
    name = part.xml_id
    causes = []
    for failure in judged.failures.get((name, node), ()):
        is_unexplained = failure.element.get("rc-code") == str(NOT_INSTALLED) and not failure.element.get("exit-reason")
        if is_unexplained or failure.element.get("op-status") == str(Execution.NOT_INSTALLED.value):
            causes.append(_missing_agent(part))
        else:
            task = str(failure.element.get("operation"))
            text = f"{task} of {name} failed: {reason_of(failure)}"
            remedy = f"fix the cause (see `ha log show`), then: ha resource cleanup {name}"
            causes.append(Cause(text, remedy, "operation-failed", (name, task)))
    return causes


def _missing_agent(part: Resource) -> Cause:
    text = f"the agent {agent_name(part)} of {part.xml_id}, or a program that it needs, is not installed"
    remedy = f"install it or correct its name (see `ha config check`), then: ha resource cleanup {part.xml_id}"
    return Cause(text, remedy, "agent", (part.xml_id,))


def _unrecorded_failure(judged: Judgement, part: Resource, rule: str) -> Cause:
    if rule in ("not installed", "masked probe failure"):
        return _missing_agent(part)
    name = part.xml_id
    text = f"{name}: {cause_in_words(judged, rule)}"
    return Cause(text, f"fix the cause, then: ha resource cleanup {name}", "failed-too-often", (name,))
