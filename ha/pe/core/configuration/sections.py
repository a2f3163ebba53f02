# SPDX-License-Identifier: GPL-2.0-or-later
"""Stage 1a: reads the options, nodes, resources and tags from the CIB's configuration section."""

from __future__ import annotations

from bisect import insort

from ha.cib.language import scores
from ha.cib.language.element import Element, add, children
from ha.cib.language.options import ClusterOptions
from ha.cib.language.survivor import has_quorum, read_survivor
from ha.cib.language.values import integer
from ha.pe.core.configuration.resources import contains_remote_connection, unpack_resource
from ha.pe.core.placement.health import read_health_colours
from ha.pe.model.cluster import Cluster, Node, Resource
from ha.pe.model.commitments import in_force, read_commitments, strictest_policy
from ha.pe.model.node import by_name


def read_configuration(cluster: Cluster) -> None:
    """Read the CIB's options, nodes, resources and tags into the cluster."""
    root = cluster.document.root
    cluster.quorate, cluster.survivor = has_quorum(root), read_survivor(root)
    cluster.rsc_defaults = cluster.document.section("rsc_defaults")
    cluster.op_defaults = cluster.document.section("op_defaults")
    _read_options(cluster)
    _read_nodes(cluster, cluster.document.section("nodes"))
    resources = cluster.document.section("resources")
    if resources is not None:
        implied = _read_remote_nodes(cluster, resources)
        _read_resources(cluster, [*resources, *implied])
    if binding := [commitment.unmanaged for commitment in cluster.commitments.values() if commitment.binds]:
        _manage_all_but(cluster.resources, frozenset.intersection(*binding))
    _read_tags(cluster, cluster.document.section("tags"))


def _manage_all_but(resources: list[Resource], spared: frozenset[str]) -> None:
    """Make every resource managed unless it contains a primitive whose id is in `spared`.

    The other partition will take these resources over, so they must stop here whatever the configuration says. Bundles
    are skipped, because stop commitments do not list their primitives.
    """
    for resource in resources:
        if not resource.is_bundle and spared.isdisjoint(part.get("id") for part in resource.xml.iter("primitive")):
            _manage(resource)


def _manage(resource: Resource) -> None:
    resource.managed, resource.maintenance = True, False
    for child in resource.children:
        _manage(child)


# Options -----------------------------------------------------------------------------------------------------------


def _read_options(cluster: Cluster) -> None:
    cluster.read_options()
    options = cluster.options
    cluster.have_fencing = options.have_watchdog
    cluster.unfencing = _mentions_unfencing(cluster)
    if not cluster.quorate:
        cluster.commitments = in_force(read_commitments(cluster.document.section("status")), options.fencing_enabled)
    cluster.fencing_enabled = options.fencing_enabled and not cluster.commitments
    cluster.no_quorum_policy = _quorum_policy(cluster)
    is_bound = any(commitment.binds for commitment in cluster.commitments.values())
    cluster.in_maintenance = options.maintenance_mode and not is_bound
    cluster.startup_fencing = cluster.fencing_enabled and options.startup_fencing
    read_health_colours(cluster)


def _quorum_policy(cluster: Cluster) -> str:
    policy = cluster.options.no_quorum_policy
    if cluster.commitments:
        policy = strictest_policy(policy, cluster.commitments.values())
    if cluster.survivor is not None and policy != "ignore":
        return "freeze"
    if policy in ("ignore", "freeze", "demote"):
        return policy
    if policy == "fence" and cluster.fencing_enabled:
        # A partition that never had quorum does not fence its own nodes.
        panic = integer(cluster.document.root.get("no-quorum-panic"))
        return "fence" if panic or cluster.quorate else "stop"
    return "stop"


def _mentions_unfencing(cluster: Cluster) -> bool:
    for path in ("resources//meta_attributes/nvpair", "rsc_defaults/meta_attributes/nvpair"):
        for pair in cluster.document.root.iterfind(f"configuration/{path}"):
            if pair.get("name") in ("provides", "requires") and pair.get("value") == "unfencing":
                return True
    return False


# Nodes -------------------------------------------------------------------------------------------------------------


def create_node(cluster: Cluster, id: str, name: str, remote: bool, score: int) -> Node:
    node = Node(id, name, remote, score)
    if remote:
        cluster.have_remote_nodes = True
    node.attributes["#kind"] = "remote" if remote else "cluster"
    cluster.add_node(node)
    insort(cluster.nodes, node, key=by_name)
    return node


def apply_startup_fencing(cluster: Cluster, node: Node) -> None:
    """Mark the node as unclean if startup-fencing is on. Reading the node's status clears the mark again."""
    if node.is_remote_kind and node.remote is None:
        return
    node.unclean = cluster.startup_fencing


def _read_nodes(cluster: Cluster, section: Element | None) -> None:
    if section is None:
        return
    for element in children(section, "node"):
        id = element.get("id")
        kind = (element.get("type") or "member").lower()
        if id is None or kind not in ("member", "remote", "ping"):
            continue
        score = scores.parse_or(element.get("score"))
        node = create_node(cluster, id, element.get("uname") or id, kind == "remote", score)
        apply_startup_fencing(cluster, node)
        read_node_attributes(cluster, element, node, overwrite=False)


