# SPDX-License-Identifier: GPL-2.0-or-later
"""Generates supervisor's configuration file in the run directory, and reads the stanzas that it includes.

To keep stanzas short, these defaults differ from supervisor's:

    autorestart=unexpected with exitcodes=100   (as in Heartbeat, status 100 means "do not restart")
    startsecs=0  stopwaitsecs=5  redirect_stderr=true
    stdout_logfile=<log directory>/<name>.log, 1 MB, two backups
    user=NAME applies only if rmd is root, has no root directory of its own, and that user exists
"""

from __future__ import annotations

import glob
import os
import pwd
import signal
from collections.abc import Callable
from pathlib import Path
from typing import Any

from supervisor import loggers
from supervisor import options as supervisor_options
from supervisor.options import ProcessConfig, ServerOptions, UnhosedConfigParser
from supervisor.process import Subprocess
from supervisor.states import SupervisorStates
from supervisor.supervisord import Supervisor

from ha.lib import whole_file
from ha.lib.directives import ConfigError
from ha.lib.saved_text import INI_COMMENT
from ha.rmd.io import child, gateway, log_files, mgmtd
from ha.rmd.io.directories import stanza_folders
from ha.rmd.io.layer import check_entry_points
from ha.rmd.io.log import with_priority
from ha.rmd.io.notify import owner_of
from ha.rmd.io.respawn import respawn_stanzas
from ha.rmd.model import CRMD, recovery, worker_function
from ha.rmd.model.control import CLIENT_CONFIGURATION, SOCKET
from ha.rmd.model.notify import NotifySettings, notify_settings, refuse_for_worker
from ha.root import Root, shipped

CONFIGURATION = "supervisord.conf"
LOG = "rmd.log"
CONNECTD_STANZA = "130-connectd.conf"

MAX_STANZAS = 200

_SERVER = """\
; Written by rmd at its start: changes here are lost. The stanzas are {stanzas}
[supervisord]
logfile={log}
logfile_maxbytes=10MB
logfile_backups=3
loglevel=info
pidfile={run}/rmd.pid
identifier=rmd
childlogdir={log_dir}
nodaemon=true
silent=true
umask=022

[unix_http_server]
file={socket}
chmod=0700

[rpcinterface:supervisor]
supervisor.rpcinterface_factory=ha.rmd.io.rpc:RootInterface

[include]
files={stanzas}
"""

_CLIENT = """\
; Written by rmd: supervisorctl -c {run}/supervisorctl.conf status
[supervisorctl]
serverurl=unix://{socket}
prompt=rmd
"""

_DEFAULTS = {
    "autorestart": "unexpected",
    "exitcodes": "100",
    "startsecs": "0",
    "stopwaitsecs": "5",
    "redirect_stderr": "true",
    "stdout_logfile_maxbytes": "1MB",
    "stdout_logfile_backups": "2",
}


def write_configuration(root: Root, stanzas: Path, folder: Path | None = None, log_dir: Path | None = None) -> Path:
    """Write the configuration files of supervisor and supervisorctl, and return the first one's path. Raises OSError.

    A configuration check passes temporary directories as `folder` and `log_dir`.
    """
    folder, log_dir = folder or root.run_dir, log_dir or root.log_dir
    names = {
        "run": folder,
        "log_dir": log_dir,
        "log": log_dir / LOG,
        "socket": folder / root.socket(SOCKET).name,
        "stanzas": " ".join(f"{glob.escape(str(each))}/*.conf" for each in stanza_folders(root, stanzas)),
    }
    server = _SERVER.format(**names) + respawn_stanzas(root)
    texts = {CONFIGURATION: server, CLIENT_CONFIGURATION: _CLIENT.format(**names)}
    for name, text in texts.items():
        whole_file.replace(folder / name, text.encode(), mode=0o644, durable=False)
    return folder / CONFIGURATION


loggers.FileHandler = loggers.RotatingFileHandler = log_files.LogFile
loggers.SyslogHandler = log_files.Syslog


