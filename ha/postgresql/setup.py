# SPDX-License-Identifier: GPL-2.0-or-later
"""`ha-postgresql setup`: prepares the servers for the agent.

The source and the other nodes are examined before anything changes. The source then serves its clients during the
copies, and is stopped last. After a failure or an interrupt, each node is put back as it was.
"""

from __future__ import annotations

import re
import secrets
import shutil
import sys
from pathlib import Path

import msgspec

from ha.lib import whole_file
from ha.lib.errors import Error, with_remedy
from ha.lib.ssh import Login
from ha.postgresql import inventory, rollback, wal_folder
from ha.postgresql.candidacy import new_copy_marker
from ha.postgresql.copying import fetch_data, is_managed, old_folder, own_name, runs_as_primary, swap_data
from ha.postgresql.examination import AGENT_SETTINGS, AUTO_FILE, Finding, Source, examine_replica, examine_source
from ha.postgresql.rollback import ACCESS, Before, File
from ha.postgresql.server import OWNER, ROLE, Server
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
NEEDED_BY_A_COPY = ("listen_addresses", "wal_level", "max_wal_senders")
"""The settings for which the source is restarted before the copies, if it runs with other values."""
CREATE_ROLE = rf"""SET synchronous_commit = local;
SET log_statement = none;
SET password_encryption = 'scram-sha-256';
SELECT 'CREATE ROLE {ROLE}' WHERE to_regrole('{ROLE}') IS NULL \gexec
ALTER ROLE {ROLE} LOGIN REPLICATION PASSWORD '{{password}}';
GRANT pg_checkpoint, pg_read_all_settings TO {ROLE};
GRANT CONNECT ON DATABASE postgres TO {ROLE};
GRANT EXECUTE ON FUNCTION pg_ls_dir(text, boolean, boolean), pg_stat_file(text, boolean), pg_read_binary_file(text),
    pg_read_binary_file(text, bigint, bigint, boolean) TO {ROLE};
"""
"""The grants are those that pg_rewind and `ha-postgresql status` need."""
HAS_ROLE = f"SELECT to_regrole('{ROLE}') IS NOT NULL"
END_COPIES = f"SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE usename = '{ROLE}'"
DROP_ROLE = f"SET synchronous_commit = local; DROP OWNED BY {ROLE}; DROP ROLE {ROLE}"
DATABASES_OF_A_NEW_SERVER = 3


class Receipt(msgspec.Struct):
    """What a replica's node remembers from `check` to `receive`, and from that to `undo`."""

    source_wal_folder: str = ""
    tablespaces: list[str] = []
    before: Before | None = None
    old_data: str = ""
    wal_folder: str = ""


# Both sides ----------------------------------------------------------------------------------------------------------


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


def _report(node: str, findings: list[Finding]) -> None:
    """Print the warnings, and raise Error if there is a refusal."""
    for each in findings:
        if not each.is_refusal:
            print(f"{node}: warning: {with_remedy(each.text, each.remedy)}", file=sys.stderr)
    if refusals := [with_remedy(each.text, each.remedy) for each in findings if each.is_refusal]:
        raise Error("\n".join(refusals))


def _write_password(server: Server, password: str) -> None:
    if not (password.isascii() and password.isalnum()):
        raise Error(f"invalid password for {server.password_file}: expected letters and digits")
    server.write(server.password_file, f"*:*:*:{ROLE}:{password}\n")


def _write_settings(server: Server, before: Before) -> None:
    server.write(rollback.settings_file(server), SETTINGS, 0o644)
    if not before.had_access_rule:
        path = server.config / "pg_hba.conf"
        rules = rollback.read_file(server, path) or File(b"", 0o640)
        rollback.write_file(server, path, File(ACCESS + rules.content, rules.mode))


def _take_from_systemd(server: Server, before: Before) -> None:
    """Stop the server, and keep systemd from starting it."""
    before.needs_restart = True
    if rollback.has_systemd():  # An active unit would answer the server's exit by stopping the next one.
        rollback.systemctl(server, "stop")
    server.stop()
    server.write(server.config / "start.conf", "# Heartbeat starts this server.\nmanual\n", 0o644)
    if before.was_unit_enabled:
        rollback.systemctl(server, "disable")


def without_agent_settings(content: bytes) -> bytes:
    """Return postgresql.auto.conf with the settings that the agent must control as comments."""
    return re.sub(rf"(?im)^(?=[ \t]*(?:{'|'.join(AGENT_SETTINGS)})[ \t='])".encode(), b"# ", content)


