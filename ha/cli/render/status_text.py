# SPDX-License-Identifier: GPL-2.0-or-later
"""Nodes and resources as text, line by line, exactly as the clients of Pacemaker's tools know them.

Every line begins with its bullet; a nested list is indented by two blanks.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator

from ha.cib.language.history import split_key
from ha.cib.language.node_names import is_same_node
from ha.cib.language.values import integer, is_true
from ha.client.exit_codes import words
from ha.escaping import printable
from ha.pe.core.configuration.resources import is_disabled
from ha.pe.core.placement.health import health_grade
from ha.pe.core.status.history_facts import masks_probe_failure
from ha.pe.model.cluster import Cluster
from ha.pe.model.node import FEATURE_SET_ATTRIBUTE, Node
from ha.pe.model.resource import Resource
from ha.pe.model.roles import Role, parse_role
from ha.pe.view import displayed_role, is_in_maintenance, is_there

_PENDING_STATES = {
    "start": "Starting", "stop": "Stopping", "migrate_to": "Migrating", "migrate_from": "Migrating",
    "promote": "Promoting", "demote": "Demoting",
}  # fmt: skip
_AGENT_WORDS = {
    4: "Insufficient privileges", 6: "Not configured", 8: "Promoted", 9: "Failed in promoted role",
    190: "Service is active but might fail soon", 191: "Service is promoted but might fail soon",
}  # fmt: skip
"""Exit codes that agents have and commands have not."""
_WITH_PROVIDER = ("ocf",)


class Style:
    """How nodes and resources are listed.

    `detail`: with ids of nodes, and each instance of a clone by itself. `places`: where a resource runs; not in a list
    that belongs to a node. `nodes` and `resources` are names; only what is called so is shown, and what runs on such a
    node or nowhere. None means all.
    """

    __slots__ = ("detail", "inactive", "nodes", "pending", "places", "resources")

    def __init__(
        self, *, inactive: bool = True, pending: bool = True, detail: bool = False, places: bool = True,
        nodes: frozenset[str] | None = None, resources: frozenset[str] | None = None,
    ) -> None:  # fmt: skip
        self.inactive = inactive
        self.pending = pending
        self.detail = detail
        self.places = places
        self.nodes = nodes
        self.resources = resources

    def shows(self, resource: Resource) -> bool:
        """Whether anything of it is to be seen."""
        return self.is_named(resource) and self.is_placed(resource)

    def shows_node(self, node: Node) -> bool:
        return self.nodes is None or node.name in self.nodes

    def is_named(self, resource: Resource) -> bool:
        """Whether it, what it belongs to, or a part of it is among the resources to be seen."""
        if self.resources is None:
            return True
        above: Resource | None = resource
        while above is not None:
            if self.resources & {above.id, above.id.partition(":")[0]}:
                return True
            above = above.parent
        return any(self.is_named(part) for part in _parts(resource))

    def is_placed(self, resource: Resource) -> bool:
        """Return True if the resource is stopped or runs on a node that is shown."""
        if self.nodes is None or not resource.is_active(False):
            return True
        if resource.children:
            return any(self.is_placed(child) for child in resource.children if child.is_active(False))
        return any(node.name in self.nodes for node in resource.active)


EVERYTHING = Style()


def status_lines(cluster: Cluster, *, pending: bool = True) -> Iterator[str]:
    """Node list and resource list."""
    style = Style(pending=pending)
    if cluster.nodes:
        yield "* Node List:"
        for line in node_lines(cluster):
            yield f"  {line}"
        yield ""
    yield "* Full List of Resources:"
    lines = [
        line for resource in cluster.resources if is_listed(resource, style) for line in resource_lines(resource, style)
    ]
    if not lines:
        yield "  * No resources"
    for line in lines:
        yield f"  {line}"


def is_listed(resource: Resource, style: Style = EVERYTHING) -> bool:
    """Whether a list of resources has this one."""
    if (resource.removed and not resource.is_active(True)) or not style.shows(resource):
        return False
    return style.inactive or resource.is_active(False)


# Nodes ---------------------------------------------------------------------------------------------------------------


def node_lines(cluster: Cluster, style: Style = EVERYTHING) -> Iterator[str]:
    """Nodes about which there is something to say one by one, then the others by state."""
    plain: dict[str, list[str]] = {
        "Online": [], "OFFLINE": [], "RemoteOnline": [], "RemoteOFFLINE": [], "GuestOnline": [], "": [],
    }  # fmt: skip
    for node in filter(style.shows_node, cluster.nodes):
        if style.detail or _is_remarkable(cluster, node):
            yield f"* {node_text(cluster, node, detail=style.detail)}"
        elif is_there(node):
            title = "GuestOnline" if node.is_guest else "RemoteOnline" if node.is_remote_kind else "Online"
            plain[title].append(node.name)
        else:
            # A guest that is down is its resource's matter.
            title = "RemoteOFFLINE" if node.is_remote else "" if node.is_guest else "OFFLINE"
            plain[title].append(node.name)
    for title, names in plain.items():
        if title and names:
            yield printable(f"* {title}: [ {' '.join(names)} ]")


def node_text(cluster: Cluster, node: Node, *, detail: bool = False) -> str:
    """One node with its state."""
    features = ""
    if detail and node.online and not node.is_remote_kind:
        features = f", feature set {printable(feature_set(node))}"
    return f"{_node_kind(node)} {node_label(node, detail=detail)}: {node_state(node)}{features}{_health(cluster, node)}"


def node_label(node: Node, *, detail: bool = False) -> str:
    return printable(f"{node.name} ({node.id})" if detail and node.id != node.name else node.name)


def feature_set(node: Node) -> str:
    return node.attributes.get(FEATURE_SET_ATTRIBUTE, "<3.15.1")


def node_state(node: Node) -> str:
    """The state in words."""
    if node.out_of_reach:
        if is_in_maintenance(node):
            return "OFFLINE (maintenance)"
        return "OFFLINE (pending recovery)" if node.awaited else "OFFLINE"
    if node.unclean:
        return f"UNCLEAN ({'online' if node.online else 'pending' if node.pending else 'offline'})"
    if node.pending:
        return "pending"
    if node.fail_standby and node.online:
        return "standby (on-fail)"
    if node.standby:
        if not node.online:
            return "OFFLINE (standby)"
        return "standby (with active resources)" if node.running else "standby"
    if node.maintenance:
        return "maintenance" if node.online else "OFFLINE (maintenance)"
    return "online" if node.online else "OFFLINE"


def _is_remarkable(cluster: Cluster, node: Node) -> bool:
    special = node.unclean or node.pending or (node.fail_standby and node.online)
    return special or node.standby or node.maintenance or health_grade(cluster, node) <= 0


def _node_kind(node: Node) -> str:
    return "GuestNode" if node.is_guest else "RemoteNode" if node.is_remote_kind else "Node"


def _health(cluster: Cluster, node: Node) -> str:
    health = health_grade(cluster, node)
    return " (health is RED)" if health < 0 else " (health is YELLOW)" if health == 0 else ""


# Resources -----------------------------------------------------------------------------------------------------------


def resource_lines(resource: Resource, style: Style = EVERYTHING) -> Iterator[str]:
    """A resource and what is in it."""
    if resource.is_clone or resource.is_bundle:
        from ha.cli.render.instances_text import lines_of_instances

        yield from lines_of_instances(resource, style)
    elif resource.is_group:
        # Of a removed group all members are shown, also those that are stopped.
        members = [c for c in resource.children if style.shows(c) and (style.inactive or c.is_active(False))]
        if members:
            yield f"* {group_title(resource, style.inactive)}:"
        for child in members:
            for line in resource_lines(child, style):
                yield f"  {line}"
    elif style.detail or not is_internal(resource):
        node = resource.current_node or resource.pending_node
        yield f"* {primitive_text(resource, resource.printable_id, node, style)}"


def is_internal(resource: Resource) -> bool:
    """The connection to a guest: nobody has configured it."""
    return resource.meta.get("internal_rsc") == "true"


def primitive_text(resource: Resource, name: str, node: Node | None, style: Style = EVERYTHING) -> str:
    """One instance: agent, role, place and what is special."""
    if not style.places:
        node = None
    elif node is None:
        node = resource.lock_node
    several = len(resource.active) > 1
    if several:
        node = None
    orphaned = " ORPHANED" if resource.removed else ""
    text = f"{orphaned} {_role_words(resource, style.pending)}"
    if node is not None:
        text += f" {node.name}"
    if displayed_role(resource) is Role.STOPPED:
        probed = failed_probe(resource, node.name if node is not None else None)
        if probed is not None:
            text += f" ({code_words(probed)}) "
    flags = list(_flag_words(resource, node, style.pending))
    if flags:
        text += f" ({', '.join(flags)})"
    if (several or not style.places) and (description := resource.xml.get("description")):
        text += f" ({description})"
    if several and style.places:
        text += f" [ {' '.join(node.name for node in resource.active)} ]"
    return "\t".join(map(printable, (name, f"({agent_of(resource)}):", text)))


def agent_of(resource: Resource) -> str:
    standard, kind = resource.xml.get("class"), resource.xml.get("type")
    provider = resource.xml.get("provider") if standard in _WITH_PROVIDER else None
    return f"{standard}:{provider}:{kind}" if provider else f"{standard}:{kind}"


def _role_words(resource: Resource, pending: bool) -> str:
    role = displayed_role(resource)
    if resource.failed:
        return f"FAILED {role.text}" if role > Role.UNPROMOTED else "FAILED"
    under_way = _PENDING_STATES.get(resource.pending_action or "") if pending else None
    return under_way or role.text


def _flag_words(resource: Resource, node: Node | None, pending: bool) -> Iterator[str]:
    if node is not None and not node.online and node.unclean:
        yield "UNCLEAN"
    if node is not None and node is resource.lock_node:
        yield "LOCKED"
    if pending and resource.pending_action == "monitor":
        yield "Monitoring"
    target = resource.meta.get("target-role")
    wanted = parse_role(target)
    if wanted is Role.STOPPED:
        yield "disabled"
    elif wanted is Role.UNPROMOTED and resource.top.promotable:
        yield f"target-role:{target}"
    if resource.blocked:
        yield "blocked"
    elif is_pending_recovery(resource):
        yield "pending recovery"
    elif resource.maintenance:
        yield "unmanaged" if _is_held_by_lost_node(resource) else "maintenance"
    elif not resource.managed:
        yield "unmanaged"
    if resource.ignore_failure:
        yield "failure ignored"


def is_pending_recovery(resource: Resource) -> bool:
    """Return True if the scheduler leaves a managed resource alone only because its node is unreachable."""
    managed = resource.meta.get("is-managed", "default")
    return _is_held_by_lost_node(resource) and (managed.lower() == "default" or is_true(managed))


def _is_held_by_lost_node(resource: Resource) -> bool:
    if resource.cluster.in_maintenance or is_true(resource.meta.get("maintenance")):
        return False
    return any(node.awaited for node in resource.active) and not any(map(is_in_maintenance, resource.active))


def failed_probe(resource: Resource, node_name: str | None) -> int | None:
    """The exit code of a probe that says that the resource cannot run on a node (None: on some node) at all."""
    id = resource.id
    if resource.top.is_clone:
        from ha.cli.render.instances_text import cloned_id

        id = cloned_id(resource.top)
    for failure in resource.cluster.failed:
        element = failure.element
        probed_on = element.get("on_node")
        is_wanted = probed_on is not None and (node_name is None or is_same_node(node_name, probed_on))
        if is_wanted and masks_probe_failure(element):
            parts = split_key(failure.key)
            if parts is not None and parts[0] == id:
                return integer(element.get("rc-code")) or 0
    return None


def code_words(code: int) -> str:
    """The exit code of an agent in words."""
    return _AGENT_WORDS.get(code) or words(code)


# Groups, and what other collections share ----------------------------------------------------------------------------


def titled(title: str, remarks: list[str]) -> str:
    return printable(f"{title} ({', '.join(remarks)})" if remarks else title)


def management(resource: Resource) -> list[str]:
    return ["maintenance"] if resource.maintenance else [] if resource.managed else ["unmanaged"]


def group_title(group: Resource, inactive: bool) -> str:
    remarks: list[str] = []
    if not inactive and group.is_active(False):
        idle = sum(not child.is_active(True) for child in group.children)
        if idle:
            remarks.append(f"{idle} member{'' if idle == 1 else 's'} inactive")
    if is_disabled(group):
        remarks.append("disabled")
    kind = str(group.xml.tag).capitalize()
    return titled(f"Resource {kind}: {group.id}", remarks + management(group))


# Counts --------------------------------------------------------------------------------------------------------------


def resource_counts(cluster: Cluster) -> tuple[int, int, int]:
    """How many instances there are, how many are disabled, and how many blocked."""
    counted = [
        resource
        for top in cluster.resources
        for resource in _instances(top)
        if not resource.removed or resource.orig_role > Role.STOPPED
    ]
    return len(counted), sum(is_disabled(r) for r in counted), sum(r.blocked for r in counted)


def _instances(resource: Resource) -> Iterator[Resource]:
    if resource.is_bundle or resource.children:
        for part in _parts(resource):
            yield from _instances(part)
    else:
        yield resource


def _parts(resource: Resource) -> Iterable[Resource]:
    if resource.is_bundle:
        from ha.cli.render.instances_text import parts_of_replicas

        return parts_of_replicas(resource)
    return resource.children
