# SPDX-License-Identifier: GPL-2.0-or-later
"""The shell and the --timeout of a verb that works on several nodes."""

from __future__ import annotations

import click

from ha.admin.kit.server import require_root
from ha.admin.kit.shell import Shell, playground_folder
from ha.cli.ha.conventions import DEFAULT_TIMEOUT, Duration
from ha.cli.render import json_answer, terminal
from ha.client.errors import ClientError
from ha.client.exit_codes import Exit
from ha.client.source.workers import require_running_cluster
from ha.root import Root

timeout_option = click.option(
    "--timeout", type=Duration(), default=DEFAULT_TIMEOUT, show_default=True, help="How long to wait for each step."
)


def open_shell(root: Root, own: str) -> Shell:
    """Return a shell whose connections end with the running verb."""
    shell = Shell(root, own)
    click.get_current_context().call_on_close(shell.close)
    return shell


def shell_of(root: Root, own: str, command: str) -> Shell:
    """Return the shell for a command that changes the machines of a cluster."""
    require_running_cluster(command)
    require_root(root)
    if playground_folder(root) is not None:
        raise ClientError(Exit.UNIMPLEMENTED, "a playground has a fixed set of nodes", "see: ha playground up --help")
    return open_shell(root, own)


def announce(text: str) -> None:
    """Print the step that begins, also into a pipe. It goes to standard error, and is left out for JSON."""
    if not json_answer.is_wanted():
        terminal.line(terminal.Styled(text, "dim"), err=True)


def warn_of_names(shell: Shell) -> None:
    terminal.warn(
        *(
            f"{node} was reached at {host}, but the other commands need its name: enter that in DNS or /etc/hosts"
            for node, host in shell.hosts.items()
        )
    )
