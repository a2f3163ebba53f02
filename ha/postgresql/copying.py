# SPDX-License-Identifier: GPL-2.0-or-later
"""`ha-postgresql copy`: replaces a replica's data with a new copy of the primary's."""

from __future__ import annotations

import sys
from pathlib import Path
from typing import NamedTuple
from xml.etree import ElementTree

from ha.lib import whole_file
from ha.lib.errors import Error
from ha.postgresql import wal_folder
from ha.postgresql.candidacy import new_copy_marker
from ha.postgresql.cluster import Cluster, run_tool
from ha.postgresql.positions import Position, primary_of
from ha.postgresql.queries import Queries
from ha.postgresql.rewinding import rewind_marker, timestamp
from ha.postgresql.server import NoConnection, Server, node_names, wait_until
from ha.postgresql.timelines import Timelines
from ha.postgresql.wal import Wal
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
    timelines = Timelines(server, Queries(server), cluster)
    answers, errors, _ = timelines.survey(cluster.others, with_own=False)
    if (source := primary_of(answers)) is None:
        raise Error("; ".join(["no primary answers", *(f"{name}: {text}" for name, text in errors.items())]))
    _withhold_foreign_wal(server, timelines, answers[source])
    if replace_data(server, source):
        wait_until(server.pid, RESTART_TIMEOUT_S)  # The cluster records the stop as a failure, and then restarts it.
    run_tool(TOOLS, "crm_resource", "--cleanup", "--resource", resource.name, "--node", node)
    run_tool(TOOLS, "crm_resource", "--wait")
    print(f"{node}: the server {'runs' if server.pid() else 'is stopped; to see why: ha explain ' + resource.name}")


def _withhold_foreign_wal(server: Server, timelines: Timelines, primary: Position) -> None:
    """Set unarchived files aside unless they are from the primary's history. Its own files may have the same names."""
    if not server.has_unarchived():
        return
    try:
        is_related = primary.end_of(timelines.of_files(Wal(server).newest_timeline())) is not None
    except Error as error:
        print(f"{own_name()}: warning: cannot read the former data: {error}", file=sys.stderr)
        is_related = False
    if not is_related:
        aside = old_folder(server, "unarchived")
        with server.as_owner():
            server.unarchived.rename(aside)
        print(f"{own_name()}: the WAL files in {aside} may be from another history, and are not archived")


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
    with server.locked("copy-lock"):
        wal = wal_folder.linked(server.data)
        fetch_data(server, source, wal)
        return swap_data(server, old_folder(server), wal)


def markers(server: Server) -> list[Path]:
    """Return the files beside the data in which the agent keeps its state."""
    return [new_copy_marker(server), rewind_marker(server)]


def old_folder(server: Server, kind: str = "old") -> Path:
    return server.beside_data(f"{kind}-{timestamp()}")


def fetch_data(server: Server, source: str, wal: Path | None) -> None:
    """Copy the source's data to a folder beside the server's. `wal` is the folder for its WAL, if that is elsewhere."""
    if server.data.is_mount():
        raise Error(f"{server.data} is a mount point, so it cannot be renamed", "use a folder below it")
    print(f"{own_name()}: copying the data from {source}", flush=True)
    new, options = server.beside_data("copy"), ["--checkpoint=fast"]
    with server.as_owner():
        wal_folder.remove(new)
        if wal is not None:
            wal.mkdir(mode=0o700, parents=True, exist_ok=True)
            wal_folder.remove(wal / wal_folder.INCOMING)
            options.append(f"--waldir={wal / wal_folder.INCOMING}")
    server.run("pg_basebackup", "-w", "-d", server.connection(source), "-D", new, *options)
    server.write(new / "standby.signal", "")


def swap_data(server: Server, old: Path, wal: Path | None) -> bool:
    """Put the fetched copy in place of the data, which moves to `old`. Return True if the server had to be stopped."""
    new = server.beside_data("copy")
    with server.locked():
        _check_replaceable(server)
        was_running = bool(server.pid())
        server.stop()
        server.write(new_copy_marker(server), "")
        former_wal = wal_folder.linked(server.data)
        with server.as_owner():
            # The data moves first, so that no server can start with a part of its WAL.
            if server.data.exists():
                server.data.rename(old)
            if former_wal is not None:
                wal_folder.set_aside(former_wal, old)
            if wal is not None:
                wal_folder.move_in(wal, new)
            new.rename(server.data)
            rewind_marker(server).unlink(missing_ok=True)
            whole_file.sync_folder(server.data.parent)
    if old.exists():
        print(f"{own_name()}: the former data is kept in {old}", flush=True)
    if former_wal is not None:  # This can take long, and the agent must not wait for it.
        try:
            with server.as_owner():
                wal_folder.move_out(old)
        except OSError as error:
            print(f"{own_name()}: warning: its WAL stays in {wal_folder.linked(old)}: {error}", file=sys.stderr)
    return was_running
