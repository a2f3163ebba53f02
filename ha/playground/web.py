# SPDX-License-Identifier: GPL-2.0-or-later
"""The web console of a playground: one mgmtd beside the nodes, as a child of the hub."""

from __future__ import annotations

import contextlib
import os
import signal
import subprocess
from pathlib import Path

from ha import whole_file
from ha.client import tokens
from ha.client.errors import ClientError
from ha.client.roles import Role
from ha.playground import control, faults
from ha.playground.layout import Layout, PlaygroundError
from ha.rmd.io import mgmtd

START_TIMEOUT_S = 60
TOKEN_NAME = "playground"


def _announcement(place: Layout) -> Path:
    """Return the file with mgmtd's standard output: one line that ends with its URL."""
    return Path(place.folder) / "web.out"


def _log(place: Layout) -> Path:
    return Path(place.folder) / "web.log"


class WebServer:
    """Starts and stops the playground's mgmtd. The hub owns this object."""

    def __init__(self, place: Layout) -> None:
        self._place = place
        self._process: subprocess.Popen[bytes] | None = None

    @property
    def is_running(self) -> bool:
        return self._process is not None and self._process.poll() is None

    def start(self) -> None:
        """Start mgmtd on a free port of the loopback interface, unless it runs. Raises OSError."""
        if self.is_running:
            return
        place = self._place
        command = mgmtd.command(place.root(place.nodes[0]), "--playground", place.folder, "--listen", "127.0.0.1:0")
        with _announcement(place).open("wb") as output, _log(place).open("ab") as log:
            self._process = subprocess.Popen(
                command, stdin=subprocess.DEVNULL, stdout=output, stderr=log, start_new_session=True
            )

    def stop(self) -> None:
        """Kill mgmtd and its children."""
        if self._process is not None and self.is_running:
            with contextlib.suppress(ProcessLookupError):
                os.killpg(self._process.pid, signal.SIGKILL)
            self._process.wait()


def link(place: Layout) -> str:
    """Start the console unless it runs, and return a URL that logs in as admin. Raises PlaygroundError."""
    control.order(place, "web")
    token = _admin_token(place)
    return f"{_await_url(place)}#token={token}"


def _admin_token(place: Layout) -> str:
    """Return the playground's token. It is saved beside the nodes, so that earlier links keep working."""
    running = sorted((node.partitioned, node.name) for node in faults.read(place) if node.power == "on")
    if not running:
        raise PlaygroundError(f"no node is running; first run: ha playground start {place.nodes[0]}")
    root, saved = place.root(running[0][1]), Path(place.folder) / "web.token"
    try:
        if any(token.name == TOKEN_NAME for token in tokens.list_tokens(root)):
            if saved.exists():
                return saved.read_text().strip()
            tokens.revoke_token(root, TOKEN_NAME)
        secret = tokens.create_token(root, TOKEN_NAME, Role.ADMIN)
        whole_file.replace(saved, f"{secret}\n".encode())
    except (ClientError, OSError) as error:
        raise PlaygroundError(f"cannot get a token for the console: {error}") from error
    return secret


def _await_url(place: Layout) -> str:
    def has_announced() -> bool:
        if control.order(place, "web-status") != "on":
            last = "".join(_log(place).read_text(errors="replace").splitlines()[-1:])
            raise PlaygroundError(f"mgmtd has exited: {last} (see {_log(place)})")
        return _announcement(place).read_text().endswith("\n")

    control.await_condition(has_announced, START_TIMEOUT_S, f"mgmtd listens; see {_log(place)}")
    return _announcement(place).read_text().splitlines()[0].split()[-1]
