# SPDX-License-Identifier: GPL-2.0-or-later
"""Finds the checks of resources that are invalid, or that cannot run on a node on which their resource can."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping
from functools import cached_property

from ha.cib.language.checks import ATTRIBUTES, Check, CheckError, read_check
from ha.client.problems import Problem, error, warning
from ha.client.source.member_reports import MemberReport
from ha.config.name_lists import listed
from ha.pe.model.cluster import Cluster, Resource
from ha.pe.possible_nodes import possible_nodes
from ha.pe.view import primitives
from ha.root import Root
from ha.runner.check_commands import CommandError, find_command

COMMAND_REMEDY = "install a working copy on every node that may run the resource, with owner root and mode 755"


class ResourceChecks:
    """The checks in one view of a cluster."""

    def __init__(self, cluster: Cluster) -> None:
        self._cluster = cluster
        self.valid: dict[str, Check] = {}
        """By the id of the primitive."""
        self._invalid: dict[str, CheckError] = {}
        definitions = {each.xml_id: each for each in primitives(cluster.resources) if _may_have_check(each)}
        for resource in definitions.values():
            own: dict[str, str] = {}
            cluster.read_attributes(resource.xml, "meta_attributes", own)
            try:
                if check := read_check(own):
                    self.valid[resource.xml_id] = check
            except CheckError as failure:
                self._invalid[resource.xml_id] = failure

    def value_errors(self) -> Iterator[Problem]:
        for name, failure in self._invalid.items():
            remedy = f"ha resource set {name} --meta {ATTRIBUTES[failure.key]}=VALUE"
            yield error("check", [name, "invalid"], f"resource {name} runs without its check: {failure}", remedy)

    def command_errors(self, root: Root) -> Iterator[Problem]:
        """Yield an error for each command that this node needs and would not run."""
        commands = {name: check.target for name, check in self.valid.items() if check.kind == "command"}
        obstacles = {command: _obstacle(root, command) for command in set(commands.values())}
        node = self._cluster.node(root.node_name()) if commands else None
        for name, command in commands.items():
            if obstacles[command] and node is not None and node.name in self.possible_nodes[name]:
                text = f"the check of {name} fails on this node: {obstacles[command]}"
                yield error("check", [name, node.name], text, COMMAND_REMEDY)

    def remote_warnings(self) -> Iterator[Problem]:
        """Yield a warning for each resource with a check that may run on a remote or guest node."""
        remote = [node for node in self._cluster.nodes if node.remote and not node.remote.outermost.is_bundle]
        for name in self.valid:
            if nodes := ", ".join(node.name for node in remote if node.name in self.possible_nodes[name]):
                what = f"the check of {name} does not run on remote and guest nodes, and {name} may run on {nodes}"
                remedy = "ban it from them, or use an agent that tests the service"
                yield warning("check", [name, "remote"], what, remedy)

    def release_warnings(self, reports: Mapping[str, MemberReport]) -> Iterator[Problem]:
        """Yield a warning for each member whose release has no checks, or lacks keys that they use."""
        for node in (each.node for each in reports.values() if each.gap == "earlier release"):
            what = f"{node} has an earlier release, so no check runs there, nor on any node while it is the DC"
            text = f"{what}; that concerns {', '.join(self.valid)}"
            yield warning("check", [node, "release"], text, f"upgrade {node}")
        names = [name for name, check in self.valid.items() if check.has_http_keys]
        for node in (each.node for each in reports.values() if names and drops_http_keys(each)):
            yield warning("check", [node, "release"], without_http_keys(node, names), f"upgrade {node}")

    @cached_property
    def possible_nodes(self) -> dict[str, frozenset[str]]:
        return possible_nodes(self._cluster)


def drops_http_keys(member: MemberReport) -> bool:
    """Return True for a member whose release has checks, but not their keys `host` and `status`."""
    return member.is_before_0_4 and member.gap is None


def without_http_keys(node: str, names: Iterable[str]) -> str:
    """Return what a member for which `drops_http_keys` holds does to the checks of these resources."""
    return (
        f"{node} has release 0.3.0, so the check of {listed(names)} does not run there. While that release is the DC, "
        "the check runs everywhere without its host and status, and may stop a healthy service"
    )


def _obstacle(root: Root, command: str) -> str:
    """Return why a command cannot run on this node, or "". One that only this user may not see counts as working."""
    try:
        find_command(root, command)
    except CommandError as failure:
        return "" if isinstance(failure.__cause__, PermissionError) else str(failure)
    return ""


def _may_have_check(resource: Resource) -> bool:
    """Return False also where a check never has an effect, which validation reports."""
    if resource.meta.keys().isdisjoint(ATTRIBUTES.values()):
        return False
    return not (resource.fence_device or resource.is_remote_connection or resource.outermost.is_bundle)