class StanzaParser(UnhosedConfigParser):
    """supervisor's parser, reading stanzas like every other configuration file instead of in the locale's encoding."""

    def read(self, filename: str) -> None:
        """Read one file of stanzas. Raises ConfigError."""
        if not os.path.isfile(filename):  # editors leave dangling links
            return
        known = set(self.sections())
        self.read_string(whole_file.config_text(Path(filename), comment=INI_COMMENT), filename)
        self.section_to_file.update(dict.fromkeys(set(self.sections()) - known, filename))


supervisor_options.UnhosedConfigParser = StanzaParser


class WorkerConfig(ProcessConfig):
    """A parsed stanza. Its process is a `ha.rmd.io.process.Worker`."""

    notify = NotifySettings(access="none")
    """The sd_notify settings of an external program. `notify_uid` is the user who may send to its socket."""
    notify_uid = -1

    def read_environment(self) -> None:
        """Validate the stanza's HA_ variables and store its sd_notify settings. Raises ConfigError."""
        environment = self.environment or {}
        recovery(environment, self.name)
        if worker_function(self.command) is not None:
            refuse_for_worker(environment, self.name)
            return
        self.notify = notify_settings(environment, self.name)
        self.notify_uid = owner_of(self.notify, self.name, self.uid)

    def make_process(self, group: Any = None) -> Subprocess:
        process = self.options.make_worker(self)
        process.group = group
        return process

    def make_dispatchers(self, proc: Subprocess) -> tuple[dict[int, Any], dict[str, int]]:
        """Create the worker's output pipes and notify socket, and close the pipes if a later step fails.

        A failed start is retried every second, so pipes left open would exhaust rmd's file descriptors.
        """
        pipes: list[dict[str, int]] = []
        make_pipes = self.options.make_pipes

        def remember(stderr: bool = True) -> dict[str, int]:
            pipes.append(make_pipes(stderr))
            return pipes[-1]

        self.options.make_pipes = remember
        try:
            made: tuple[dict[int, Any], dict[str, int]] = super().make_dispatchers(proc)
            proc.monitoring.open_notify_socket()
            return made
        except OSError:
            for opened in pipes:
                self.options.close_parent_pipes(opened)
                self.options.close_child_pipes(opened)
            raise
        finally:
            del self.options.make_pipes


