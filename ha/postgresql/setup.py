# SPDX-License-Identifier: GPL-2.0-or-later
"""`ha-postgresql setup`: prepares the servers for the agent."""

from __future__ import annotations

import secrets
from pathlib import Path

from ha.lib.errors import Error
from ha.lib.ssh import Login
from ha.postgresql.cluster import run_tool
from ha.postgresql.copying import is_managed, own_name, replace_data, runs_as_primary
from ha.postgresql.replica import new_copy_marker
from ha.postgresql.server import ROLE, Server
from ha.postgresql.settings import INCLUDE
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


def setup(server: Server, nodes: list[str]) -> None:
    """Make this node's server the source of replicas on the other nodes."""
    own = own_name()
    if own in nodes:
        raise Error(f"{own} is this node, whose data is copied", "name only the other nodes")
    password = server.read(server.password_file).strip().rpartition(":")[2] or secrets.token_hex(24)
    if is_managed(server):
        if not runs_as_primary(server):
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
