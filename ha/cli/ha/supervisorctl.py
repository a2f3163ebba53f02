# SPDX-License-Identifier: GPL-2.0-or-later
"""The command line of `ha supervisorctl`."""

from __future__ import annotations

import click

from ha.cli.ha.conventions import examples, root_option
from ha.cli.render import json_answer
from ha.cli.supervisorctl import control
from ha.root import Root


@click.command(
    context_settings={"allow_interspersed_args": False},
    epilog=examples("ha supervisorctl status", "ha supervisorctl restart crmd", "ha supervisorctl tail -f lrmd"),
)
@root_option
@click.argument("action", nargs=-1)
def supervisorctl(root: Root, action: tuple[str, ...]) -> None:
    """List and restart this node's workers.

    ACTION is one of supervisorctl's, which the action `help` lists. Without one, the command prompts for actions. It
    reaches this node's rmd only, also if another supervisor is installed. If the node is not running, it exits with 4.
    """
    if json_answer.is_wanted() and (not action or action[0] == "fg" or "-f" in action):
        raise click.UsageError("--output-as json needs an ACTION that ends by itself")
    control(root, ["--", *action])
