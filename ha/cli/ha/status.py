# SPDX-License-Identifier: GPL-2.0-or-later
"""`ha status`: what runs where, what is wrong, and what to do about it."""

from __future__ import annotations

import sys
import time
from collections.abc import Collection, Iterator, Mapping, Sequence

from ha.cib.language.element import children
from ha.cib.language.node_names import node_key
from ha.cli.render.findings import told_findings
from ha.cli.render.status_text import is_in_maintenance
from ha.client.exit_codes import Exit
from ha.client.fencing import history
from ha.client.fencing.arming import disarmed_for_s
from ha.client.source.cib import SourceError, chosen_file, read_cib
from ha.client.source.disks import disk_findings
from ha.client.source.sbd import sbd_node_findings
from ha.client.source.strangers import stranger_findings
from ha.client.source.tie_breaker import tie_breaker_findings
from ha.client.source.waits import dc_state, wait_lines
from ha.escaping import printable
from ha.ipc.client import NotConnected
from ha.pe.core.configuration.resources import target_role
from ha.pe.core.status.failcounts import fail_count
from ha.pe.model.cluster import Cluster
from ha.pe.model.document import CibError
from ha.pe.model.node import Node
from ha.pe.model.resource import Resource
from ha.pe.model.roles import Role
from ha.pe.view import is_there, primitives, reason_of, view_of
from ha.rmd.io.mode import haresources_mode
from ha.root import Root

TYPE_CHECKING = False
if TYPE_CHECKING:
    from ha.crm.msg import RestartLoop
    from ha.stonith.msg import FenceEvent


def show(root: Root, *, as_json: bool = False) -> int:
    """Print it. Returns the exit code."""
    if chosen_file() is None and haresources_mode(root):
        return _show_without_crm(root, as_json)
    try:
        cluster = view_of(read_cib(root, "ha"), int(time.time()))
    except SourceError as error:
        return _fail(str(error), error.code, root)
    except CibError as error:
        return _fail(f"the CIB cannot be read: {error}", Exit.CONFIGURATION, root)
    found = list(disk_findings(root))
    found += sbd_node_findings(cluster)
    found += tie_breaker_findings(root)
    if not cluster.quorate or not all(node.online for node in cluster.nodes):  # else they are another cluster's
        found += stranger_findings(root)
    state, fences = dc_state(root), last_fences(root, cluster)
    loops = getattr(state, "restart_loops", ())  # the DC may be of an older release
    found = [*restart_findings(loops), *found]
    if as_json:
        import json  # most calls print text

        record = as_record(cluster, [*problems(cluster, fences), *found], loops, getattr(state, "waits", ()))
        print(json.dumps(record, indent=2))
        return Exit.OK
    for line in (*describe(cluster, found, fences), *wait_lines(state)):
        print(printable(line))
    return Exit.OK


def _show_without_crm(root: Root, as_json: bool) -> int:
    from ha.cli.render import groups

    if as_json:
        return _fail("--json needs a CRM, and this node runs with haresources", Exit.USAGE, root)
    try:
        holding = groups.ask(root)
    except NotConnected as error:
        return _fail(str(error), Exit.NOT_CONNECTED, root)
    for line in groups.describe(holding):
        print(printable(line))
    return Exit.OK


def _fail(text: str, code: int, root: Root) -> int:
    print(f"ha status: {printable(text)}", file=sys.stderr)
    if code == Exit.NOT_CONNECTED and "no permission" not in text:  # who may not ask cannot know whether it runs
        print(f"  start it: systemctl start heartbeat; why it ended: {root.log_dir}/rmd.log", file=sys.stderr)
    return code


def last_fences(root: Root, cluster: Cluster) -> dict[str, FenceEvent]:
    """The last confirmed fence of each node that is offline; nothing where no stonithd tells."""
    if chosen_file() is not None or all(node.online for node in cluster.nodes):
        return {}
    try:
        events = history.ask(root, "ha")
    except history.HistoryError:
        return {}
    return {event.target: event for event in reversed(events) if event.state == "success" and event.action != "on"}


def describe(
    cluster: Cluster, elsewhere: Sequence[tuple[str, str]] = (), fences: Mapping[str, FenceEvent] | None = None
) -> Iterator[str]:
    """`elsewhere` are findings that the CIB does not tell, `fences` the last one of each offline node."""
    dc = cluster.dc.name if cluster.dc else "none"
    yield f"DC {dc}, {'with' if cluster.quorate else 'WITHOUT'} quorum, {len(cluster.nodes)} nodes"
    yield ""
    for node in cluster.nodes:
        running = ", ".join(map(_with_role, node.running)) or "-"
        yield f"  {node.name:<16} {node_state(node):<22} {running}"
    stopped = [r for r in cluster.resources if not r.is_active(False)]
    if stopped:
        yield ""
        yield "  not running: " + ", ".join(r.id for r in stopped)
    findings = [*problems(cluster, fences), *elsewhere]
    yield from told_findings(findings)


