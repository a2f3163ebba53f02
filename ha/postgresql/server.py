# SPDX-License-Identifier: GPL-2.0-or-later
"""The files, programs and processes of one of Debian's PostgreSQL clusters."""

from __future__ import annotations

import contextlib
import fcntl
import os
import pwd
import re
import shlex
import signal
import subprocess
import sys
from collections.abc import Callable, Iterable, Iterator, Mapping, Set
from pathlib import Path
from typing import TypedDict

from ha.lib import proc, whole_file
from ha.lib.errors import Error
from ha.postgresql.clock import FOREVER_S, Clock
from ha.postgresql.control import LIMITS, Control, parse_control
from ha.postgresql.health import Host
from ha.postgresql.settings import SAFE_VALUES, forced_settings
from ha.postgresql.stopping import shut_down
from ha.postgresql.surroundings import (
    PERL,
    READ_FILES,
    Surroundings,
    oom_protection,
    parse_surroundings,
    without_quoted_line,
)

OWNER = "postgres"
ROLE = "ha_replication"
SOCKETS = "/var/run/postgresql"
CONFIGURATIONS = Path("/etc/postgresql")
FIRST_VERSION = 15
"""Older versions lack the role pg_checkpoint, which a rewind needs."""
ANSWER_TIMEOUT_S = 10
"""A frozen server must not hold up a failover for the whole timeout of an operation."""
TIMEOUTS = {
    "statement_timeout": 0,
    "lock_timeout": 0,
    "idle_in_transaction_session_timeout": 0,
    "idle_session_timeout": 14,
    "transaction_timeout": 17,
}
"""Each with the first version that has it, because a server refuses a login with an unknown option."""
POSTGRESQLS_FILES = re.compile(r"PG_VERSION|postmaster\..*|.*\.signal|backup_.*|tablespace_map.*|current_logfiles")
"""The files at the top of the data's folder that PostgreSQL controls. The others there are the operator's."""
STARTING = "starting"
FULL_BYTES = 16 * 1024 * 1024
"""A disk with less free space has no room for another WAL file."""

wait_until = Clock().wait_until


def node_names(words: Iterable[str]) -> list[str]:
    """Return the names, which are safe in a connection string and as arguments of ssh."""
    names = list(dict.fromkeys(words))
    for name in names:
        if not re.fullmatch(r"\w[\w.-]{0,62}", name, re.ASCII):
            raise Error(f"invalid node name '{name}': expected up to 63 letters, digits, dots and hyphens")
    return names


def session_options(version: int) -> str:
    """Return PGOPTIONS that override the defaults for applications. A replica refuses every serializable query."""
    options = [f"-c {name}=0" for name, first in TIMEOUTS.items() if version >= first]
    return " ".join([*options, r"-c default_transaction_isolation=read\ committed"])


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


class NoConnection(Error):
    """psql could not log in, or has no session that the agent can use."""


class NoAnswer(Error):
    """A program has not ended in time."""


class Credentials(TypedDict):
    """The arguments of subprocess.Popen that start a program as the owner."""

    user: int
    group: int
    extra_groups: list[int]


