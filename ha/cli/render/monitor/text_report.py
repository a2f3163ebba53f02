# SPDX-License-Identifier: GPL-2.0-or-later
"""crm_mon's text report, section by section."""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Callable, Iterable, Iterator

from msgspec.structs import replace

from ha.cib.language.element import Element
from ha.cib.language.history import split_key
from ha.cib.language.options import ClusterOptions
from ha.cib.language.values import integer
from ha.cli.render.monitor.bans import bans_of, read_shown_constraints
from ha.cli.render.monitor.connectivity import connectivity_warning, expected_values
from ha.cli.render.monitor.history import failed_histories, histories, shown_failures, task_of
from ha.cli.render.monitor.sections import Sections
from ha.cli.render.operation_words import STATUS_WORDS
from ha.cli.render.primitive_text import agent_of, is_internal, primitive_text
from ha.cli.render.resource_text import group_title, resource_lines
from ha.cli.render.status_style import is_listed
from ha.cli.render.status_text import feature_set, node_label, node_lines, node_text, resource_counts
from ha.client.source.operation_history import ResourceHistory, states_online
from ha.lib.escaping import printable, printable_columns
from ha.pe.model.cluster import Cluster, FailedOperation, Resource
from ha.pe.model.node import FEATURE_SET_ATTRIBUTE
from ha.pe.view import RC_WORDS, is_shown, moment

NO_QUORUM_WORDS = {
    "freeze": "Freeze resources", "stop": "Stop ALL resources", "ignore": "Ignore", "fence": "Suicide",
    "demote": "Demote promotable resources and stop all other resources",
}  # fmt: skip


def report(cluster: Cluster, sections: Sections, fences: Iterable[str] = ()) -> Iterator[str]:
    """Yield the report's lines. `fences` are the already formatted lines of the fencing history."""
    read_shown_constraints(cluster, sections)
    first = True
    for part in (
        _summary(cluster, sections),
        *(write(cluster, sections) for name, write in _BEFORE_FENCES.items() if name in sections.parts),
        fences,
        *(write(cluster, sections) for name, write in _AFTER_FENCES.items() if name in sections.parts),
    ):
        lines = list(part)
        if lines:
            if not first:
                yield ""
            first = False
            yield from map(printable_columns, lines)


# Summary -------------------------------------------------------------------------------------------------------------


def _summary(cluster: Cluster, sections: Sections) -> Iterator[str]:
    lines = [line for name, write in _SUMMARY.items() if name in sections.parts for line in write(cluster, sections)]
    if lines:
        yield "Cluster Summary:"
        yield from lines
    if cluster.in_maintenance and "maint-mode" in sections.parts:
        yield ""
        yield "              *** Resource management is DISABLED ***"
        yield "  The cluster will not attempt to start, stop or recover services"


def _stack(cluster: Cluster, sections: Sections) -> Iterator[str]:
    yield f"  * Stack: {cluster.options.given(ClusterOptions.cluster_infrastructure) or 'unknown'}"


def _dc(cluster: Cluster, sections: Sections) -> Iterator[str]:
    if cluster.dc is None:
        yield "  * Current DC: NONE"
        return
    mixed = "MIXED-VERSION " if has_mixed_versions(cluster) else ""
    yield (
        f"  * Current DC: {node_label(cluster.dc, detail=sections.style.detail)} (version "
        f"{cluster.options.given(ClusterOptions.dc_version) or 'unknown'}) - {mixed}partition "
        f"{'with quorum' if reports_quorum(cluster) else 'WITHOUT quorum'}"
    )


def reports_quorum(cluster: Cluster) -> bool:
    """Return `have-quorum`, which is also set on the survivor of two nodes (`ha.cib.language.survivor`)."""
    return cluster.quorate or cluster.survivor is not None


def reported_policy(cluster: Cluster) -> str:
    """Return no-quorum-policy. A survivor reports that of a partition with quorum, not the one that it follows."""
    if cluster.survivor is None:
        return cluster.no_quorum_policy
    policy = cluster.options.no_quorum_policy
    return "stop" if policy == "fence" and not cluster.fencing_enabled else policy