def as_record(
    cluster: Cluster, findings: Sequence[tuple[str, str]], loops: Sequence[RestartLoop], waits: Sequence[str]
) -> dict[str, object]:
    """Return what `ha status --json` prints."""
    return {
        "dc": cluster.dc.name if cluster.dc else None,
        "quorum": cluster.quorate,
        "nodes": [
            {
                "name": node.name,
                "online": is_there(node),
                "flags": _node_flags(node),
                "resources": [each.printable_id for each in node.running],
            }
            for node in cluster.nodes
        ],
        "not_running": [each.id for each in cluster.resources if not each.is_active(False)],
        "restarting": [
            {
                "resource": loop.resource_id,
                "node": loop.node,
                "restarts": loop.restarts,
                "within_ms": loop.within_ms,
                "failed_operation": loop.failed_operation or None,
            }
            for loop in loops
        ],
        "findings": [{"problem": problem, "remedy": remedy} for problem, remedy in findings],
        "waiting": list(waits),
    }


def restart_findings(loops: Sequence[RestartLoop]) -> Iterator[tuple[str, str]]:
    """Yield one finding for each resource that keeps restarting, on whichever nodes."""
    by_resource: dict[str, list[RestartLoop]] = {}
    for loop in loops:
        by_resource.setdefault(loop.resource_id.partition(":")[0], []).append(loop)
    for name, own in by_resource.items():
        nodes = ", ".join(sorted({loop.node for loop in own}))
        within_s = max(loop.within_ms for loop in own) // 1000 + 1
        problem = f"{name} keeps restarting on {nodes}: {sum(loop.restarts for loop in own)} times in {within_s} s"
        if failed := next((loop.failed_operation for loop in own if loop.failed_operation), ""):
            problem += f", last after a failed {failed}"
            cause = "fix the cause of the failure (see ha-log there)."
        else:
            problem += ", without a failure of its own"
            cause = "see ha-log on the DC: do its parameters keep changing, or does a resource that it needs restart?"
        yield problem, f"{cause} To leave it alone meanwhile: crm_resource -r {name} --meta -p is-managed -v false"


def _with_role(resource: Resource) -> str:
    return f"{resource.printable_id} (promoted)" if resource.orig_role == Role.PROMOTED else resource.printable_id


def node_state(node: Node) -> str:
    """One or two words for a node."""
    return " ".join(["online" if is_there(node) else "OFFLINE", *_node_flags(node)])


def _node_flags(node: Node) -> list[str]:
    flags = {
        "unclean": node.unclean,
        "pending": node.pending,
        "standby": node.standby,
        "maintenance": is_in_maintenance(node),
        "shutdown": node.shutdown,
        "pending-recovery": node.out_of_reach,
    }
    return [flag for flag, is_set in flags.items() if is_set]


def problems(cluster: Cluster, fences: Mapping[str, FenceEvent] | None = None) -> Iterator[tuple[str, str]]:
    """What is wrong, each with its remedy; what keeps everything else from being mended comes first."""
    if cluster.dc is None:
        yield (
            "there is no DC: nobody decides and nothing is started or stopped",
            "wait for an election (seconds); if it lasts: crmadmin --status NODE, ha membership, ha-log",
        )
    waited_for = _waited_for(cluster)
    if waited_for:
        yield _half_of_two(cluster, waited_for)
    elif not cluster.quorate and cluster.no_quorum_policy == "ignore":
        yield (
            "this partition has no quorum and runs resources anyway (no-quorum-policy is ignore)",
            "bring the other nodes back; if only the network has failed, they may be running the same resources"
            + _without_those_lost(cluster),
        )
    elif not cluster.quorate:
        yield (
            f"this partition has no quorum (no-quorum-policy is {cluster.no_quorum_policy})",
            "bring nodes back or mend the network between them: see cl_status nodestatus NODE"
            + _without_those_lost(cluster),
        )
    if not cluster.fencing_enabled:
        yield (
            f"fencing is off: {_without_fencing(cluster)}",
            "configure a stonith device and set stonith-enabled=true",
        )
    left_s = disarmed_for_s(cluster.options, time.time())
    if left_s:
        yield (
            f"FENCING IS DISARMED for another {left_s} s: resources of a lost node are started nowhere else",
            "ha fencing arm",
        )
    elif cluster.fencing_enabled and cluster.resources and not cluster.have_fencing:
        yield (
            "fencing is wanted (stonith-enabled) and there is no fence device: no resource is started",
            "configure one: crm_resource --list-agents stonith names the agents; then ha config check",
        )
    if cluster.in_maintenance:
        yield (
            "the cluster is in maintenance mode: it starts, stops and watches nothing",
            "when the work is done: crm_attribute -t crm_config -n maintenance-mode -D",
        )
    yield from _pending_recoveries(cluster)
    states = cluster.document.root.iterfind("status/node_state")
    left = {node_key(state.get("uname") or "") for state in states if state.get("crm-debug-origin") == "left"}
    for node in cluster.nodes:
        if node.name == waited_for:
            continue
        key = node_key(node.name)
        yield from _node_problems(node, (fences or {}).get(key), has_left=key in left)
    failed = {failure.resource_id for failure in cluster.failed}
    of_resources = [
        found for resource in primitives(cluster.resources) for found in _resource_problems(cluster, resource)
    ]
    yield from dict.fromkeys(of_resources)  # a clone's instances have the same failures
    for resource in cluster.resources:
        yield from _not_running(resource, failed)
        yield from _nobody_promoted(resource)
    yield from _failures(cluster)
    yield from _left_behind(cluster)


