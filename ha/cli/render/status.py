# SPDX-License-Identifier: GPL-2.0-or-later
"""The text of `ha status`."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from ha.cli.render.losses import loss_lines
from ha.cli.render.problems import MAX_PROBLEMS, accepted_lines, problem_lines
from ha.cli.render.screen import Screen
from ha.cli.render.terminal import Part, Style, Styled
from ha.client.status.model import BundleStatus, NodeStatus, ReplicaStatus, ResourceStatus, Status, Verdict
from ha.crm.model.stalls import operation_wait

MAX_RESOURCES = 40
"""With more resources than this, healthy ones are only counted, and at most this many others are listed."""
MAX_REMOTE_NODES = 16
"""With more remote and guest nodes than this, those that are online are only counted."""
MAX_NAMED_NODES = 8
"""In a larger cluster, a resource that runs on every node is shown as "all N nodes"."""

_UP = ("online", "standby", "maintenance")
_HEADLINES: dict[Verdict, Styled] = {
    "well": Styled("All is well.", "good"),
    "unchecked": Styled("No problem was found, but not everything could be checked.", "warning"),
    "busy": Styled("No problem was found, but the cluster is busy.", "warning"),
    "error": Styled("A node is lost, or a resource is not running.", "bad"),
}
"""The verdict in words, if there is no problem to list."""


def status_lines(status: Status, screen: Screen, *, full: bool = False) -> Iterator[str]:
    """Yield the lines of the status. Unless `full`, long lists are shortened."""
    yield from screen.text(*_summary(status))
    yield ""
    yield from _nodes(status.nodes, screen, full)
    yield ""
    yield from _resources(status, screen, full)
    if status.bundles:
        yield ""
        yield from _bundles(status.bundles, screen, full)
    if full and status.losses:
        yield ""
        yield from loss_lines(status.losses, screen)
    if status.accepted:
        yield ""
        yield from accepted_lines(status, screen, full=full)
    yield ""
    if status.problems:
        yield from problem_lines(status, screen, full=full)
    else:
        yield from screen.text(_HEADLINES[status.verdict])
    yield from _activity(status, screen, full)
    if status.unchecked:
        yield ""
        yield from screen.text(Styled("Not checked:", "bold"))
    for sentence in status.unchecked:
        yield from screen.text("-", sentence, indent=2)


def _activity(status: Status, screen: Screen, full: bool) -> Iterator[str]:
    """Yield what is in progress. The DC's sentence about a slow action is replaced by one with its age."""
    if status.planned or status.actions:
        yield ""
        left = f"{status.planned} {'action is' if status.planned == 1 else 'actions are'} left to do"
        yield from screen.text(Styled("In progress:", "bold"), left if status.planned else "")
    for each in status.actions[: None if full else MAX_PROBLEMS]:
        times = f"has run for {each.age_ms // 1000} s (timeout {each.timeout_ms / 1000:g} s)"
        if each.is_queued:
            times = f"has waited for its turn for {each.age_ms // 1000} s"
        yield from screen.text("-", f"{each.operation} of {each.resource} on {each.node} {times}", indent=2)
    listed = {operation_wait(each.operation, each.resource, each.node, each.timeout_ms) for each in status.actions}
    yield from waiting_lines([wait for wait in status.waiting if wait not in listed], screen)


def waiting_lines(waits: Sequence[str], screen: Screen) -> Iterator[str]:
    """Yield what the DC waits for, under a heading. An idle DC gives no lines."""
    if waits:
        yield ""
        yield from screen.text(Styled("The DC is waiting:", "bold"))
    for wait in waits:
        yield from screen.text("-", wait, indent=2)


def _summary(status: Status) -> Iterator[Part]:
    online = sum(node.state in _UP for node in status.nodes)
    layer = " on corosync" if status.cluster_layer == "corosync" else ""
    yield Styled(f"Cluster {status.cluster}{layer}:" if status.cluster else f"Cluster{layer}:", "bold")
    if any(node.state == "unknown" for node in status.nodes) or (status.quorum_hidden and not status.nodes):
        yield "state of nodes hidden,"
    else:
        yield f"{online} of {len(status.nodes)} {'node' if len(status.nodes) == 1 else 'nodes'} online,"
    if status.quorum_hidden:
        yield "quorum and DC hidden"
        return
    if status.mode == "haresources":
        yield "without a CRM (haresources)"
        return
    yield "with quorum," if status.quorum else Styled("WITHOUT quorum,", "bad")
    release = _common_release(status.nodes)
    comma = "," if release else ""
    yield f"DC {status.dc}{comma}" if status.dc else Styled(f"no DC{comma}", "bad")
    if release:
        yield f"release {release}"


def _common_release(nodes: Sequence[NodeStatus]) -> str | None:
    """Return the release of the cluster nodes that are up, if it is known and the same for all."""
    releases = {node.release for node in nodes if node.kind == "cluster" and node.state in _UP}
    return releases.pop() if len(releases) == 1 else None