def has_mixed_versions(cluster: Cluster) -> bool:
    """Return True if the online cluster nodes have different feature sets.

    A Heartbeat node reports its feature set when it joins. One that has not done so yet is ignored.
    """
    nodes = [node for node in cluster.nodes if node.online and not node.is_remote_kind]
    if cluster.options.given(ClusterOptions.cluster_infrastructure) == "heartbeat":
        nodes = [node for node in nodes if FEATURE_SET_ATTRIBUTE in node.attributes]
    return len(set(map(feature_set, nodes))) > 1


def _times(cluster: Cluster, sections: Sections) -> Iterator[str]:
    root = cluster.document.root
    changed = str(root.get("cib-last-written") or "")
    for word, name in (("by", "update-user"), ("via", "update-client"), ("on", "update-origin")):
        if root.get(name):
            changed += f" {word} {root.get(name)}"
    yield f"  * Last updated: {moment(cluster.now)}"
    yield f"  * Last change:  {changed}"


def _options(cluster: Cluster, sections: Sections) -> Iterator[str]:
    yield f"  * STONITH of failed nodes {'enabled' if cluster.fencing_enabled else 'disabled'}"
    yield f"  * Cluster is {'symmetric' if cluster.symmetric else 'asymmetric'}"
    yield f"  * No quorum policy: {NO_QUORUM_WORDS[reported_policy(cluster)]}"


def _counts(cluster: Cluster, sections: Sections) -> Iterator[str]:
    count, disabled, blocked = resource_counts(cluster)
    notes = [
        f"{number} {word}"
        for number, word in ((disabled, "DISABLED"), (blocked, "BLOCKED from further action due to failure"))
        if number
    ]
    yield f"  * {counted(len(cluster.nodes), 'node')} configured"
    remark = f" ({', '.join(notes)})" if notes else ""
    yield f"  * {counted(count, 'resource instance')} configured{remark}"


def counted(number: int, noun: str) -> str:
    return f"{number} {noun}{'' if number == 1 else 's'}"


# Nodes and resources -------------------------------------------------------------------------------------------------


def _nodes(cluster: Cluster, sections: Sections) -> Iterator[str]:
    nodes = [node for node in cluster.nodes if sections.style.shows_node(node)]
    if nodes:
        yield "Node List:"
    if not sections.group_by_node:
        for line in node_lines(cluster, sections.style):
            yield f"  {line}"
        return
    style = replace(sections.style, places=False)
    for node in nodes:
        running = [resource for resource in node.running if style.shows(resource) and not is_internal(resource)]
        if sections.brief and not running:
            continue
        yield f"  * {node_text(cluster, node, detail=style.detail)}:"
        yield "    * Resources:"
        if sections.brief:
            for agent, number in sorted(Counter(map(agent_of, running)).items()):
                yield f"      * {number}\t({agent}):\tActive "
            continue
        for resource in running:
            yield f"      * {primitive_text(resource, resource.printable_id, None, style)}"


def _resources(cluster: Cluster, sections: Sections) -> Iterator[str]:
    style = sections.style
    listed = [resource for resource in cluster.resources if is_listed(resource, style)]
    if sections.group_by_node:
        if not style.inactive:
            return
        listed = [resource for resource in listed if not resource.is_active(True)]
        yield "Inactive Resources:"
    else:
        yield "Full List of Resources:" if style.inactive else "Active Resources:"
    if not listed:
        what = "inactive resources" if sections.group_by_node else "resources" if style.inactive else "active resources"
        yield f"  * No {what}"
    if sections.brief and not sections.group_by_node:
        for line in _brief_lines([each for each in listed if each.is_primitive], with_total=style.inactive):
            yield f"  {line}"
        listed = [resource for resource in listed if not resource.is_primitive]
    for resource in listed:
        if sections.brief and resource.is_group:
            yield f"  * {group_title(resource, style.inactive)}:"
            for line in _brief_lines(resource.children, with_total=True):
                yield f"    {line}"
            continue
        for line in resource_lines(resource, style):
            yield f"  {line}"