def _pending_recoveries(cluster: Cluster) -> Iterator[tuple[str, str]]:
    for state in cluster.document.root.iterfind("status/node_state"):
        name, why = state.get("uname"), state.get("awaited")
        if why == "takeover-grace":
            if cluster.quorate or cluster.no_quorum_policy == "ignore":  # else nothing is started here
                what = f"{name} is lost: what ran there is started elsewhere when the takeover grace is over"
                yield what, "wait for it"
        elif why:
            yield (
                f"{name} is out of reach and may still run what it ran ({why}): that is started nowhere else",
                f"bring it back, or make sure that it is off, then: stonith_admin --confirm {name}",
            )


def _without_fencing(cluster: Cluster) -> str:
    """What happens when a node is lost."""
    if len(cluster.nodes) == 2 and cluster.no_quorum_policy != "ignore":
        return "of two nodes the one that is left takes nothing over, unless a tie_breaker lets it"
    return "a lost node's resources are started elsewhere without proof that it is dead"


def _waited_for(cluster: Cluster) -> str:
    """The other one of two nodes, where neither has quorum alone; "" for none."""
    away = [node.name for node in cluster.nodes if not is_there(node)]
    needs_quorum = not cluster.quorate and cluster.no_quorum_policy != "ignore"
    return away[0] if needs_quorum and len(cluster.nodes) == 2 and len(away) == 1 else ""


def _half_of_two(cluster: Cluster, waited_for: str) -> tuple[str, str]:
    if cluster.in_maintenance and cluster.fencing_enabled:
        return (
            f"there is no quorum: {waited_for} is not fenced in maintenance mode, which cannot be ended without quorum",
            f"start {waited_for}, or mend the network; or have it fenced: stonith_admin --reboot {waited_for}",
        )
    return (
        f"there is no quorum: this node waits for {waited_for}, or for the proof that it is off",
        f"start {waited_for}, or mend the network; "
        f"if it is off and cannot come back: ha membership go-on-without {waited_for}",
    )


def _without_those_lost(cluster: Cluster) -> str:
    away = " ".join(node.name for node in cluster.nodes if not is_there(node))
    return f"; if those that are away are off for good: ha membership go-on-without {away}" if away else ""


def _nobody_promoted(clone: Resource) -> Iterator[tuple[str, str]]:
    """Such a database takes no writes, though all of it runs."""
    running = [each for each in primitives([clone]) if each.active]
    if (
        clone.promotable
        and running
        and target_role(clone) is None
        and all(r.orig_role < Role.PROMOTED for r in running)
    ):
        yield (
            f"no instance of {clone.id} is promoted",
            "its agent gives each node a promotion score, and needs one above 0 somewhere: see crm_mon -1A, and ha-log",
        )


def _failures(cluster: Cluster) -> Iterator[tuple[str, str]]:
    """The same failure on several nodes is one line."""
    alike: dict[tuple[str, str, str], list[str]] = {}
    for failure in cluster.failed:
        resource = cluster.find(failure.resource_id)
        name = failure.resource_id if resource is None else resource.printable_id
        key = (name, str(failure.element.get("operation")), reason_of(failure))
        alike.setdefault(key, []).append(failure.node.name)
    for (name, task, reason), nodes in alike.items():
        yield (
            f"{task} of {name} failed on {', '.join(nodes)}: {reason}",
            f"mend the cause, then: crm_resource --cleanup --resource {name}",
        )


