# SPDX-License-Identifier: GPL-2.0-or-later
"""`ha-postgresql`: prepares the servers for the agent, and gives a replica a new copy of the data."""

from __future__ import annotations

import argparse
import os
import secrets
import shutil
import sys
from pathlib import Path
from typing import NamedTuple
from xml.etree import ElementTree

from ha.lib import whole_file
from ha.lib.errors import Error
from ha.lib.ssh import Login
from ha.postgresql.cluster import Cluster, run_tool
from ha.postgresql.positions import primary_of
from ha.postgresql.replica import IS_CAUGHT_UP, new_copy_marker, rewind_marker, timestamp
from ha.postgresql.server import CONFIGURATIONS, ROLE, Server, node_names, wait_until
from ha.postgresql.settings import INCLUDE
from ha.postgresql.timelines import Timelines
from ha.root import Root

SETTINGS = """# Written by ha-postgresql. To change a value, set it in another file of this folder.
listen_addresses = '*'
wal_log_hints = on
wal_keep_size = 1GB
restart_after_crash = off
wal_sender_timeout = 10s
wal_receiver_timeout = 10s
wal_retrieve_retry_interval = 1s
"""
ACCESS = f"host replication,postgres {ROLE} samenet scram-sha-256\n"
CREATE_ROLE = rf"""SET synchronous_commit = local;
SET log_statement = none;
SET password_encryption = 'scram-sha-256';
SELECT 'CREATE ROLE {ROLE}' WHERE to_regrole('{ROLE}') IS NULL \gexec
ALTER ROLE {ROLE} LOGIN REPLICATION PASSWORD '{{password}}';
GRANT pg_checkpoint TO {ROLE};
GRANT EXECUTE ON FUNCTION pg_ls_dir(text, boolean, boolean), pg_stat_file(text, boolean), pg_read_binary_file(text),
    pg_read_binary_file(text, bigint, bigint, boolean) TO {ROLE};
"""
"""The grants are those that pg_rewind needs."""
DATABASES_OF_A_NEW_SERVER = 3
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


def check_reads_settings(server: Server) -> None:
    """Refuse a server that would not read the agent's files. PostgreSQL itself looks for a setting in a trial file."""
    trial = server.role_file.with_name("zz-heartbeat-trial.conf")
    if not trial.parent.is_dir():
        raise Error(f"{trial.parent} does not exist", f"create that folder for the user postgres, and {INCLUDE}")
    server.configured("port")  # Any other mistake in the files gets its own message.
    server.write(trial, "heartbeat.trial = on\n", 0o644)
    try:
        server.configured("heartbeat.trial")
    except Error as error:
        raise Error(f"the server does not read {trial.parent}, so it would not replicate", INCLUDE) from error
    finally:
        with server.as_owner():
            trial.unlink()


def prepare(server: Server, password: str) -> None:
    """Write the server's settings, and keep systemd from starting it."""
    if not (password.isascii() and password.isalnum()):
        raise Error(f"invalid password for {server.password_file}: expected letters and digits")
    server.write(server.password_file, f"*:*:*:{ROLE}:{password}\n")
    server.write(server.config / "conf.d/00-heartbeat.conf", SETTINGS, 0o644)
    server.write(server.config / "start.conf", "# Heartbeat starts this server.\nmanual\n", 0o644)
    if Path("/run/systemd/system").exists():  # An active unit would answer the server's exit by stopping the next one.
        run_tool(Path("/bin"), "systemctl", "stop", f"postgresql@{server.name.replace('/', '-')}")
    rules = server.config / "pg_hba.conf"
    if ROLE not in server.read(rules):
        server.write(rules, ACCESS + server.read(rules), 0o640)


def is_managed(server: Server) -> bool:
    """Return True if the agent has ever started the server."""
    return "synchronous_standby_names" in server.settings()


def setup(server: Server, nodes: list[str]) -> None:
    """Make this node's server the source of replicas on the other nodes."""
    own = own_name()
    if own in nodes:
        raise Error(f"{own} is this node, whose data is copied", "name only the other nodes")
    password = server.read(server.password_file).strip().rpartition(":")[2] or secrets.token_hex(24)
    if is_managed(server):
        if not (server.pid() and server.is_primary()):
            raise Error("the cluster manages this server, and it is not the primary", "run this on the primary's node")
        _set_up_replicas(server, nodes, own, password)
        return
    if (server.data / "standby.signal").exists():
        raise Error("this node's server is a replica", "run this on the node whose data is to be copied")
    check_reads_settings(server)
    for node in nodes:
        _run_on(node, server, "check")
    prepare(server, password)
    with server.as_owner():
        new_copy_marker(server).unlink(missing_ok=True)
    server.stop()
    server.configure(primary_conninfo="")
    server.start()
    try:
        server.query(CREATE_ROLE.format(password=password))
        _set_up_replicas(server, nodes, own, password)
    finally:
        server.stop()
    print(f"{own}: stopped the server. The cluster starts all servers once it has the resource.")


