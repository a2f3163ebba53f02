# SPDX-License-Identifier: GPL-2.0-or-later
"""The link to a playground's web console, with a token that logs in."""

from __future__ import annotations

from pathlib import Path

from ha.client import tokens
from ha.client.errors import ClientError
from ha.client.tokens import Role
from ha.lib import whole_file
from ha.playground import control, faults
from ha.playground.layout import Layout, PlaygroundError
from ha.playground.web_server import announcement_file, log_file

START_TIMEOUT_S = 60
TOKEN_NAME = "playground"


def link(place: Layout) -> str:
    """Start the console unless it runs, and return a URL that logs in as admin. Raises PlaygroundError."""
    control.order(place, "web")
    token = _admin_token(place)
    return f"{_await_url(place)}#token={token}"


def _admin_token(place: Layout) -> str:
    """Return the playground's token. It is saved beside the nodes, so that earlier links keep working."""
    running = sorted((node.partitioned, node.name) for node in faults.read(place) if node.power == "on")
    if not running:
        raise PlaygroundError("no node is running", f"first run: ha playground start {place.nodes[0]}")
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
            last = "".join(log_file(place).read_text(errors="replace").splitlines()[-1:])
            raise PlaygroundError(f"mgmtd has exited: {last} (see {log_file(place)})")
        return announcement_file(place).read_text().endswith("\n")

    control.await_condition(has_announced, START_TIMEOUT_S, "mgmtd listens", f"see {log_file(place)}")
    return announcement_file(place).read_text().splitlines()[0].split()[-1]
