# SPDX-License-Identifier: GPL-2.0-or-later
"""`ha web`: run mgmtd, the HTTP API and web console. No verb imports the libraries of the extra `web`."""

from __future__ import annotations

import os

import click

from ha.cli.ha.conventions import Verbs, examples, root_option
from ha.client import web as client
from ha.root import Root

_listen_option = click.option(
    "--listen", metavar="ADDRESS:PORT", help="Where to listen (default: as in mgmtd.cf, else 127.0.0.1:5560)."
)


@click.group(cls=Verbs)
def web() -> None:
    """Serve the web console and the HTTP API."""


@web.command(epilog=examples("ha web serve", "ha web serve --listen 127.0.0.1:8080"))
@root_option
@_listen_option
def serve(root: Root, listen: str | None) -> None:
    """Run mgmtd in the foreground, until Ctrl-C or SIGTERM."""
    client.require_libraries()
    command = client.command(root, listen)
    os.execv(command[0], command)