def _brief_lines(resources: list[Resource], *, with_total: bool) -> Iterator[str]:
    """Yield, for each agent and node, a line with the number of active resources."""
    totals = Counter(map(agent_of, resources))
    active: dict[str, Counter[str]] = defaultdict(Counter)
    for resource in resources:
        nodes = (node for node in resource.active if node.online or node.unclean or not resource.managed)
        active[agent_of(resource)].update(node.name for node in nodes)
    for agent, total in sorted(totals.items()):
        of_total = f"/{total}" if with_total else ""
        if not active[agent]:
            yield f"* 0{of_total}\t({agent}):\tActive"
        for node, number in sorted(active[agent].items()):
            yield f"* {number}{of_total}\t({agent}):\tActive {node}"


def attribute_lines(cluster: Cluster, sections: Sections | None = None) -> Iterator[str]:
    """Yield the "Node Attributes" section, or nothing if no online node has attributes to show."""
    style = (sections or Sections()).style
    lines = []
    for node in filter(style.shows_node, cluster.nodes):
        shown = {name: value for name, value in sorted(node.attributes.items()) if is_shown(name)}
        if node.online and shown:
            lines.append(f"  * Node: {node_label(node, detail=style.detail)}:")
            expected = expected_values(node)
            lines += [_attribute_line(name, value, expected.get(name.lower())) for name, value in shown.items()]
    if lines:
        yield "Node Attributes:"
        yield from lines


def _attribute_line(name: str, value: str, expected: int | None) -> str:
    line = f"    * {printable(name):<32}\t: {printable(value):<10}"
    warning = None if expected is None else connectivity_warning(value, expected)
    return line if warning is None else f"{line}\t: {warning}"


# History -------------------------------------------------------------------------------------------------------------


def _operations(cluster: Cluster, sections: Sections) -> Iterator[str]:
    if any(True for _ in states_online(cluster)):
        yield "Operations:"
    for node, found in histories(cluster, sections.style):
        yield f"  * Node: {node_label(node, detail=sections.style.detail)}:"
        for history in found:
            yield f"    * {_threshold(history)}:"
            for operation in history.operations:
                words = _operation_words(operation, sections.timing)
                line = f"      * ({operation.get('call-id') or '-1'}) {task_of(operation)}"
                yield f"{line}: {' '.join(words)}" if words else line


def _operation_words(operation: Element, timing: bool) -> list[str]:
    words = []
    if (operation.get("interval") or "0") != "0":
        words.append(f'interval="{operation.get("interval")}ms"')
    if timing:
        if operation.get("last-rc-change"):
            words.append(f'last-rc-change="{moment(operation.get("last-rc-change"))}"')
        words += [f'{name}="{operation.get(name)}ms"' for name in ("exec-time", "queue-time") if operation.get(name)]
        rc = integer(operation.get("rc-code")) or 0
        words.append(f"rc={rc} ({RC_WORDS.get(rc, 'unknown')})")
    return words


def _threshold(history: ResourceHistory) -> str:
    words = f"{history.id}: migration-threshold={history.migration_threshold}"
    if history.fail_count:
        words += f" fail-count={history.fail_count}"
    if history.last_failure:
        words += f" last-failure='{moment(history.last_failure)}'"
    return printable(words)


def failcount_lines(cluster: Cluster, sections: Sections | None = None) -> Iterator[str]:
    shown = sections or Sections()
    if "operations" in shown.parts:
        return  # the operations section already shows the fail counts
    yield "Migration Summary:"
    for node, failed in failed_histories(cluster, shown.style):
        yield f"  * Node: {node_label(node, detail=shown.style.detail)}:"
        for history in failed:
            yield f"    * {_threshold(history)}"


def _failures(cluster: Cluster, sections: Sections) -> Iterator[str]:
    failures = shown_failures(cluster, sections.style)
    if failures:
        yield "Failed Resource Actions:"
        for failure in failures:
            yield f"  * {failure_detail(failure) if sections.style.detail else _failure_words(failure)}"