def read_node_attributes(cluster: Cluster, element: Element | None, node: Node, overwrite: bool) -> None:
    """Add the attributes and capacities in `element` to the node.

    Set `overwrite` for transient attributes, which take precedence over permanent ones.
    """
    attributes = node.attributes
    attributes["#uname"] = node.name
    attributes["#id"] = node.id
    dc = cluster.document.root.get("dc-uuid")
    if cluster.dc is None and dc is not None and node.id.lower() == dc.lower():
        cluster.dc = node
        attributes["#is_dc"] = "true"
    elif node is not cluster.dc:
        attributes["#is_dc"] = "false"
    cluster_name = cluster.options.given(ClusterOptions.cluster_name)
    if cluster_name is not None:
        attributes["#cluster-name"] = cluster_name
    if overwrite:
        transient: dict[str, str] = {}
        cluster.read_attributes(element, "instance_attributes", transient)
        attributes.update(transient)
    else:
        cluster.read_attributes(element, "instance_attributes", attributes)
    node.failure_attributes = None
    capacity: dict[str, str] = {}
    cluster.read_attributes(element, "utilization", capacity)
    for name, value in capacity.items():
        node.utilization.setdefault(name, integer(value) or 0)
    if "#site-name" not in attributes:
        site = attributes.get("site-name") or cluster_name
        if site is not None:
            attributes["#site-name"] = site


# Remote nodes ------------------------------------------------------------------------------------------------------


def _read_remote_nodes(cluster: Cluster, resources: Element) -> list[Element]:
    """Create the remote and guest nodes that the resources define. Return the guests' connection definitions."""
    implied: list[Element] = []
    for element in resources:
        if contains_remote_connection(element):
            _add_remote_node(cluster, element.get("id"))
            continue
        kind = cluster.kind_of(str(element.tag))
        if kind is not None and not kind.has_instances:
            for single in [element] if kind.is_primitive else children(element, "primitive"):
                _read_guest(cluster, single, implied)
    return implied


def _add_remote_node(cluster: Cluster, name: str | None) -> None:
    if name and cluster.node(name) is None:
        create_node(cluster, name, name, True, 0)


def _read_guest(cluster: Cluster, element: Element, implied: list[Element]) -> None:
    given: dict[str, str] = {}
    for block in children(element, "meta_attributes"):
        for pair in block:
            resolved = cluster.document.resolve(pair)
            if resolved is not None and resolved.get("name") is not None:
                given[resolved.get("name") or ""] = resolved.get("value") or ""
    name = given.get("remote-node")
    if not name or any(other.get("id") == name for other in implied):
        return
    implied.append(
        connection_definition(
            cluster,
            name,
            container=element.get("id"),
            migratable=given.get("remote-allow-migrate"),
            managed=given.get("is-managed"),
            timeout=given.get("remote-connect-timeout", "60s"),
            address=given.get("remote-addr"),
            port=given.get("remote-port"),
        )
    )
    _add_remote_node(cluster, name)


def connection_definition(
    cluster: Cluster,
    name: str,
    container: str | None,
    migratable: str | None,
    managed: str | None,
    timeout: str | None,
    address: str | None,
    port: str | None,
) -> Element:
    """Return the XML definition of the connection resource that a guest node implies."""
    agent = {"provider": "pacemaker", "type": "remote", "class": "ocf"}
    primitive = cluster.document.root.makeelement("primitive", {"id": name, **agent})
    meta = {"internal_rsc": "true", "container": container, "allow-migrate": migratable, "is-managed": managed}
    _add_pairs(primitive, "meta_attributes", name, meta)
    if port or address:
        _add_pairs(primitive, "instance_attributes", name, {"addr": address, "port": port})
    operations = add(primitive, "operations", {})
    add(operations, "op", {"id": f"{name}-monitor-30s", "interval": "30s", "name": "monitor", "timeout": "30s"})
    if timeout:
        add(operations, "op", {"id": f"{name}-start-0", "interval": "0", "name": "start", "timeout": timeout})
    return primitive


def _add_pairs(parent: Element, tag: str, name: str, pairs: dict[str, str | None]) -> None:
    block = add(parent, tag, {"id": f"{name}-{tag}"})
    for key, value in pairs.items():
        if value:
            add(block, "nvpair", {"id": f"{name}-{tag}-{key}", "name": key, "value": value})


# Resources ---------------------------------------------------------------------------------------------------------


def _read_resources(cluster: Cluster, elements: list[Element]) -> None:
    cluster.template_definitions = {each.get("id"): each for each in reversed(elements) if each.tag == "template"}
    for element in elements:
        id = element.get("id")
        if not id:
            continue
        if element.tag == "template":
            cluster.templates.setdefault(id, {})
            continue
        resource = unpack_resource(cluster, element, None)
        if resource is not None:
            cluster.resources.append(resource)
    for resource in cluster.resources:
        _link_launcher(cluster, resource)
        link_remote_node(cluster, resource)
    cluster.resources.sort(key=lambda resource: -resource.priority)


def _link_launcher(cluster: Cluster, resource: Resource) -> None:
    if resource.children:
        for child in resource.children:
            _link_launcher(cluster, child)
        return
    container = resource.meta.get("container")
    if container is None or container == resource.id:
        return
    launcher = cluster.find(container)
    if launcher is not None:
        resource.launcher = launcher
        launcher.launched.append(resource)


def link_remote_node(cluster: Cluster, resource: Resource) -> None:
    """If the resource is a remote connection, record it as the connection of the node with the same name."""
    if not resource.is_remote_connection:
        return
    node = cluster.node(resource.id)
    if node is None:
        return
    node.remote = resource
    if resource.launcher is None:
        apply_startup_fencing(cluster, node)
    else:
        node.attributes["#kind"] = "container"


def _read_tags(cluster: Cluster, section: Element | None) -> None:
    if section is None:
        return
    for tag in children(section, "tag"):
        name = tag.get("id")
        if name is None:
            continue
        for reference in children(tag, "obj_ref"):
            id = reference.get("id")
            if id is not None:
                cluster.tags.setdefault(name, {})[id] = None