def _left_behind(cluster: Cluster) -> Iterator[tuple[str, str]]:
    """Constraints that an order of crm_resource made: they hold until somebody takes them back."""
    section = cluster.document.section("constraints")
    for constraint in children(section, "rsc_location") if section is not None else ():
        name, resource = str(constraint.get("id")), str(constraint.get("rsc"))
        if name.startswith(("cli-prefer-", "cli-ban-")):
            what = "is kept away from" if name.startswith("cli-ban-") else "was moved to"
            place = constraint.get("node") or "a node by a rule"
            remedy = f"when that is over: crm_resource --clear --resource {resource}"
            yield f"{resource} {what} {place} by hand ({name})", remedy


def _node_problems(node: Node, fence: FenceEvent | None, *, has_left: bool) -> Iterator[tuple[str, str]]:
    if node.unclean:
        yield (
            f"{node.name} is unclean: it may still run resources and has to be fenced",
            f"the cluster fences it; if no device can, make sure it is off, then: stonith_admin --confirm {node.name}",
        )
    elif not node.online and has_left:
        yield (
            f"{node.name} is offline: it was stopped in good order",
            "start Heartbeat there (systemctl start heartbeat)",
        )
    elif not node.online:
        yield (
            f"{node.name} is offline" + _last_fenced(fence),
            "see why it left (ha timeline), then start Heartbeat there (systemctl start heartbeat)",
        )
    elif node.fail_standby:
        yield (
            f"{node.name} is in standby, because an operation failed there",
            "mend the cause, then clean up the failure",
        )
    elif node.standby:
        yield f"{node.name} is in standby", f"when it may run resources again: crm_standby --node {node.name} -D"
    elif node.maintenance and is_there(node):
        yield (
            f"{node.name} is in maintenance: the cluster leaves what runs there as it is",
            f"when the work is done: crm_attribute --node {node.name} --name maintenance --delete",
        )


def _last_fenced(fence: FenceEvent | None) -> str:
    if fence is None:
        return ""
    because = f", because {fence.cause}" if fence.cause else f" for {fence.client}"
    return f"; last fenced at {history.moment(fence.at_s)}{because}"


def _unmanaged_by(cluster: Cluster, resource: Resource) -> tuple[str, str]:
    """The resource whose meta attribute says so, it or what it is a part of, and what takes that back."""
    option = "maintenance" if resource.maintenance else "is-managed"
    pair = f"meta_attributes/nvpair[@name='{option}']"
    holder: Resource | None = resource
    while holder is not None and holder.xml.find(pair) is None:
        holder = holder.parent
    if holder is None and cluster.document.root.find(f"configuration/rsc_defaults/{pair}") is not None:
        return "all that rsc_defaults covers", f"crm_attribute --type rsc_defaults --name {option} --delete"
    name = (holder or resource).printable_id
    return name, f"crm_resource -r {name} --meta -d {option}"


def _not_running(resource: Resource, failed: Collection[str]) -> Iterator[tuple[str, str]]:
    """What should run and does not, though nothing of it failed; of a group the first: the rest waits for it."""
    parts = list(primitives([resource]))
    is_active = resource.is_active(False)
    missing = next((part for part in parts if not part.active), None)
    if missing is None or (is_active and not resource.is_group) or resource.removed:
        return
    if Role.STOPPED not in (target_role(resource), target_role(missing)) and not any(
        {part.id, part.xml_id} & set(failed) for part in parts
    ):
        name = missing.id if is_active else resource.id
        yield f"{name} does not run anywhere", f"crm_resource --why --resource {name}"


def _resource_problems(cluster: Cluster, resource: Resource) -> Iterator[tuple[str, str]]:
    if resource.any_within("blocked"):
        yield (
            f"{resource.printable_id} is blocked after a failure that the cluster may not act on",
            f"make sure where it runs, then: crm_resource --cleanup --resource {resource.printable_id}",
        )
    if not resource.managed and not cluster.in_maintenance and not any(node.maintenance for node in resource.active):
        name, remedy = _unmanaged_by(cluster, resource)
        yield f"{name} is not managed: the cluster leaves it as it is", remedy
    if len(resource.active) > 1:  # an instance of a clone, too, is on one node
        places = ", ".join(node.name for node in resource.active)
        yield f"{resource.printable_id} runs on {places}", "the cluster stops the copies; see ha-log"
    banned = [n.name for n in cluster.nodes if fail_count(n, resource)[0] >= resource.ban_after_failures]
    if banned:
        where = f" --node {banned[0]}" if len(banned) == 1 else ""
        yield (
            f"{resource.printable_id} failed too often on {', '.join(banned)} and may not run there",
            f"crm_resource --cleanup --resource {resource.printable_id}{where}",
        )
