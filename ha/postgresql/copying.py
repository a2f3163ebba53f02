# SPDX-License-Identifier: GPL-2.0-or-later
"""`ha-postgresql copy`: replaces a replica's data with a new copy of the primary's."""

from __future__ import annotations

import shutil
import sys
from pathlib import Path
from typing import NamedTuple
from xml.etree import ElementTree

from ha.lib import whole_file
from ha.lib.errors import Error
from ha.postgresql.cluster import Cluster, run_tool
from ha.postgresql.positions import primary_of
from ha.postgresql.queries import Queries
from ha.postgresql.replica import new_copy_marker
from ha.postgresql.rewinding import rewind_marker, timestamp
from ha.postgresql.server import NoConnection, Server, node_names, wait_until
from ha.postgresql.timelines import Timelines
from ha.root import Root

RESTART_TIMEOUT_S = 60
TOOLS = Path(sys.executable).parent


class Resource(NamedTuple):
    name: str
    nodes: list[str]


def own_name() -> str:
    """Return this node's name in the cluster, which may differ from its host name."""
    return Root.choose().node_name()


def find_resource(server: Server) -> Resource | None:
    """Return the cluster's resource for this server, or None if it has none."""
    resources = ElementTree.fromstring(run_tool(TOOLS, "cibadmin", "--query", "--scope", "resources"))
    for primitive in resources.iterfind(".//primitive[@type='PostgreSQL']"):
        values = {pair.get("name"): pair.get("value", "") for pair in primitive.iterfind("instance_attributes/nvpair")}
        if values.get("cluster") == server.name:
            return Resource(primitive.attrib["id"], node_names(values.get("node_list", "").split()))
    return None


def is_managed(server: Server) -> bool:
    """Return True if the agent has ever started the server."""
    return "synchronous_standby_names" in server.settings()


def runs_as_primary(server: Server) -> bool:
    return bool(server.pid()) and server.is_primary_by_files()


def copy(server: Server) -> None:
    """Give this node's replica a new copy of the primary's data, and let the cluster start it."""
    node = run_tool(TOOLS, "crm_node", "--name").strip()
    if (resource := find_resource(server)) is None or not server.role_file.exists():
        raise Error("the cluster does not manage this server", f"run on the primary's node: ha-postgresql setup {node}")
    _check_replaceable(server)
    cluster = Cluster(TOOLS, resource.name, node, frozenset(resource.nodes))
    answers, errors, _ = Timelines(server, Queries(server), cluster).survey(cluster.others, with_own=False)
    if (source := primary_of(answers)) is None:
        raise Error("; ".join(["no primary answers", *(f"{name}: {text}" for name, text in errors.items())]))
    if replace_data(server, source):
        wait_until(server.pid, RESTART_TIMEOUT_S)  # The cluster records the stop as a failure, and then restarts it.
    run_tool(TOOLS, "crm_resource", "--cleanup", "--resource", resource.name, "--node", node)
    run_tool(TOOLS, "crm_resource", "--wait")
    print(f"{node}: the server {'runs' if server.pid() else 'is stopped; to see why: ha explain ' + resource.name}")


def _check_replaceable(server: Server) -> None:
    """Refuse a server that may hold one of the two copies of a write that is later than the new copy."""
    if not (is_managed(server) and server.pid()):
        return
    if server.is_primary_by_files():
        raise Error("this node's server is the primary, so its data stays")
    try:
        state = Queries(server).state()
    except NoConnection as error:
        remedy = "ban the resource from this node, repeat this command, and then remove the ban"
        raise Error(f"this node's server may follow the primary: {error}", remedy) from error
    if state.is_streaming:
        raise Error("this node's server follows the primary, so its data stays")


def replace_data(server: Server, source: str) -> bool:
    """Copy the primary's data, and keep the former data beside it. Return True if the server had to be stopped."""
    if server.data.is_mount():
        raise Error(f"{server.data} is a mount point, so it cannot be renamed", "use a folder below it")
    node, new, old = own_name(), server.beside_data("copy"), server.beside_data(f"old-{timestamp()}")
    print(f"{node}: copying the data from {source}", flush=True)
    with server.locked("copy-lock"):
        with server.as_owner():
            if new.exists():
                shutil.rmtree(new)
        server.run("pg_basebackup", "-w", "-d", server.connection(source), "-D", new, "--checkpoint=fast")
        server.write(new / "standby.signal", "")
        with server.locked():
            _check_replaceable(server)
            was_running = bool(server.pid())
            server.stop()
            server.write(new_copy_marker(server), "")
            with server.as_owner():
                if server.data.exists():
                    server.data.rename(old)
                    print(f"{node}: the former data is kept in {old}")
                new.rename(server.data)
                rewind_marker(server).unlink(missing_ok=True)
                whole_file.sync_folder(server.data.parent)
    return was_running
