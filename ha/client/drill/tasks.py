# SPDX-License-Identifier: GPL-2.0-or-later
"""Decides which resources a drill covers, on which nodes, and what each node is asked. Pure functions."""

from __future__ import annotations

from collections.abc import Collection, Iterator

from msgspec import Struct
from msgspec.structs import replace

from ha.cib.language.databases import POSTGRESQL
from ha.cib.language.preflight import Preflight, PreflightError, read_preflight
from ha.client.drill.model import Circumstances
from ha.client.drill.supplies import (
    Predecessors,
    Supplies,
    mount_of,
    supplies_for,
    validates_a_device,
    validates_an_interface,
)
from ha.client.source.names import unknown_name
from ha.client.status.drills import definition_of, instances_by_id, is_rolling, short_digest, why_unwatched
from ha.crm.model import FEATURE_SET
from ha.drill.model import Subject
from ha.lrm.msg import Resource as Agent
from ha.pe import view
from ha.pe.core.configuration.operations import find_operation, is_fencing_class, operation_meta, parameters
from ha.pe.core.constraints.section import read_constraints
from ha.pe.model.cluster import Cluster, Node, Resource
from ha.pe.model.resource import with_descendants
from ha.pe.model.roles import Role
from ha.pe.possible_nodes import matters_at_boot, possible_nodes

VALIDATE = "validate-all"
MAX_VALIDATION_MS = 60_000


class Site(Struct, frozen=True):
    """A node on which a resource is drilled."""

    subject: Subject
    supplies: Supplies
    is_running: bool
    matters_at_boot: bool = True
    """False if the cluster would run the service there anyway."""


class Task(Struct, frozen=True):
    """The drill of one primitive."""

    name: str
    definition: str = ""
    sites: dict[str, Site] = {}
    """By the node's name. The best reference comes first."""
    omitted: dict[str, str] = {}
    """Why each other node that may run it is not asked. The key "" stands for all nodes."""
    is_watched: bool = False
    """Its findings are warnings of the status."""
    validates_a_device: bool = False
    preflight_mistake: str = ""
    validates_an_interface: bool = False
    servers: dict[str, str] = {}
    """For PostgreSQL: the parameter `cluster` of each site that has a server."""
    primary: str = ""
    """The promoted one of `servers`."""

    @property
    def digest(self) -> str:
        """Changes whenever the resource must be drilled again."""
        sites = [(node, x.is_running, x.supplies.creators, x.supplies.mounts) for node, x in self.sites.items()]
        return short_digest(self.definition, sites, *filter(None, [self.primary]))


def tasks_of(cluster: Cluster, name: str | None = None) -> list[Task]:
    """Return the tasks for all primitives, or for those of one resource. The view is used up. Raises ClientError.

    A resource that needs no failover is drilled only if it is named.
    """
    instances = instances_by_id(cluster)
    chosen = cluster.resources if name is None else [_named(cluster, name)]
    possible = possible_nodes(cluster)
    read_constraints(cluster)
    predecessors = Predecessors(cluster)
    tasks = [Task(each.outermost.id, omitted={"": "bundles are not drilled"}) for each in chosen if each.is_bundled]
    for primitive in dict.fromkeys(each.xml_id for each in view.primitives(chosen) if each.xml_id in instances):
        nodes = [node for node in cluster.nodes if node.name in possible[primitive]]
        before = [instances[each] for each in predecessors.of(primitive) if each in instances]
        tasks.append(_task(instances[primitive], before, nodes, is_named=name is not None))
    return tasks


def circumstances_of(cluster: Cluster, *, compares_nodes: bool) -> Circumstances:
    parts = list(view.primitives(cluster.resources))
    units = (each.xml.get("type") or "" for each in parts if each.xml.get("class") != "ocf")
    machines = tuple(node.name for node in cluster.nodes if not _why_omitted(node))
    return Circumstances(
        cluster.now,
        is_rolling=is_rolling(cluster),
        services=frozenset((*(x.xml_id for x in parts), *(x.removesuffix(".service") + ".service" for x in units))),
        machines=machines if compares_nodes else (),
    )


def _named(cluster: Cluster, name: str) -> Resource:
    everything = [each for top in cluster.resources for each in with_descendants(top) if not each.removed]
    if found := next((each for each in everything if name in (each.xml_id, each.id)), None):
        return found
    raise unknown_name("resource", name, (each.xml_id for each in everything))


