# SPDX-License-Identifier: GPL-2.0-or-later
"""What the status does not show about one node: its attributes, links and workers."""

from __future__ import annotations

from collections.abc import Sequence

from msgspec import Struct
from msgspec.structs import replace

from ha import __version__
from ha.cib.language.node_names import node_key
from ha.client import nodes
from ha.client.errors import ClientError
from ha.client.proposals import Proposer
from ha.client.source.member_reports import Gap, MemberReport, member_reports
from ha.client.source.workers import ask
from ha.client.status.local import down_workers
from ha.client.status.members import down_on
from ha.client.status.model import Links, Peer
from ha.heartbeat.msg import GetNodes, NodeLine, Nodes
from ha.rmd.msg import GetWorkers, WorkerLine, Workers
from ha.root import Root

ANSWER_TIMEOUT_MS = 2_000

_CAUSES: dict[Gap, str] = {
    "earlier release": "releases before 0.3.0 do not report them",
    "crmd down": "its crmd is down",
    "crmd silent": "its crmd does not answer",
    "not a member": "it is not a member of the cluster now",
    "not asked": "the local crmd cannot forward the request",
}


class Worker(Struct, frozen=True):
    """A process that rmd supervises."""

    name: str
    state: str
    is_down: bool
    """It should run, and does not. The DC's workers and those on demand may be stopped."""
    pid: int | None
    restarts: int


class NodeDetails(Struct, frozen=True):
    """What is not known is None, and `unknown` gives the reason."""

    name: str
    release: str | None = None
    attributes: tuple[nodes.Attribute, ...] = ()
    links: Links | None = None
    """The node's own links. If it does not report them, these are the links to it from the asking node."""
    workers: tuple[Worker, ...] | None = None
    unknown: tuple[str, ...] = ()


def node_details(root: Root, name: str) -> NodeDetails:
    """Return the details of any node in the CIB. Secrets among its attributes are not masked. Raises ClientError."""
    editor = Proposer(root).editor
    node = editor.cluster.node(editor.node(name))
    assert node is not None
    if node.is_remote_kind:
        text = f"{node.name} runs pacemaker-remoted: it has no cluster links or workers, and its release is not known."
        found = NodeDetails(node.name, unknown=(text,))
    else:
        found = _completed(root, from_report(member_reports(root, [node.name], with_links=True)[node.name]))
    return replace(found, attributes=tuple(nodes.attributes(root, node.name)))


def from_report(member: MemberReport) -> NodeDetails:
    """Return the details that a member's answer has."""
    name, report = member.node, member.report
    if report is None:
        cause = _CAUSES[member.gap or "not asked"]
        return NodeDetails(name, member.release or None, unknown=(_not_known("workers and own links", name, cause),))
    links = None if report.peers is None else _links(name, report.peers)
    workers = None if "rmd" in report.silent else _workers(report.workers, down_on(member))
    parts = ((links, "own links", "heartbeat"), (workers, "workers", "rmd"))
    unknown = (_not_known(what, name, f"its {source} does not answer") for part, what, source in parts if part is None)
    return NodeDetails(name, member.release, links=links, workers=workers, unknown=tuple(unknown))


def _completed(root: Root, found: NodeDetails) -> NodeDetails:
    """For a node without a report, ask this node's heartbeat and rmd, which answer without a crmd."""
    if found.links is not None or found.workers is not None:
        return found
    own, key = root.node_name(), node_key(found.name)
    try:
        lines = ask(root, "heartbeat", Nodes, lambda _: GetNodes(), timeout_ms=ANSWER_TIMEOUT_MS).nodes
        if key != node_key(own):
            return replace(found, links=_links(own, [line for line in lines if node_key(line.node) == key]))
        listed = ask(root, "rmd", Workers, lambda _: GetWorkers(), timeout_ms=ANSWER_TIMEOUT_MS).workers
    except ClientError as error:
        return replace(found, unknown=(*found.unknown, f"On {own}: {error}."))
    workers = _workers(listed, {"crmd": "not answering"} | down_workers(listed, (), is_dc=False))
    return NodeDetails(found.name, __version__, links=_links(own, lines), workers=workers)


def _not_known(what: str, node: str, cause: str) -> str:
    return f"The {what} of {node} are not known, because {cause}."


def _links(node: str, lines: Sequence[NodeLine]) -> Links:
    others = (line for line in lines if node_key(line.node) != node_key(node))
    return Links(node, tuple(Peer(line.node, line.kind, line.state, line.links) for line in others))


def _workers(lines: Sequence[WorkerLine], down: dict[str, str]) -> tuple[Worker, ...]:
    return tuple(
        Worker(
            each.worker, down.get(each.worker, each.state.lower()), each.worker in down, each.pid or None, each.restarts
        )
        for each in lines
    )