def _failure_words(failure: FailedOperation) -> str:
    operation = failure.element
    rc = integer(operation.get("rc-code")) or 0
    status = integer(operation.get("op-status")) or 0
    interval_ms = integer(operation.get("interval")) or 0
    task = f"{_interval(interval_ms)}-interval {operation.get('operation')}" if interval_ms else task_of(operation)
    parts = split_key(failure.key)
    words = f"{failure.resource_id if parts is None else parts[0]} {task} on {failure.node.name}"
    reason = operation.get("exit-reason")
    if status:
        words += f" could not be executed ({STATUS_WORDS.get(status, 'unknown')}{f': {reason}' if reason else ''})"
    else:
        words += f" returned '{RC_WORDS.get(rc, 'unknown')}'{f' ({reason})' if reason else ''}"
    if operation.get("last-rc-change"):
        words += f" at {moment(operation.get('last-rc-change'))}"
        if exec_ms := integer(operation.get("exec-time")):
            words += f" after {_elapsed(exec_ms)}"
    return printable(words)


def _interval(ms: int) -> str:
    return f"{ms / 1000:g}s" if ms >= 1000 else f"{ms}ms"


def _elapsed(ms: int) -> str:
    """Format a duration like 422ms, 7.330s or 2m59.014s."""
    if ms < 1000:
        return f"{ms}ms"
    minutes, rest_ms = divmod(ms, 60_000)
    hours, minutes = divmod(minutes, 60)
    seconds = f"{rest_ms / 1000:.3f}s" if rest_ms % 1000 else f"{rest_ms // 1000}s"
    return (f"{hours}h" if hours else "") + (f"{minutes}m" if hours or minutes else "") + seconds


def failure_detail(failure: FailedOperation) -> str:
    """Return one line with all details of a failed operation: result, call id, exit reason and timing."""
    operation = failure.element
    rc = integer(operation.get("rc-code")) or 0
    status = STATUS_WORDS.get(integer(operation.get("op-status")) or 0, "unknown")
    words = f"{failure.key} on {failure.node.name} '{RC_WORDS.get(rc, 'unknown')}' ({rc}): "
    words += f"call={operation.get('call-id') or '-1'}, status='{status}'"
    if operation.get("exit-reason"):
        words += f", exitreason='{operation.get('exit-reason')}'"
    if when := moment(operation.get("last-rc-change")):
        words += f", last-rc-change='{when}', queued={integer(operation.get('queue-time')) or 0}ms"
        words += f", exec={integer(operation.get('exec-time')) or 0}ms"
    return printable(words)


# Tickets and bans ----------------------------------------------------------------------------------------------------


def _tickets(cluster: Cluster, sections: Sections) -> Iterator[str]:
    if cluster.tickets:
        yield "Tickets:"
        for name, ticket in sorted(cluster.tickets.items()):
            words = "granted" if ticket.granted else "revoked"
            words += " [standby]" if ticket.standby else ""
            words += f' last-granted="{moment(ticket.last_granted)}"' if ticket.last_granted > -1 else ""
            yield f"  * {name}: {words}"


def _bans(cluster: Cluster, sections: Sections) -> Iterator[str]:
    bans = list(bans_of(cluster, sections))
    if bans:
        yield "Negative Location Constraints:"
        for ban in bans:
            role = " in Promoted role" if ban.promoted_only else ""
            node = node_label(ban.node, detail=sections.style.detail)
            yield f"  * {ban.id}\tprevents {ban.resource} from running{role} on {node}"


Section = Callable[[Cluster, Sections], Iterator[str]]
_SUMMARY: dict[str, Section] = {"stack": _stack, "dc": _dc, "times": _times, "counts": _counts, "options": _options}
_BEFORE_FENCES: dict[str, Section] = {
    "nodes": _nodes, "resources": _resources, "attributes": attribute_lines, "operations": _operations,
    "failcounts": failcount_lines, "failures": _failures,
}  # fmt: skip
_AFTER_FENCES: dict[str, Section] = {"tickets": _tickets, "bans": _bans}