def _task(instances: list[Resource], before: list[list[Resource]], nodes: list[Node], *, is_named: bool) -> Task:
    part, name = instances[0], instances[0].xml_id
    if is_fencing_class(part):
        return Task(name, omitted={"": f"it is a fence device; to test it, run: ha fencing drill {name}"})
    if part.is_remote_connection:
        return Task(name, omitted={"": "connections to remote nodes are not drilled"})
    exemption = why_unwatched(instances)
    if not exemption and len(nodes) < 2:
        exemption = f"it may run on {'only one' if nodes else 'no'} node"
    if exemption and not (is_named and nodes):
        return Task(name, omitted={"": exemption})
    roles = {node: each.orig_role for each in instances if not each.failed for node in each.active}
    omitted = {node.name: reason for node in nodes if (reason := _why_omitted(node))}
    asked = [node for node in nodes if node.name not in omitted]
    asked.sort(key=lambda node: (node not in roles, roles.get(node) is not Role.PROMOTED))
    preflight, mistake = _preflight(part)
    sites, names = {}, [node.name for node in nodes]
    for node in asked:
        site = _site(part, before, preflight, node, is_running=node in roles)
        sites[node.name] = replace(site, matters_at_boot=matters_at_boot(part, node.name, names))
    servers = _servers(sites)
    promoted = (node.name for node, role in roles.items() if role is Role.PROMOTED)
    return Task(
        name,
        definition_of(part),
        _with_reference(sites, before),
        omitted,
        is_watched=not exemption,
        validates_a_device=validates_a_device(part),
        preflight_mistake=mistake,
        validates_an_interface=validates_an_interface(part),
        servers=servers,
        primary=next((node for node in promoted if node in servers), ""),
    )


def _servers(sites: dict[str, Site]) -> dict[str, str]:
    """Return the PostgreSQL cluster of each node on which our agent runs a server."""
    found = {}
    for node, site in sites.items():
        agent, values = site.subject.resource, site.subject.parameters
        is_ours = (agent.agent_type, agent.agent_class, agent.provider) == POSTGRESQL
        if is_ours and node in values.get("node_list", "").split():
            found[node] = values.get("cluster", "")
    return found


def _with_reference(sites: dict[str, Site], before: list[list[Resource]]) -> dict[str, Site]:
    """Have the first node report what the resource uses, and what the standbys' missing predecessors have written."""
    standbys = [each for each in sites.values() if not each.is_running]
    if not standbys or len(standbys) == len(sites):
        return sites
    node, site = next(iter(sites.items()))
    creators = tuple(dict.fromkeys(name for each in standbys for name in each.supplies.creators))
    agents = (agent_of(each[0]) for each in before if each[0].xml_id in creators)
    units = tuple(each for each in agents if each.agent_class in ("systemd", "service"))
    subject = replace(site.subject, wants_use=True, creators=creators, creator_agents=units)
    return sites | {node: replace(site, subject=subject)}


def _why_omitted(node: Node) -> str:
    if node.is_remote_kind:
        return "remote and guest nodes are not drilled"
    if not view.is_there(node):
        return "the node is offline"
    return "the node is in maintenance" if node.maintenance else ""


def _site(part: Resource, before: list[list[Resource]], preflight: Preflight, node: Node, *, is_running: bool) -> Site:
    supplies, meta = supplies_for(part, before, node), validation_meta(part, node)
    subject = Subject(
        agent_of(part), parameters(part, node), meta,
        min(int(meta["timeout"]), MAX_VALIDATION_MS) if part.xml.get("class") == "ocf" else 0,
        preflight=preflight, mounts=supplies.mounts,
        supplied=(*supplies.mounts, *supplies.paths, *supplies.addresses), creators=supplies.creators,
        own_mount="" if part.top.is_clone else mount_of(part, parameters(part, node)),
    )  # fmt: skip
    return Site(subject, supplies, is_running)


def agent_of(part: Resource) -> Agent:
    name = part.id if part.unique else part.xml_id
    return Agent(name, *(part.xml.get(key) or "" for key in ("class", "type", "provider")))


def validation_meta(part: Resource, node: Node) -> dict[str, str]:
    """Return the meta attributes with which validate-all is called. They include its `timeout` in ms."""
    own = operation_meta(part, node, VALIDATE, 0, find_operation(part, VALIDATE, 0))
    return {**part.meta, **own, "on_node": node.name, "crm_feature_set": FEATURE_SET}


def meta_as_for_a_start(part: Resource, node: Node) -> dict[str, str]:
    """Like `validation_meta`, with what the scheduler adds for a clone. Agents such as galera fail without that."""
    of_clone: dict[str, str] = {}
    if part.top.is_clone:
        part.top.add_graph_meta(of_clone)
    return validation_meta(part, node) | of_clone


def _preflight(part: Resource) -> tuple[Preflight, str]:
    """Return the primitive's preflight. If it is invalid, return an empty one and the mistake."""
    own: dict[str, str] = {}  # not inherited from a group, whose members need different tests
    part.cluster.read_attributes(part.xml, "meta_attributes", own)
    try:
        return read_preflight(own), ""
    except PreflightError as error:
        return Preflight(), str(error)


def in_turn(tasks: list[Task], first: str, favoured: Collection[str]) -> Iterator[Task]:
    """Yield the tasks in the order in which a budget is to be spent: the favoured ones, then from `first` round."""
    start = next((index for index, each in enumerate(tasks) if each.name == first), 0)
    yield from sorted((*tasks[start:], *tasks[:start]), key=lambda each: each.name not in favoured)