def _hand_over(server: Server) -> None:
    """Give the replication's settings to the agent. This is a node's last step."""
    server.configure(primary_conninfo="")
    if file := rollback.read_file(server, server.data / AUTO_FILE):
        rollback.write_file(server, server.data / AUTO_FILE, File(without_agent_settings(file.content), file.mode))


# The source ----------------------------------------------------------------------------------------------------------


def setup(server: Server, nodes: list[str]) -> None:
    """Make this node's server the source of replicas on the other nodes."""
    server.check_version()
    own = own_name()
    if own in nodes:
        raise Error(f"{own} is this node, whose data is copied", "name only the other nodes")
    password = server.read(server.password_file).strip().rpartition(":")[2] or secrets.token_hex(24)
    if is_managed(server):
        if not runs_as_primary(server):
            raise Error("the cluster manages this server, and it is not the primary", "run this on the primary's node")
        _check_on(nodes, server, inventory.describe_source(server, own))
        for node in nodes:
            _run_on(node, server, "receive", own, data=password.encode())
        return
    if (server.data / "standby.signal").exists():
        raise Error("this node's server is a replica", "run this on the node whose data is to be copied")
    check_reads_settings(server)
    _FirstSetup(server, own, nodes).run(password)
    print(f"{own}: stopped the server. The cluster starts all servers once it has the resource.")


class _FirstSetup:
    """The set-up of a source that the cluster does not manage yet."""

    def __init__(self, server: Server, own: str, nodes: list[str]) -> None:
        self._server, self._own, self._nodes = server, own, nodes
        self._before = rollback.record(server)
        self._is_changed = self._is_role_new = False
        self._receivers: list[str] = []

    def run(self, password: str) -> None:
        server = self._server
        try:
            source = self._examine()
            self._admit_replicas(password)
            for node in self._nodes:
                self._receivers.append(node)
                _run_on(node, server, "receive", self._own, data=password.encode())
            server.query("CHECKPOINT")  # Clients still work during this one, and it shortens that of the shutdown.
            if source.has_room_for_dump:
                _dump_unlogged(server, self._own)
            _take_from_systemd(server, self._before)
            rollback.write_file(server, new_copy_marker(server), None)
            _hand_over(server)
        except BaseException:
            self._undo()
            raise

    def _examine(self) -> Source:
        server = self._server
        if not server.pid():
            server.start()
        if server.query("SELECT pg_is_in_recovery()") == "t":
            raise Error("this node's server is still in recovery", "let it finish, or promote it")
        source = inventory.describe_source(server, self._own)
        _report(self._own, examine_source(source, inventory.missing_libraries(server, source), len(self._nodes)))
        _check_on(self._nodes, server, source)
        return source

    def _admit_replicas(self, password: str) -> None:
        server = self._server
        self._is_changed = True
        _write_password(server, password)
        _write_settings(server, self._before)
        self._is_role_new = server.query(HAS_ROLE) == "f"
        server.query(CREATE_ROLE.format(password=password))
        if all(server.query(f"SHOW {name}") == server.configured(name) for name in NEEDED_BY_A_COPY):
            server.reload()
            return
        server.query("CHECKPOINT")
        if self._before.was_running:
            rollback.restart(server, self._before)
        else:
            server.stop()
            server.start()

    def _undo(self) -> None:
        """Put this node back, and then the others. Print nothing before that, because the terminal may be gone."""
        notes = []
        with rollback.uninterrupted():
            try:
                self._undo_here()
            except (Error, OSError) as error:
                notes.append(f"{self._own}: cannot put the server back as it was: {error}")
            else:
                if self._is_changed:
                    notes.append(f"{self._own}: the server is as it was before the set-up")
        for node in self._receivers:
            try:
                Login.read(Root.choose()).run_attached(node, _command(self._server, "undo"), b"")
            except (Error, OSError) as error:
                notes.append(f"{node}: its server may be left stopped, with a copy of the data: {error}")
        for note in notes:
            print(note, file=sys.stderr)

    def _undo_here(self) -> None:
        server, before = self._server, self._before
        if not (self._is_changed or before.was_running):
            server.stop()
        if not self._is_changed:
            return
        rollback.restore_settings(server, before)
        if before.was_running:
            rollback.resume(server, before)
        try:
            if server.pid():
                server.query(END_COPIES)
                if self._is_role_new and server.query(HAS_ROLE) == "t":
                    server.query(DROP_ROLE)
        finally:
            if not before.was_running:
                server.stop()


