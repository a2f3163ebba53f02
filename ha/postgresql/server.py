# SPDX-License-Identifier: GPL-2.0-or-later
"""The files and programs of one of Debian's PostgreSQL clusters, and queries to its servers on all nodes."""

from __future__ import annotations

import contextlib
import fcntl
import json
import os
import pwd
import re
import signal
import subprocess
import sys
import time
from collections.abc import Callable, Iterable, Iterator
from pathlib import Path
from typing import NamedTuple

from ha.lib import proc, whole_file
from ha.lib.errors import Error
from ha.postgresql.positions import Position, parse_history, parse_lsn
from ha.postgresql.settings import SAFE_VALUES, Setting, Settings, forced_options

OWNER = "postgres"
ROLE = "ha_replication"
SOCKETS = "/var/run/postgresql"
CONFIGURATIONS = Path("/etc/postgresql")
FIRST_VERSION = 15
ANSWER_TIMEOUT_S = 10
"""A frozen server must not hold up a failover for the whole timeout of an operation."""
FOREVER_S = 86400
"""For programs whose default timeout is too short. The cluster enforces the operation's own."""
ENVIRONMENT = {"PATH": "/usr/bin:/bin", "PGOPTIONS": "-c statement_timeout=0"}
APPROVED_TIMELINE = "heartbeat.approved_timeline"
POSITION = rf"""IDENTIFY_SYSTEM \gset
SELECT :'systemid', :timeline, :'xlogpos', coalesce(pg_last_wal_replay_lsn(), '0/0'), pg_is_in_recovery(),
    current_setting('{APPROVED_TIMELINE}', true);
SELECT :timeline > 1 AS has_history \gset
\if :has_history
TIMELINE_HISTORY :timeline \gset
\echo :content
\endif
"""
RECEIVER = "pg_stat_wal_receiver WHERE status = 'streaming' AND latest_end_lsn IS NOT NULL"
"""Has no row unless WAL arrives. A receiver that asks for removed WAL is briefly 'streaming' too, but gets nothing."""
WRITTEN_TIMELINE = "left(pg_walfile_name(pg_current_wal_lsn()), 8)"
STATE = f"""SELECT json_build_array(
    NOT pg_is_in_recovery(),
    CASE WHEN pg_is_in_recovery() THEN (SELECT to_hex(received_tli) FROM {RECEIVER})
        ELSE {WRITTEN_TIMELINE} END,
    ARRAY(SELECT json_build_array(name, setting, coalesce(sourcefile, source)) FROM pg_settings
        WHERE name IN ('primary_conninfo', 'synchronous_standby_names', 'synchronous_commit', 'fsync')
        AND source NOT IN ('global', 'database', 'user', 'database user')),
    ARRAY(SELECT json_build_array('synchronous_commit', split_part(entry, '=', 2),
            'ROLE ' || coalesce(quote_ident(rolname), 'ALL') || coalesce(' IN DATABASE ' || quote_ident(datname), ''))
        FROM pg_db_role_setting CROSS JOIN unnest(setconfig) AS entry
        LEFT JOIN pg_roles ON pg_roles.oid = setrole LEFT JOIN pg_database ON pg_database.oid = setdatabase
        WHERE entry LIKE 'synchronous_commit=%' ORDER BY rolname, datname))"""
"""A value for the role or the database of the agent's own session is not the server's, so only the last list has it."""


class State(NamedTuple):
    is_primary: bool
    timeline: int
    """The timeline that the server writes or receives, or 0 if it does neither."""
    settings: Settings


def wait_until(condition: Callable[[], object], timeout_s: float = FOREVER_S) -> bool:
    """Poll with growing pauses. Return False after the timeout."""
    deadline, pause_s = time.monotonic() + timeout_s, 0.02
    while not condition():
        if time.monotonic() > deadline:
            return False
        time.sleep(pause_s)
        pause_s = min(2 * pause_s, 0.5)
    return True


def node_names(words: Iterable[str]) -> list[str]:
    """Return the names, which are safe in a connection string and as arguments of ssh."""
    names = list(dict.fromkeys(words))
    for name in names:
        if not re.fullmatch(r"\w[\w.-]{0,62}", name, re.ASCII):
            raise Error(f"invalid node name '{name}': expected up to 63 letters, digits, dots and hyphens")
    return names


def has_process(name: str) -> bool:
    """Return True if a server of this PostgreSQL cluster runs. Unlike `Server`, this needs none of its files."""
    folder = f"{CONFIGURATIONS}/{name}"
    signs = {folder, f"config_file={folder}/postgresql.conf"}  # as the agent and as Debian start it
    for process in map(proc.Process, proc.pids()):
        with contextlib.suppress(*proc.GONE):
            if process.name() == "postgres" and not signs.isdisjoint(process.arguments()):
                return True
    return False