class Server:
    def __init__(self, name: str) -> None:
        """`name` is the version and the name that pg_lsclusters shows, as in 15/main."""
        if not (match := re.fullmatch(r"(\d+)/\w[\w.-]*", name, re.ASCII)):
            raise Error(f"invalid PostgreSQL cluster '{name}': expected one like 15/main")
        self.name, self.config, self.version = name, CONFIGURATIONS / name, int(match[1])
        self.programs = Path(f"/usr/lib/postgresql/{self.version}/bin")
        self.log = Path(f"/var/log/postgresql/postgresql-{name.replace('/', '-')}.log")
        if (self.config / "log").is_symlink():  # as `pg_createcluster --logfile` makes it
            self.log = (self.config / "log").resolve()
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
        self.standby_signal = self.data / "standby.signal"
        self.unarchived = self.beside_data("unarchived")
        """The folder for WAL files that the server has not archived as a primary."""
        self.restore_script = Path(SOCKETS, f"{name.replace('/', '-')}.restore")
        """While this file exists, the server runs it in place of its restore_command."""
        self.clock = Clock()
        self._owner = pwd.getpwnam(OWNER)

    def check_version(self) -> None:
        """Refuse a version that is known not to work. Only the set-up and validate-all may do that."""
        if self.version < FIRST_VERSION:
            raise Error(f"PostgreSQL {self.version} is not supported", f"upgrade it to {FIRST_VERSION} or later")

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
        """Return the file's text, or "" if there is no such file. An ending server deletes its own at any moment."""
        with self.as_owner():
            try:
                return path.read_text(errors="replace")
            except (FileNotFoundError, NotADirectoryError):
                return ""

    def exists(self, path: Path) -> bool:
        with self.as_owner():
            return whole_file.exists(path)

    def remove(self, path: Path) -> None:
        with self.as_owner():
            path.unlink(missing_ok=True)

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
        self.send(self.pid(), signal.SIGHUP)

    def unarchived_files(self) -> list[Path]:
        with self.as_owner():
            return sorted(each for each in self.unarchived.glob("[0-9A-F]" * 8 + "*") if each.suffix != ".new")

    def has_unarchived(self) -> bool:
        return bool(self.unarchived_files())

    def set_own_files_aside(self) -> None:
        """Move the operator's files out of the data's folder, such as a key or what ALTER SYSTEM has written."""
        aside = self.beside_data("own-files")
        with self.as_owner():
            aside.mkdir(mode=0o700, exist_ok=True)
            whole_file.sync_folder(aside.parent)
            for file in list(self.data.iterdir()):
                if file.is_file() and not POSTGRESQLS_FILES.fullmatch(file.name):
                    file.rename(aside / file.name)

    def put_own_files_back(self) -> None:
        aside = self.beside_data("own-files")
        with self.as_owner():
            if not aside.exists():
                return
            for file in list(aside.iterdir()):
                file.rename(self.data / file.name)
            whole_file.sync_folder(self.data)
            aside.rmdir()

    def find_unwritable_file(self) -> str:
        """Return a file or folder of the data that the owner cannot write, or ""."""
        with self.as_owner():
            for folder, folders, files in os.walk(self.data, followlinks=True):
                for path in (os.path.join(folder, name) for name in (*folders, *files)):
                    if os.path.exists(path) and not os.access(path, os.W_OK, effective_ids=True):
                        return path
        return ""

    def examine_host(self) -> Host:
        """Return what would keep the server from writing, or from starting again as it is."""
        mistake = ""
        try:
            self.configured("port")
        except Error as error:
            mistake = error.text
        unarchived = str(self.unarchived) if self.has_unarchived() else ""
        return Host(self.unwritable_disk(), mistake, self._installed_version(), unarchived)

    def unwritable_disk(self) -> str:
        """Return a sentence about a disk of the data that is read-only or full, or ""."""
        with self.as_owner():
            for folder in (self.data, self.data / "pg_wal", *self.data.glob("pg_tblspc/*")):
                disk = os.statvfs(folder)
                if disk.f_flag & os.ST_RDONLY:
                    return f"the file system of {folder} is read-only"
                if disk.f_bavail * disk.f_frsize < FULL_BYTES or (disk.f_files and not disk.f_favail):
                    return f"the disk of {folder} is full"
        return ""

    def _installed_version(self) -> str:
        """Return the version of the installed program if that has replaced the running one, and otherwise ""."""
        if not (pid := self.pid()) or not os.readlink(proc.Process(pid).path("exe")).endswith(" (deleted)"):
            return ""
        return self.run("postgres", "--version").partition(") ")[2].strip()

    # Processes -------------------------------------------------------------------------------------------------------

    def pid(self) -> int | None:
        """Return the pid of the running server. After a crash, another process may have the pid of its pid file."""
        pid = self.read(self.pid_file).partition("\n")[0]
        return int(pid) if pid.isdecimal() and self._is_own(proc.Process(int(pid))) else None

    def _is_own(self, process: proc.Process) -> bool:
        """A server in a container may have the same path for other data."""
        folder = process.path("cwd")
        with contextlib.suppress(*proc.GONE):
            return process.name() == "postgres" and os.readlink(folder) == str(self.data) and self.data.samefile(folder)
        return False

    def processes(self, sessions: Set[int] = frozenset()) -> set[int]:
        """Return the server's processes, which may outlive the postmaster, and all others in these sessions."""
        found = set()
        for pid in proc.pids():
            process = proc.Process(pid)
            with contextlib.suppress(*proc.GONE):
                stat = process.stat()
                if not stat.has_exited and (
                    stat.session in sessions or (stat.name == "postgres" and self._is_own(process))
                ):
                    found.add(pid)
        return found

    def send(self, pid: int | None, number: signal.Signals) -> None:
        """Send a signal, unless the process has ended."""
        if pid:
            with contextlib.suppress(ProcessLookupError):
                os.kill(pid, number)

    def phase(self) -> str:
        """Return what the postmaster has recorded in its pid file: starting, ready or stopping."""
        lines = self.read(self.pid_file).splitlines()
        return lines[7].strip() if len(lines) > 7 else STARTING

    def admits_logins(self) -> bool:
        return self.phase() == "ready" and self.is_alive()

    def is_alive(self) -> bool:
        """Return True if the server is starting, or answers an attempt to connect. A refusal is an answer."""
        if self.pid() and self.phase() == STARTING:
            return True
        for host in (SOCKETS, "localhost"):
            attempt = self._spawn("pg_isready", "-h", host, "-p", self.port, "-t", str(ANSWER_TIMEOUT_S))
            attempt.communicate()
            if attempt.returncode == 0:
                return True
        return False

    def is_primary_by_files(self) -> bool:
        """Return the role of a running server that cannot be asked. In doubt, it is a primary."""
        if not self.exists(self.standby_signal):
            return True
        return self.phase() != STARTING and not self.control().is_replica

    def start(self) -> None:
        """Start the server, and wait until it accepts connections."""
        self.launch(self.control().limits, FOREVER_S)
        if not self.pid():
            raise Error("the server does not start", f"see {self.log}")

    def launch(self, limits: Mapping[str, int], timeout_s: int) -> None:
        """Start the server with at least these limits. Return when it is ready or has ended, or after the timeout."""
        self.remove(self.pid_file)
        reader = self._spawn_surroundings_reader()  # It runs beside the next step, because a switchover waits for both.
        settings = self._command_line(limits)
        environment, pg_ctl_options = _surroundings_or_default(reader)
        # pg_ctl exports its own folder as PGDATA, and the server takes the last one for its configuration.
        options = shlex.join(["-D", str(self.config), *(f"--{name}={value}" for name, value in settings.items())])
        ours = ("-o", options, "-w", "-t", str(timeout_s))  # They come last, and so override the operator's.
        try:
            with self._oom_protection():
                pg_ctl = self._spawn(
                    "pg_ctl", "start", "-D", self.data, "-l", self.log, *pg_ctl_options, *ours, environment=environment
                )
            output_of(pg_ctl, FOREVER_S)
        except Error as error:
            print(error, file=sys.stderr)
            self.clock.wait_until(lambda: self.pid() or not has_process(self.name), ANSWER_TIMEOUT_S)

    _oom_protection = staticmethod(oom_protection)

    def _spawn_surroundings_reader(self) -> subprocess.Popen[str]:
        return self._spawn(PERL, "-e", READ_FILES, *self.name.split("/"))

    def read_surroundings(self) -> Surroundings:
        """Return what Debian would start the server with. Raise Error if one of its files is invalid."""
        return _surroundings_from(self._spawn_surroundings_reader())

    def surroundings(self) -> Surroundings:
        """Like `read_surroundings`, but only log a mistake, because a failover may need this server."""
        return _surroundings_or_default(self._spawn_surroundings_reader())

    def _command_line(self, limits: Mapping[str, int]) -> dict[str, str]:
        asked = {name: self._spawn("postgres", "-C", name, "-D", self.config) for name in (*SAFE_VALUES, *LIMITS)}
        configured = {name: output_of(process, FOREVER_S).strip() for name, process in asked.items()}
        for name, safe in SAFE_VALUES.items():
            if (value := configured[name]) not in safe:
                print(f"starting with {name} = on, because the configured {value} can lose writes", file=sys.stderr)
        settings = forced_settings(configured["synchronous_commit"])
        for name, limit in limits.items():
            if limit > int(configured[name]):
                print(f"starting with {name} = {limit}, because a replica needs the primary's value", file=sys.stderr)
                settings[name] = str(limit)
        # A server asks the archive before it reads its own WAL, so a slow archive would hold up starts and promotions.
        settings["restore_command"] = f"test -e {self.restore_script} && sh {self.restore_script} %f %p %r || exit 1"
        if self.has_unarchived():
            settings["wal_recycle"] = "off"  # The kept files are links, and their reuse would overwrite them.
        return settings

    def stop(self, limit_s: float = FOREVER_S, is_received: Callable[[int], bool] = lambda _: True) -> None:
        """End all processes of the server, cleanly if that is possible within the limit."""
        shut_down(self, limit_s, is_received)

    # Programs --------------------------------------------------------------------------------------------------------

    def credentials(self) -> Credentials:
        owner = self._owner
        return Credentials(user=owner.pw_uid, group=owner.pw_gid, extra_groups=os.getgrouplist(OWNER, owner.pw_gid))

    def _spawn(
        self, program: str, *arguments: str | Path, script: str = "", environment: Mapping[str, str] | None = None
    ) -> subprocess.Popen[str]:
        """Start a program as the owner. The default environment is that for the agent's own clients."""
        if environment is None:
            options = session_options(self.version)
            environment = {"PATH": "/usr/bin:/bin", "HOME": self._owner.pw_dir, "PGOPTIONS": options}
        reader, writer = os.pipe()
        os.write(writer, script.encode())
        os.close(writer)
        with open(reader) as stdin:
            return subprocess.Popen(
                [self.programs / program, *arguments],
                stdin=stdin,
                stdout=subprocess.PIPE,
                stderr=subprocess.PIPE,
                text=True,
                errors="replace",
                cwd="/",
                env=environment,
                **self.credentials(),
            )

    def run_single_user(self, **settings: str) -> None:
        """Let the stopped server recover and write a checkpoint, without admitting any client."""
        options = [f"--{name}={value}" for name, value in settings.items()]
        environment = self.surroundings().environment  # Its preloaded libraries may need that.
        single = self._spawn("postgres", "--single", "-D", self.config, *options, "template1", environment=environment)
        output_of(single, FOREVER_S)

    def run(self, program: str, *arguments: str | Path) -> str:
        """Run one of PostgreSQL's programs as the owner, and return its output."""
        return output_of(self._spawn(program, *arguments), FOREVER_S)

    def configured(self, name: str) -> str:
        """Return the value that PostgreSQL finds in its files. Raise Error if they have a mistake."""
        return self.run("postgres", "-C", name, "-D", self.config).strip()

    def control(self) -> Control:
        return parse_control(self.run("pg_controldata", self.data))

    def connection(self, node: str | None = None) -> str:
        """Return the connection string for a node's server, or for the local one."""
        if node is None:
            return f"host={SOCKETS} port={self.port} user={OWNER} dbname=postgres"
        return (
            f"host={node} port={self.port} user={ROLE} passfile={self.password_file} dbname=postgres "
            "connect_timeout=2 keepalives_idle=5 keepalives_interval=1 tcp_user_timeout=10000"
        )

    def psql(self, script: str, node: str | None, replication: str = "false") -> subprocess.Popen[str]:
        """Start a script on a node's server, or on the local one. `replication` is libpq's parameter."""
        connection = f"{self.connection(node)} replication={replication}"
        return self._spawn("psql", "-XqAtw", "-v", "ON_ERROR_STOP=1", connection, script=script)

    def query(self, script: str, node: str | None = None, timeout_s: float = FOREVER_S) -> str:
        return output_of(self.psql(script, node), timeout_s).strip()