def _dump_unlogged(server: Server, own: str) -> None:
    """Save the rows of unlogged tables, which the first start as a replica deletes."""
    folder = old_folder(server, "unlogged")
    if not wal_folder.is_available(server, folder):
        folder = Path(f"~{OWNER}").expanduser() / folder.name
    for number, database in enumerate([each for each in inventory.databases(server) if each.unlogged], 1):
        with server.as_owner():
            folder.mkdir(mode=0o700, exist_ok=True)
        file = folder / f"{number}-{re.sub(r'[^A-Za-z0-9_-]', '_', database.name)}.sql"
        options = ["-w", "--data-only", f"--lock-wait-timeout={inventory.LOCK_TIMEOUT_S}s", f"--file={file}"]
        if not all(name.isascii() for name in database.unlogged):
            options.append("--encoding=UTF8")  # That is also the encoding of the names.
        tables = [f"--table={name}" for name in database.unlogged]
        try:
            server.run("pg_dump", *options, *tables, inventory.connection_to(server, database.name))
        except Error as error:
            with server.as_owner():
                shutil.rmtree(folder)
            raise Error(f"cannot save the unlogged tables of the database {database.name}: {error.text}") from error
        print(f"{own}: the rows of the unlogged tables in the database {database.name} are saved in {file}", flush=True)


def _check_on(nodes: list[str], server: Server, source: Source) -> None:
    for node in nodes:
        _run_on(node, server, "check", data=msgspec.json.encode(source))


def _command(server: Server, *arguments: str) -> list[str]:
    return ["ha-postgresql", "--cluster", server.name, *arguments]


def _run_on(node: str, server: Server, *arguments: str, data: bytes) -> None:
    try:
        Login.read(Root.choose()).run_attached(node, _command(server, *arguments), data)
    except Error as error:
        remedy = f"{error.remedy or 'fix the cause'}\nThen run the same command again."
        raise Error(f"stopped at {node}: {error.text}", remedy) from error


# The other nodes -----------------------------------------------------------------------------------------------------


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


def check(server: Server, description: str) -> None:
    """Compare this node with the source. A source of release 0.4.0 sends no description."""
    with server.locked("setup-lock"):
        _save(server, Receipt())
        check_unused(server)
        check_reads_settings(server)
        if not description:
            return
        try:
            source = msgspec.json.decode(description, type=Source)
        except msgspec.DecodeError as error:
            raise Error(f"invalid description of the source: {error}", "install the same Heartbeat there") from error
        node = inventory.describe_node(server, own_name())
        _report(node.name, examine_replica(source, node, inventory.find_lacks(server, source)))
        _save(server, Receipt(source.wal_folder, source.tablespaces))


def receive(server: Server, source: str, password: str) -> None:
    """Do a replica's share of `setup`. Its server runs on until the copy is complete."""
    with server.locked("setup-lock"), server.locked("copy-lock"):
        check_unused(server)
        check_reads_settings(server)
        receipt = _load(server)
        if receipt.before is not None:  # No `check` has preceded this call.
            receipt = Receipt()
        before, old = rollback.record(server), old_folder(server)
        wal = wal_folder.choose(server, receipt.source_wal_folder)
        receipt.before, receipt.old_data, receipt.wal_folder = before, str(old), str(wal or "")
        _save(server, receipt)
        try:
            _write_password(server, password)
            fetch_data(server, source, wal)
            _write_settings(server, before)
            _take_from_systemd(server, before)
            with rollback.uninterrupted():
                swap_data(server, old, wal)
            _hand_over(server)
        except BaseException:
            _undo_receipt(server)
            raise


def undo(server: Server) -> None:
    """Take back the last `receive`, because the set-up has failed elsewhere."""
    with server.locked("setup-lock"):
        if is_managed(server):
            raise Error("the cluster manages this server already, so it stays as it is")
        _undo_receipt(server)


def _undo_receipt(server: Server) -> None:
    receipt = _load(server)
    if (before := receipt.before) is None:
        return
    with rollback.uninterrupted():
        if before.data_inode != rollback.inode(server.data):
            server.stop()
        wal = Path(receipt.wal_folder) if receipt.wal_folder else None
        rollback.restore_data(server, before, Path(receipt.old_data), wal, receipt.tablespaces)
        rollback.restore_settings(server, before)
        _save(server, Receipt())
        rollback.resume(server, before)
    print(f"{own_name()}: the server is as it was before the set-up", file=sys.stderr)


def _save(server: Server, receipt: Receipt) -> None:
    whole_file.replace(server.run_file("setup"), msgspec.json.encode(receipt), durable=False)


def _load(server: Server) -> Receipt:
    file = server.run_file("setup")
    return msgspec.json.decode(file.read_bytes(), type=Receipt) if file.exists() else Receipt()
