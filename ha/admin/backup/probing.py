# SPDX-License-Identifier: GPL-2.0-or-later
"""Finds the resources that may still run on this machine.

The CIB cannot answer that: nothing is monitored in maintenance, and the status of a node that has stopped or crashed is
out of date. So the agents are run directly.
"""

from __future__ import annotations

import subprocess
from collections.abc import Iterator
from pathlib import Path

import msgspec

from ha.admin.kit import systemd
from ha.admin.kit.programs import execute
from ha.client.errors import ClientError
from ha.config.agent_files import AgentFiles
from ha.config.agent_metadata import Agent
from ha.crm.model import FEATURE_SET
from ha.haresources.model.record import RECORD, Record
from ha.lrm import msg as lrm
from ha.lrm.model import codes
from ha.lrm.model.classes import CallError, Surroundings, call, ocf_code
from ha.lrm.model.units import UNIT_CLASSES, unit_name
from ha.pe.core.configuration.operations import parameters
from ha.pe.model.cluster import Candidate, Cluster, Resource
from ha.pe.view import RC_WORDS, is_blocked_by_failure, primitives
from ha.root import Root
from ha.runner.places import agent_environment
from ha.runner.secrets import SecretError, substitute
from ha.shell import durable

PROBE_TIMEOUT_S = 60
_INACTIVE = ("inactive", "failed")
_STOPPED = (codes.NOT_RUNNING, codes.ERR_INSTALLED, codes.ERR_ARGS)
"""The results of a probe that the scheduler takes for a stopped resource."""


def not_stopped(root: Root, cluster: Cluster, name: str, *, is_running: bool) -> Iterator[str]:
    """Yield a sentence for each resource that is not known to be stopped on this node, which has this name.

    While the node runs, only those count that the cluster would not stop with it.
    """
    node = cluster.node(name)
    probed: set[str] = set()
    for resource in filter(_outlives_the_node, primitives(cluster.resources)):
        instance = resource.id if resource.unique else resource.xml_id
        if is_running and resource.managed and not resource.blocked and not (node and node.maintenance):
            continue
        if node in resource.active and resource.removed:
            yield f"{instance} was deleted from the configuration without being stopped"
        elif node in resource.active and is_running and is_blocked_by_failure(resource):
            yield f"{instance} has failed and is blocked"
        elif not resource.removed and instance not in probed:
            probed.add(instance)
            if state := _state(root, resource, instance, name):
                yield f"{instance} {state}"


def on_remote_nodes(cluster: Cluster, *, is_running: bool) -> Iterator[str]:
    """Like `not_stopped`, for the remote nodes and by the CIB alone. A guest ends with its own resource."""
    for resource in primitives(cluster.resources):
        if not is_running or not resource.managed or resource.blocked:
            hosts = (node.name for node in resource.active if node.is_remote_kind and not node.is_guest)
            yield from (f"on {host}: {resource.xml_id} was last seen running" for host in hosts)


def held_groups(root: Root) -> Iterator[str]:
    """Yield a sentence if a stopped node in haresources mode has not released its groups."""
    saved = durable.load(root.state("haresources")).get(RECORD) or b"null"
    record = msgspec.json.decode(saved, type=Record | None)
    if record is not None and record.boot_id == root.boot_id() and record.owned != "none":
        yield "the groups of haresources were not released"


def _outlives_the_node(resource: Resource) -> bool:
    is_in_container = resource.top is resource.outermost.bundled_resource
    return not (resource.fence_device or resource.is_remote_connection or is_in_container)


def _state(root: Root, resource: Resource, instance: str, node: str) -> str:
    """Return "" for a stopped resource, and otherwise the rest of a sentence about it."""
    kind, provider, agent_type = (resource.xml.get(name) or "" for name in ("class", "provider", "type"))
    path, code = AgentFiles(root).path(Agent(kind, provider, agent_type)), codes.ERR_INSTALLED
    try:
        if kind in UNIT_CLASSES and _is_unit_active(agent_type):
            code = codes.SUCCESS
        elif path is not None:
            kind = "lsb" if kind == "service" else kind
            agent = lrm.Resource(id=instance, agent_class=kind, agent_type=agent_type, provider=provider)
            code = _probe(root, path, agent, resource, node)
        elif kind not in UNIT_CLASSES and resource.cluster.node(node) in resource.active:
            return "was last seen running, and its agent is missing"
    except (CallError, SecretError, ClientError, OSError, ValueError, subprocess.TimeoutExpired) as error:
        return f"cannot be probed: {error}"
    if code in _STOPPED:
        return ""
    return "still runs" if code in codes.NO_FAILURES else f"may still run: its probe returns {RC_WORDS.get(code, code)}"


def _is_unit_active(agent_type: str) -> bool:
    return systemd.is_booted(Root("")) and systemd.show(unit_name(agent_type), "ActiveState") not in _INACTIVE


def _probe(root: Root, path: Path, agent: lrm.Resource, resource: Resource, name: str) -> int:
    node = resource.cluster.node(name)
    values = substitute(root, agent.id, parameters(resource, None if node is None else Candidate(node, 0)))
    meta = {"timeout": str(PROBE_TIMEOUT_S * 1000), "interval": "0", "on_node": name, "crm_feature_set": FEATURE_SET}
    made = call(agent, "monitor", values, _meta_of(resource) | meta, Surroundings(agent_environment(root, name)))
    done = execute(str(path), *made.arguments, timeout_s=PROBE_TIMEOUT_S, env=made.environment)
    return ocf_code(agent.agent_class, "monitor", done.returncode, done.stdout)


def _meta_of(resource: Resource) -> dict[str, str]:
    """Return the meta attributes with those of the clone, which the agents of clones validate."""
    meta = dict(resource.meta)
    resource.top.add_graph_meta(meta)
    return meta