def _surroundings_from(reader: subprocess.Popen[str]) -> Surroundings:
    try:
        return parse_surroundings(output_of(reader, FOREVER_S))
    except Error as error:
        raise without_quoted_line(error) from None


def _surroundings_or_default(reader: subprocess.Popen[str]) -> Surroundings:
    try:
        return _surroundings_from(reader)
    except Error as error:
        print(f"ignoring the server's files environment and pg_ctl.conf: {error}", file=sys.stderr)
        return parse_surroundings("")


def output_of(process: subprocess.Popen[str], timeout_s: float) -> str:
    """Wait for one of PostgreSQL's programs, and return its output."""
    assert isinstance(process.args, list)
    program = Path(process.args[0]).name
    try:
        output, errors = process.communicate(timeout=timeout_s)
    except subprocess.TimeoutExpired:
        process.kill()
        process.communicate()
        raise NoAnswer(f"{program} has no answer after {timeout_s:g} s") from None
    if not process.returncode:
        return output
    lines = errors.splitlines() or [f"{program} failed with exit code {process.returncode}"]
    line = next((line for line in lines if "error:" in line.lower()), lines[0])
    text = re.sub(r"^psql: error: |^\d{4}-.*?(LOG|FATAL):  ", "", line)  # A time would make each message a new one.
    raise NoConnection(text) if (program, process.returncode) == ("psql", 2) else Error(text)