def _set_up_replicas(server: Server, nodes: list[str], own: str, password: str) -> None:
    for node in nodes:
        _run_on(node, server, "receive", own, text=password)


def _run_on(node: str, server: Server, *arguments: str, text: str = "") -> None:
    command = ["ha-postgresql", "--cluster", server.name, *arguments]
    try:
        Login.read(Root.choose()).run_attached(node, command, text.encode())
    except Error as error:
        remedy = f"{error.remedy or 'fix the cause'}\nThen run the same command again."
        raise Error(f"stopped at {node}: {error.text}", remedy) from error


def check_unused(server: Server) -> None:
    """Refuse a server that is in use, in case `setup` was typed on the wrong node."""
    if is_managed(server):
        raise Error("the cluster manages this server already", "for a new copy, run there: ha-postgresql copy")
    if (server.data / "standby.signal").exists():
        return
    if len(list(server.data.glob("base/[0-9]*"))) > DATABASES_OF_A_NEW_SERVER:
        raise Error(
            "this node's server has databases of its own",
            f"run the setup here to keep them, or stop the server and move {server.data} away",
        )


def receive(server: Server, source: str, password: str) -> None:
    """Do a replica's share of `setup`."""
    check_unused(server)
    check_reads_settings(server)
    prepare(server, password)
    replace_data(server, source)
    server.configure(primary_conninfo="")


def copy(server: Server) -> None:
    """Give this node's replica a new copy of the primary's data, and let the cluster start it."""
    node = run_tool(TOOLS, "crm_node", "--name").strip()
    if (resource := find_resource(server)) is None or not server.role_file.exists():
        raise Error("the cluster does not manage this server", f"run on the primary's node: ha-postgresql setup {node}")
    _check_replaceable(server)
    cluster = Cluster(TOOLS, resource.name, node, frozenset(resource.nodes))
    answers, errors, _ = Timelines(server, cluster).survey(cluster.others, with_own=False)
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
    if server.is_primary():
        raise Error("this node's server is the primary, so its data stays")
    if server.query(IS_CAUGHT_UP):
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


def only_cluster() -> str:
    names = sorted(str(each.parent.relative_to(CONFIGURATIONS)) for each in CONFIGURATIONS.glob("*/*/postgresql.conf"))
    if not names:
        raise Error("this node has no PostgreSQL cluster", "install the package postgresql")
    if len(names) > 1:
        raise Error(f"this node has the PostgreSQL clusters {', '.join(names)}", "choose one with --cluster")
    return names[0]


def parser() -> argparse.ArgumentParser:
    top = argparse.ArgumentParser("ha-postgresql", description="Prepare PostgreSQL servers for Heartbeat.")
    top.add_argument("--cluster", metavar="VERSION/NAME", help="as in 15/main; needed if the node has several")
    commands = top.add_subparsers(dest="command", required=True, metavar="COMMAND")
    setting_up = commands.add_parser("setup", help="prepare this node's server, and copy its data to other nodes")
    setting_up.add_argument("nodes", nargs="+", metavar="NODE", help="a node that gets a replica, through ssh")
    commands.add_parser("copy", help="give this node's replica a new copy of the primary's data")
    commands.add_parser("check")  # `setup` runs these two on the other nodes.
    commands.add_parser("receive").add_argument("source")
    return top


def main(arguments: list[str]) -> int:
    given = parser().parse_args(arguments)
    try:
        if os.geteuid() != 0:
            raise Error("this command needs root")
        server = Server(given.cluster or only_cluster())
        if given.command == "setup":
            setup(server, node_names(given.nodes))
        elif given.command == "copy":
            copy(server)
        elif given.command == "check":
            check_unused(server)
            check_reads_settings(server)
        else:
            receive(server, node_names([given.source])[0], sys.stdin.read())
    except (Error, OSError) as error:
        print(f"ha-postgresql: {error}", file=sys.stderr)
        return 1
    except KeyboardInterrupt:
        print("ha-postgresql: interrupted; you can run the same command again", file=sys.stderr)
        return 130
    return 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
