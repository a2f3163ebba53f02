# SPDX-License-Identifier: GPL-2.0-or-later
"""`ha web`: run mgmtd, the HTTP API and web console. No verb imports the libraries of the extra `web`."""

from __future__ import annotations

import os

import click

from ha.cli.ha.conventions import Verbs, examples, output_option, root_option
from ha.cli.ha.web_certificate import certificate
from ha.cli.ha.web_token import token
from ha.cli.render import json_answer, terminal
from ha.mgmtd import service
from ha.rmd.io import mgmtd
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
    service.require_libraries()
    command = mgmtd.command(root, *(() if listen is None else (f"--listen={listen}",)))
    os.execv(command[0], command)


@web.command(epilog=examples("ha web enable", "ha web enable --listen 0.0.0.0:5560"))
@root_option
@_listen_option
def enable(root: Root, listen: str | None) -> None:
    """Have rmd run mgmtd on this node, now and after every start.

    --listen is saved in mgmtd.cf. Run this again after editing that file, or after creating the first certificate:
    mgmtd then restarts, and nothing else does.
    """
    found = service.enable(root, listen)
    json_answer.add_fields(service=found)
    _print_status(found)


@web.command(epilog=examples("ha web disable"))
@root_option
def disable(root: Root) -> None:
    """Stop mgmtd on this node, and no longer start it. Settings, certificate and tokens stay."""
    service.disable(root)
    terminal.line("mgmtd is disabled.")


@web.command(epilog=examples("ha web status"))
@root_option
@output_option
def status(root: Root, as_json: bool) -> None:
    """Show whether mgmtd is enabled and running on this node, and its URL."""
    found = service.status(root)
    if as_json:
        terminal.print_json(found)
    else:
        _print_status(found)


web.add_command(token)
web.add_command(certificate)


def _print_status(found: service.Service) -> None:
    states = {
        "running": f"running (pid {found.pid}): {found.url}",
        "failing": f"failing: {found.cause}",
        "stopped": "stopped. To start it: ha web enable",
        "node-stopped": f"starts with this node, at {found.url}",
    }
    if found.enabled:
        terminal.line(f"mgmtd is enabled and {states.get(found.state, found.state)}")
    elif found.state in ("stopped", "node-stopped"):
        terminal.line("mgmtd is disabled. To start it: ha web enable")
    else:
        terminal.line(f"mgmtd is disabled, but still {states.get(found.state, found.state)}")