class NotInstalled(Error):
    """This node lacks the PostgreSQL cluster, or it was never prepared."""


class Server:
    def __init__(self, name: str) -> None:
        """`name` is the version and the name that pg_lsclusters shows, as in 15/main."""
        if not (match := re.fullmatch(r"(\d+)/\w[\w.-]*", name, re.ASCII)) or int(match[1]) < FIRST_VERSION:
            raise Error(f"invalid PostgreSQL cluster '{name}': expected one like 15/main, of {FIRST_VERSION} or later")
        self.name, self.config = name, CONFIGURATIONS / name
        self.programs = Path(f"/usr/lib/postgresql/{match[1]}/bin")
        self.log = Path(f"/var/log/postgresql/postgresql-{name.replace('/', '-')}.log")
        self.password_file = self.config / "heartbeat.pgpass"
        self.role_file = self.config / "conf.d/zz-heartbeat-role.conf"
        """Written last when a node is prepared."""
        try:
            text = (self.config / "postgresql.conf").read_text(errors="replace")
        except FileNotFoundError:
            raise NotInstalled(f"{self.config}/postgresql.conf does not exist", "install PostgreSQL") from None
        settings = dict(re.findall(r"(?m)^\s*(data_directory|port)\s*=?\s*'?([^'#\n]*[^'#\s])", text))
        self.data = Path(settings.get("data_directory", self.config)).resolve()
        self.port = settings.get("port", "5432")
        self.pid_file = self.data / "postmaster.pid"
        self._owner = pwd.getpwnam(OWNER)

    # Files -----------------------------------------------------------------------------------------------------------

    @contextlib.contextmanager
    def as_owner(self) -> Iterator[None]:
        """Use the owner's privileges, because the owner could plant links in its folders."""
        os.setegid(self._owner.pw_gid)
        os.seteuid(self._owner.pw_uid)
        try:
            yield
        finally:
            os.seteuid(0)
            os.setegid(0)

    def write(self, path: Path, text: str, mode: int = 0o600) -> None:
        with self.as_owner():
            whole_file.replace(path, text.encode(), mode=mode)

    def read(self, path: Path) -> str:
        """Return the file's text, or "" if there is no such file."""
        with self.as_owner():
            return path.read_text(errors="replace") if whole_file.exists(path) else ""

    def beside_data(self, suffix: str) -> Path:
        return self.data.with_name(f"{self.data.name}.{suffix}")

    def run_file(self, suffix: str) -> Path:
        """Return a path for state that ends with the next boot."""
        return Path(f"/run/ha-postgresql-{self.name.replace('/', '-')}.{suffix}")

    @contextlib.contextmanager
    def locked(self, name: str = "lock") -> Iterator[None]:
        """Exclude the agent's actions and the command's replacement of the data from each other."""
        with open(self.run_file(name), "w", opener=lambda path, flags: os.open(path, flags, 0o600)) as lock:
            fcntl.flock(lock, fcntl.LOCK_EX)
            yield

    def settings(self) -> dict[str, str]:
        """Return the settings of the role file."""
        return dict(re.findall(r"(?m)^([\w.]+) = '(.*)'$", self.read(self.role_file)))

    def configure(self, **settings: str) -> None:
        """Change settings in the role file, and make a running server reload it."""
        lines = "".join(f"{name} = '{value}'\n" for name, value in (self.settings() | settings).items())
        text = f"# Heartbeat's agent rewrites this file.\n{lines}"
        if text != self.read(self.role_file):
            self.write(self.role_file, text, 0o644)
            self.reload()

    def reload(self) -> None:
        if pid := self.pid():
            os.kill(pid, signal.SIGHUP)

    # Programs --------------------------------------------------------------------------------------------------------

    def pid(self) -> int | None:
        """Return the pid of the running server. After a crash, another process may have the pid of its pid file."""
        pid = self.read(self.pid_file).partition("\n")[0]
        if not pid.isdecimal():
            return None
        process = proc.Process(int(pid))
        with contextlib.suppress(*proc.GONE):
            if os.readlink(process.path("cwd")) == str(self.data):
                return int(pid) if process.name() == "postgres" else None
        return None

    def _spawn(self, program: str, *arguments: str | Path, script: str = "") -> subprocess.Popen[str]:
        reader, writer = os.pipe()
        os.write(writer, script.encode())
        os.close(writer)
        with open(reader) as stdin:
            return subprocess.Popen(
                [self.programs / program, *arguments], stdin=stdin, stdout=subprocess.PIPE, stderr=subprocess.PIPE,
                text=True, errors="replace", cwd="/", env={**ENVIRONMENT, "HOME": self._owner.pw_dir},
                user=self._owner.pw_uid, group=self._owner.pw_gid,
                extra_groups=os.getgrouplist(OWNER, self._owner.pw_gid),
            )  # fmt: skip

    def run(self, program: str, *arguments: str | Path) -> str:
        """Run one of PostgreSQL's programs as the owner, and return its output."""
        return _output(self._spawn(program, *arguments), program, FOREVER_S)

    def configured(self, name: str) -> str:
        """Return the value that PostgreSQL finds in its files. Raise Error if they have a mistake."""
        return self.run("postgres", "-C", name, "-D", self.config).strip()

    def start(self) -> None:
        """Start the server, and wait until it accepts connections."""
        with self.as_owner():
            self.pid_file.unlink(missing_ok=True)
        configured = {name: self.configured(name) for name in SAFE_VALUES}
        for name, value in configured.items():
            if value not in SAFE_VALUES[name]:
                print(f"starting with {name} = on, because the configured {value} can lose writes", file=sys.stderr)
        options = forced_options(configured["synchronous_commit"])
        try:
            self.run("pg_ctl", "start", "-D", self.config, "-o", options, "-l", self.log, "-t", str(FOREVER_S))
        except Error as error:
            raise Error("the server does not start", f"see {self.log}") from error

    def stop(self) -> None:
        """Shut the server down cleanly, if it runs."""
        if self.pid():
            self.run("pg_ctl", "stop", "-D", self.data, "-m", "fast", "-t", str(FOREVER_S))

    # Queries ---------------------------------------------------------------------------------------------------------

    def connection(self, node: str | None = None) -> str:
        """Return the connection string for a node's server, or for the local one."""
        if node is None:
            return f"host={SOCKETS} port={self.port} user={OWNER} dbname=postgres"
        return (
            f"host={node} port={self.port} user={ROLE} passfile={self.password_file} dbname=postgres "
            "connect_timeout=2 keepalives_idle=5 keepalives_interval=1 tcp_user_timeout=10000"
        )

    def _psql(self, connection: str, script: str) -> subprocess.Popen[str]:
        return self._spawn("psql", "-XqAtw", "-v", "ON_ERROR_STOP=1", connection, script=script)

    def query(self, script: str, node: str | None = None, timeout_s: float = FOREVER_S) -> str:
        return _output(self._psql(self.connection(node), script), "psql", timeout_s).strip()

    def is_primary(self) -> bool:
        return self.query("SELECT pg_is_in_recovery()", timeout_s=ANSWER_TIMEOUT_S) == "f"

    def state(self, timeout_s: float = FOREVER_S) -> State:
        is_primary, timeline, *lists = json.loads(self.query(STATE, timeout_s=timeout_s))
        in_effect, of_roles = (tuple(Setting(*row) for row in rows) for rows in lists)
        settings = Settings(self.role_file, {each.name: each for each in in_effect}, of_roles)
        return State(is_primary, int(timeline or "0", 16), settings)

    def _ask(self, node: str | None) -> subprocess.Popen[str]:
        return self._psql(f"{self.connection(node)} replication=database", POSITION)

    def position(self, node: str | None = None) -> Position:
        return _position(_output(self._ask(node), "psql", ANSWER_TIMEOUT_S))

    def positions(self, nodes: Iterable[str]) -> tuple[dict[str, Position], dict[str, str]]:
        """Ask the nodes' servers at the same time. Return the answers, and for each other node the error."""
        answers, errors = {}, {}
        for node, process in [(node, self._ask(node)) for node in nodes]:
            try:
                answers[node] = _position(_output(process, "psql", ANSWER_TIMEOUT_S))
            except Error as error:
                errors[node] = error.text
        return answers, errors


def _output(process: subprocess.Popen[str], program: str, timeout_s: float) -> str:
    try:
        output, errors = process.communicate(timeout=timeout_s)
    except subprocess.TimeoutExpired:
        process.kill()
        process.communicate()
        raise Error(f"{program} has no answer after {timeout_s} s") from None
    if process.returncode:
        lines = errors.splitlines() or [f"{program} failed with exit code {process.returncode}"]
        raise Error(next((line for line in lines if "error:" in line.lower()), lines[0]))
    return output


def _position(answer: str) -> Position:
    first, _, history = answer.partition("\n")
    system, timeline, lsn, replayed, in_recovery, approved = first.split("|")
    return Position(
        system, parse_history(history), int(timeline), parse_lsn(lsn), parse_lsn(replayed), in_recovery == "f", approved
    )