def _nodes(nodes: Sequence[NodeStatus], screen: Screen, full: bool) -> Iterator[str]:
    others = [node for node in nodes if node.kind != "cluster"]
    has_releases = any(node.release for node in nodes) and not _common_release(nodes)
    heading = ("NODE", "STATE", "RESOURCES", *(("RELEASE",) if has_releases else ()))
    if not others:
        yield from screen.table(heading, [_node_row(node)[: len(heading)] for node in nodes])
        return
    shown = others
    if not full and len(others) > MAX_REMOTE_NODES:
        shown = [node for node in others if node.state != "online" or node.flags][:MAX_REMOTE_NODES]
    listed = (*(node for node in nodes if node.kind == "cluster"), *shown)
    rows = [(*_node_row(node)[: len(heading)], node.kind, node.connection_host or "") for node in listed]
    yield from screen.table((*heading, "KIND", "CONNECTED FROM"), rows)
    if len(shown) < len(others):
        online = sum(node.state == "online" for node in others)
        yield from screen.text(
            f"{online} of {len(others)} remote and guest nodes are online. To list them all: ha status --full"
        )


def _bundles(bundles: Sequence[BundleStatus], screen: Screen, full: bool) -> Iterator[str]:
    shown = replicas = [(bundle, replica) for bundle in bundles for replica in bundle.replicas]
    if not full and len(replicas) > MAX_RESOURCES:
        shown = [each for each in replicas if each[1].state != "started"][:MAX_RESOURCES]
    rows = [(each.id, one.name, _replica_state(each, one), one.node or "-", one.address or "") for each, one in shown]
    if rows:
        yield from screen.table(("BUNDLE", "REPLICA", "STATE", "NODE", "ADDRESS"), rows)
    if len(shown) < len(replicas):
        started = sum(replica.state == "started" for _, replica in replicas)
        yield from screen.text(f"{started} of {len(replicas)} replicas are started. To list them all: ha status --full")


def _replica_state(bundle: BundleStatus, replica: ReplicaStatus) -> Styled:
    if replica.state == "started":
        return Styled("promoted" if replica.promoted else "started", "good")
    if replica.state == "stopped" and not bundle.enabled:
        return Styled("stopped (disabled)", "dim")
    return Styled(replica.state, "warning" if replica.state in ("starting", "stopping") else "bad")


def _node_row(node: NodeStatus) -> Sequence[Part]:
    style: Style = "bad" if node.lost else "good" if node.state == "online" and not node.flags else "warning"
    return node.name, Styled(", ".join((node.state, *node.flags)), style), str(len(node.resources)), node.release or "-"


def _resources(status: Status, screen: Screen, full: bool) -> Iterator[str]:
    if not status.resources:
        is_partial = any(each.code == "cib-partial" for each in status.unchecked_items)
        yield from screen.text("No resources are visible." if is_partial else "No resources are configured.")
        return
    shown = configured = tuple(each for each in status.resources if full or not each.implicit)
    if not full and len(shown) > MAX_RESOURCES:
        remarkable = (resource for resource in shown if _state(resource).style != "good")
        shown = tuple(sorted(remarkable, key=lambda resource: not resource.is_missing))[:MAX_RESOURCES]
    rows = [(each.id, each.parent or "", _state(each), _places(each, len(status.nodes))) for each in shown]
    if any(each.parent for each in shown):
        yield from screen.table(("RESOURCE", "PART OF", "STATE", "NODES"), rows)
    elif rows:
        yield from screen.table(("RESOURCE", "STATE", "NODES"), [(row[0], *row[2:]) for row in rows])
    if len(shown) < len(configured):
        started = sum(each.state == "started" and not each.is_missing for each in configured)
        yield from screen.text(
            f"{started} of {len(configured)} resources are started. To list them all: ha status --full"
        )


def _state(resource: ResourceStatus) -> Styled:
    text: str = resource.state
    if resource.is_missing and resource.running:
        text += f" ({resource.running} of {resource.wanted})"
    elif not resource.wanted and resource.state == "stopped":
        text += " (disabled)"
    elif resource.hidden:
        text += " (hidden)"
    if not resource.managed:
        text += ", unmanaged"
    if resource.is_missing or resource.state == "blocked":
        return Styled(text, "bad")
    return Styled(text, "good" if text == "started" else "dim" if not resource.wanted else "warning")


def _places(resource: ResourceStatus, node_count: int) -> str:
    if len(resource.nodes) == node_count > MAX_NAMED_NODES:
        return ", ".join((f"all {node_count} nodes", *(f"{name} (promoted)" for name in resource.promoted)))
    return ", ".join(f"{name} (promoted)" if name in resource.promoted else name for name in resource.nodes) or "-"