class RootOptions(ServerOptions):
    """supervisor's options. Invalid configuration raises ConfigError instead of exiting the process."""

    make_worker: Callable[[WorkerConfig], Subprocess]
    take_fork: Callable[[], int]
    """Returns the pid of an existing fork for the process that is being spawned, or 0. `Worker.spawn` sets it."""

    def __init__(self, root: Root, *, foreground: bool, log_dir: Path | None = None) -> None:
        super().__init__()
        self.log_dir = log_dir or root.log_dir
        self.root = root
        self.foreground = foreground

    def attach(self, make_worker: Callable[[WorkerConfig], Subprocess]) -> None:
        """Set how processes are created. A configuration check starts no process and does not call this."""
        self.make_worker = make_worker

    @property
    def accepts_starts(self) -> bool:
        """True unless rmd is reloading or exiting. A node that is still leaving the cluster needs its workers."""
        return bool(self.mood == SupervisorStates.RUNNING)

    @property
    def reloads(self) -> bool:
        return bool(self.mood == SupervisorStates.RESTARTING)

    def usage(self, msg: object) -> None:
        raise ConfigError(str(msg))

    def _processes_from_section(
        self, parser: UnhosedConfigParser, section: str, group_name: str, klass: type | None = None
    ) -> list[ProcessConfig]:
        name = section.split(":", 1)[1]
        for option, value in _DEFAULTS.items():
            if not parser.has_option(section, option):
                parser.set(section, option, value)
        if not parser.has_option(section, "stdout_logfile"):
            parser.set(section, "stdout_logfile", str(self.log_dir / f"{name}.log"))
        self._drop_unusable_user(parser, section)
        configs: list[ProcessConfig] = super()._processes_from_section(
            parser, section, group_name, WorkerConfig if klass in (None, ProcessConfig) else klass
        )
        for config in configs:
            if isinstance(config, WorkerConfig):
                config.read_environment()
        if len(parser.sections()) > MAX_STANZAS:
            raise ConfigError(f"more than {MAX_STANZAS} sections in supervisor.d")
        return configs

    def process_groups_from_parser(self, parser: UnhosedConfigParser) -> list[Any]:
        if mgmtd.is_enabled(self.root) and not parser.has_section(mgmtd.SECTION):
            parser.read_dict({mgmtd.SECTION: mgmtd.stanza(self.root)})
        _add_connectd(parser)
        if parser.has_section(f"program:{CRMD}") and gateway.is_enabled(self.root):
            parser.read_dict({gateway.SECTION: gateway.STANZA})
        groups: list[Any] = super().process_groups_from_parser(parser)
        configs = [config for group in groups for config in group.process_configs]
        check_entry_points(self.root, {config.name: config.command for config in configs})
        names = {config.name for config in configs}
        for config in configs:
            unknown = recovery(config.environment or {}, config.name).restart_with - names
            if unknown:
                raise ConfigError(f"{config.name}: HA_RESTART_WITH names {min(unknown)}, which no stanza defines")
        return groups

    def _drop_unusable_user(self, parser: UnhosedConfigParser, section: str) -> None:
        """Remove a stanza's `user` unless rmd can switch to it. A node with its own root directory never switches
        users.
        """
        if not parser.has_option(section, "user"):
            return
        user = parser.get(section, "user")
        if os.geteuid() == 0 and not self.root.prefix:
            try:
                pwd.getpwnam(user)
                return
            except KeyError:
                self.parse_warnings.append(f"[{section}]: unknown user {user}; running it as root")
        parser.remove_option(section, "user")

    def fork(self) -> int:
        return self.take_fork() or child.fork()

    def setsignals(self) -> None:
        super().setsignals()
        signal.signal(signal.SIGPIPE, signal.SIG_IGN)

    def make_logger(self) -> None:
        super().make_logger()
        self.logger.critical = _without_needless_alarm(self.logger.critical)
        if self.foreground:
            handler = _StderrHandler()
            handler.setFormat("%(levelname)s %(message)s\n")
            handler.setLevel(self.loglevel)
            self.logger.addHandler(handler)

    def close_logger(self) -> None:
        super().close_logger()
        log_files.WRITER.flush(log_files.LAST_LINES_S)

    def openhttpservers(self, supervisord: Supervisor) -> None:
        # Remove the socket of an rmd that was killed. Holding the pid file's lock proves that it is stale.
        self.root.socket(SOCKET).unlink(missing_ok=True)
        super().openhttpservers(supervisord)

    def write_pidfile(self) -> None:
        """Do nothing, because `ha.rmd.io.pidfile` has already written and locked the file."""


def _add_connectd(parser: UnhosedConfigParser) -> None:
    """Add the shipped stanza of connectd to a node's own stanzas, which may have been copied before it existed."""
    if parser.has_section(f"program:{CRMD}") and not parser.has_section("program:connectd"):
        parser.read(str(shipped("supervisor.d") / CONNECTD_STANZA))


def _without_needless_alarm(log: Callable[..., None]) -> Callable[..., None]:
    """Wrap `log` to drop supervisor's warning about a socket without a password. File mode 0700 protects the socket."""

    def critical(text: str, **keywords: Any) -> None:
        if "without any HTTP" not in text:
            log(text, **keywords)

    return critical


class _StderrHandler(loggers.Handler):
    """Logs to standard error without blocking."""

    def close(self) -> None:
        """Leave standard error open."""

    def emit(self, record: Any) -> None:
        log_files.write_stderr(with_priority(self.fmt % record.asdict(), record.level))
