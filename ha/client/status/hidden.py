# SPDX-License-Identifier: GPL-2.0-or-later
"""The status of a user under ACLs: what is hidden is unknown, and never a problem. Pure functions."""

from __future__ import annotations

from collections.abc import Iterator

from msgspec.structs import replace

from ha.client.problems import Problem, Unchecked, error, not_checked
from ha.client.source.hidden_parts import HiddenParts
from ha.client.status.model import NodeStatus, ResourceStatus, Status
from ha.config.name_lists import listed

_OF_QUORUM = ("no-dc", "no-quorum", "running-without-quorum")
_OF_RESOURCE_STATE = ("resource-not-running", "instances-missing", "resource-blocked", "not-promoted")


def without_hidden(status: Status, hidden: HiddenParts) -> Status:
    """Return the status without the states and problems that follow only from a missing part of the CIB."""
    resources = tuple(_resource(each, hidden) for each in status.resources)
    unknown = {name for each in resources if each.hidden for name in (each.id, each.parent) if name}
    problems = (_problem(each, hidden) for each in status.problems if _is_founded(each, hidden, unknown))
    return replace(
        status,
        nodes=tuple(_node(each, hidden) for each in status.nodes),
        resources=resources,
        bundles=tuple(each for each in status.bundles if each.id not in unknown),
        problems=tuple(problems),
        quorum_hidden=hidden.quorum,
    )


def hidden_findings(status: Status, hidden: HiddenParts) -> Iterator[Unchecked]:
    """Yield what is hidden, given the result of `without_hidden`."""
    resources = [each.id for each in status.resources if each.hidden]
    for part, is_hidden, what, names in (
        ("quorum", hidden.quorum, "the quorum and the DC", ()),
        ("options", hidden.options, "the cluster's options", ()),
        ("nodes", hidden.nodes, f"the state of {listed(hidden.nodes)}", hidden.nodes),
        ("nodes", not status.nodes, "the nodes", ()),
        ("resources", resources, f"the state of {listed(resources)}", resources),
    ):
        if is_hidden:
            yield not_checked("hidden-by-acls", [part], f"ACLs hide {what} from this user", among=names)


def _node(node: NodeStatus, hidden: HiddenParts) -> NodeStatus:
    if node.name in hidden.nodes:
        return NodeStatus(node.name, "unknown", kind=node.kind)
    # A lost node is unclean only with fencing, which the options may disable.
    return replace(node, state="offline") if hidden.options and node.state == "unclean" else node


def _resource(resource: ResourceStatus, hidden: HiddenParts) -> ResourceStatus:
    is_seen_running = resource.state == "started" and not resource.is_missing
    if resource.id not in hidden.resources or is_seen_running:
        return resource
    return replace(resource, state=resource.state if resource.running else "unknown", hidden=True)


def _is_founded(problem: Problem, hidden: HiddenParts, unknown_resources: set[str]) -> bool:
    subject = problem.subjects[0] if problem.subjects else ""
    if problem.code in _OF_QUORUM:
        return not hidden.quorum
    if problem.code in _OF_RESOURCE_STATE:
        return subject not in unknown_resources and not (problem.code == "not-promoted" and hidden.nodes)
    return problem.code != "no-fence-device" and subject not in hidden.nodes


def _problem(problem: Problem, hidden: HiddenParts) -> Problem:
    """Return a problem without any claim or advice that rests on a hidden part."""
    if problem.code == "no-quorum" and (hidden.nodes or hidden.resources):
        return error("no-quorum", (), "there is no quorum", "to see the cause, run as root: ha status")
    if problem.code == "node-unclean" and hidden.options:
        name = problem.subjects[0]
        return error("node-offline", [name], f"{name} is offline", "to see the cause, run as root: ha status")
    return problem
