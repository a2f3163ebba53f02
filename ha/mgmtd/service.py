# SPDX-License-Identifier: GPL-2.0-or-later
"""Enables, disables and inspects mgmtd as a program under rmd. Needs none of the libraries of the extra `web`."""

from __future__ import annotations

import contextlib
import hashlib
import importlib.util
import ipaddress
import os
import sys
import time
from collections.abc import Iterator
from pathlib import Path

from msgspec import Struct
from msgspec.structs import replace

from ha.client.errors import ClientError
from ha.client.exit_codes import Exit
from ha.lib import whole_file
from ha.lib.directives import ConfigError, directives
from ha.mgmtd.security.certificate_files import certificate_files, require_tls_beyond_loopback
from ha.mgmtd.settings import Address, Settings, parse_address, read_settings, settings_file
from ha.rmd.io import mgmtd
from ha.rmd.io.programs import ControlError, NotRunning, Program, Programs
from ha.rmd.model import MGMTD
from ha.root import Root

LIBRARIES = ("litestar", "uvicorn")
"""The extra `web`."""
POLL_S = 0.05
MAX_LAST_LINE_BYTES = 2000


class Service(Struct, frozen=True):
    """mgmtd on one node."""

    enabled: bool
    state: str
    """running, starting, stopping, stopped, failing or node-stopped."""
    pid: int | None
    url: str
    """By the current settings."""
    cause: str | None
    """While it is failing: the last line of its log."""


def require_libraries() -> None:
    """Raise ClientError if the extra `web` is not installed."""
    if missing := [name for name in LIBRARIES if importlib.util.find_spec(name) is None]:
        raise ClientError(
            Exit.NOT_INSTALLED,
            f"mgmtd needs {' and '.join(missing)}: ",
            f"in Heartbeat's source directory, run {sys.executable} -m pip install '.[web]'",
        )


def status(root: Root) -> Service:
    """Return the state of mgmtd. Raises ClientError."""
    with _as_client_errors():
        url, enabled = _url(root, read_settings(root)), mgmtd.is_enabled(root)
        try:
            program = Programs(root).find(MGMTD)
        except NotRunning:
            return Service(enabled, "node-stopped", None, url, None)
        if program is None:
            return Service(enabled, "stopped", None, url, None)
        if program.state in ("BACKOFF", "EXITED", "FATAL"):
            return Service(enabled, "failing", None, url, _last_line(program))
        return Service(enabled, program.state.lower(), program.pid or None, url, None)


def enable(root: Root, listen: str | None = None) -> Service:
    """Have rmd supervise mgmtd from now on, and wait until it serves. `listen` is saved in mgmtd.cf.

    A running mgmtd is restarted only if its settings have changed since the last call. If mgmtd cannot start, the
    files are restored. Raises ClientError.
    """
    require_libraries()
    with _as_client_errors():
        if not root.config_dir.is_dir():
            raise ClientError(
                Exit.NOT_CONFIGURED,
                f"{root.config_dir} does not exist",
                "first create a cluster, see: ha cluster --help",
            )
        saved = read_settings(root)
        wanted = saved if listen is None else replace(saved, listen=parse_address(listen))
        if wanted.listen.port == 0:
            raise ClientError(Exit.USAGE, "port 0 would change with every start of mgmtd", "choose a fixed port")
        files = certificate_files(root, wanted)
        require_tls_beyond_loopback(wanted.listen, files)
        digest = hashlib.sha256(repr((wanted, files)).encode()).hexdigest()
        texts = {mgmtd.marker(root): f"# rmd runs mgmtd while this file exists. Settings applied: {digest}\n"}
        if wanted != saved:
            texts[settings_file(root)] = with_listen(whole_file.config_text(settings_file(root)), wanted.listen)
        former = {path: whole_file.config_text(path) for path in texts}
        before = status(root)
        if texts == former and before.state == "running":
            return before
        try:
            _save(texts)
            _restart(root)
        except (ClientError, ControlError) as error:
            _save(former)
            if not before.enabled:
                disable(root)
            elif before.state == "running" and wanted != saved and isinstance(error, ClientError):
                _restart(root)
            raise
        return status(root)


def disable(root: Root) -> None:
    """Stop mgmtd, and keep rmd from starting it. Settings, certificate and tokens stay. Raises ClientError."""
    with _as_client_errors():
        if mgmtd.is_enabled(root):
            mgmtd.marker(root).unlink()
            whole_file.sync_folder(root.config_dir)
        with contextlib.suppress(NotRunning):
            Programs(root).remove(MGMTD)


def with_listen(text: str, address: Address) -> str:
    """Return the text of mgmtd.cf with this address. Other lines and all comments are kept."""
    lines = text.removesuffix("\n").split("\n") if text else []
    for number, line in enumerate(lines):
        if any(directive.name.lower() == "listen" for directive in directives(line, "")):
            _, mark, comment = line.partition("#")
            lines[number] = f"listen {address}" + (f"  #{comment}" if mark else "")
            break
    else:
        lines.append(f"listen {address}")
    return "\n".join(lines) + "\n"


def _save(texts: dict[Path, str]) -> None:
    for path, text in texts.items():
        whole_file.replace(Path(os.path.realpath(path)), text.encode(), mode=0o644)


def _url(root: Root, settings: Settings) -> str:
    address = settings.listen
    if ipaddress.ip_address(address.host).is_unspecified:
        address = Address(os.uname().nodename, address.port)
    return f"{'https' if certificate_files(root, settings) else 'http'}://{address}/"


def _restart(root: Root) -> None:
    """Start a new mgmtd if the node runs, and wait until it serves or has exited."""
    programs = Programs(root)
    try:
        programs.reread()
    except NotRunning:
        return
    programs.remove(MGMTD)
    programs.add(MGMTD)
    first_pid, deadline = 0, time.monotonic() + mgmtd.START_DEADLINE_MS / 1000
    while time.monotonic() < deadline and (program := programs.find(MGMTD)) is not None:
        first_pid = first_pid or program.pid
        if program.state == "RUNNING":
            return
        if program.state in ("BACKOFF", "EXITED", "FATAL") or program.pid != first_pid:
            cause = _last_line(program).removeprefix("mgmtd: ")
            raise ClientError(Exit.ERROR, f"mgmtd cannot start: {cause} (see {program.log})")
        time.sleep(POLL_S)
    raise ClientError(Exit.ERROR, "rmd has not started mgmtd", f"see {root.log_dir}/rmd.log")


def _last_line(program: Program) -> str:
    try:
        with open(program.log, "rb") as log:
            log.seek(max(0, os.fstat(log.fileno()).st_size - MAX_LAST_LINE_BYTES))
            lines = log.read().decode(errors="replace").splitlines()
    except OSError as error:
        return f"its log is unreadable: {error.strerror}"
    return lines[-1] if lines else "its log is empty"


@contextlib.contextmanager
def _as_client_errors() -> Iterator[None]:
    try:
        yield
    except ConfigError as error:
        raise ClientError(Exit.CONFIGURATION, str(error)) from error
    except PermissionError as error:
        raise ClientError(
            Exit.NO_PRIVILEGE, "permission denied: ", "run this as root, or as the node's owner"
        ) from error
    except NotRunning as error:
        raise ClientError(Exit.NOT_CONNECTED, "rmd ended meanwhile", "see: ha web status") from error
    except ControlError as error:
        raise ClientError(Exit.ERROR, str(error)) from error
    except OSError as error:
        raise ClientError(Exit.ERROR, f"{error.filename}: {error.strerror}") from error
