# SPDX-License-Identifier: GPL-2.0-or-later
"""The hidden verbs by which a node answers a command that runs on another. `ha.admin` has their tables."""

from __future__ import annotations

import sys
from functools import partial

import click

from ha.admin import CONNECTION, SERVERS, VERBS_OF_0_3_0
from ha.admin.kit.serving import new_server, serve_standard_streams
from ha.cli.ha.conventions import examples, root_option
from ha.cli.render import terminal
from ha.root import Root

_HELP = "Serve requests of another node's command, from standard input."


def _serve(name: str, root: Root) -> None:
    if name == CONNECTION:
        serve_standard_streams(root)
    else:
        terminal.print_file(new_server(name, root).answer(sys.stdin.buffer.read()))


serve = click.command("serve", hidden=True, help=_HELP, epilog=examples("ha cluster serve backup"))(
    click.argument("name", type=click.Choice([*SERVERS, CONNECTION]))(root_option(_serve))
)


def add_verbs_of_0_3_0(group: click.Group) -> None:
    for name, (parent, verb) in VERBS_OF_0_3_0.items():
        if parent == group.name:
            hidden = group.command(verb, hidden=True, help=_HELP, epilog=examples(f"ha {parent} {verb}"))
            hidden(root_option(partial(_serve, name)))
