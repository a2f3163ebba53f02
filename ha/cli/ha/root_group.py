# SPDX-License-Identifier: GPL-2.0-or-later
"""The top-level command group of `ha`."""

from __future__ import annotations

import contextlib
import sys
from collections.abc import Iterator, Sequence
from typing import Any

import click

from ha import __version__
from ha.cli.ha import command_line
from ha.cli.ha.failure import exit_on_error
from ha.cli.ha.help_sections import write_sections
from ha.cli.render import json_answer, terminal
from ha.client.exit_codes import Exit
from ha.client.source.delayed_writes import noting_delayed_writes
from ha.lib.errors import remedy_of


def _remedy(error: click.ClickException) -> str:
    """Return the remedy of a usage error. Click's own errors have one if they offer names."""
    if getattr(error, "possibilities", None):  # of an unknown option or, in newer versions of click, command
        return error.format_message().removeprefix(error.message).strip()
    if isinstance(error, click.MissingParameter) and error.param and isinstance(error.param.type, click.Choice):
        return f"Choose from: {', '.join(error.param.type.choices)}"
    return remedy_of(error)


@contextlib.contextmanager
def _errors_recorded() -> Iterator[None]:
    """Record the errors that click turns into a message and an exit code."""
    try:
        yield
    except click.ClickException as error:
        json_answer.set_error(error.format_message(), error.exit_code, _remedy(error))
        raise
    except (click.Abort, EOFError, KeyboardInterrupt):
        json_answer.set_error(json_answer.INTERRUPTED, Exit.ERROR)
        raise


SECTIONS = {
    "Set up a cluster and its services": {
        "cluster": ("ha.cli.ha.cluster", "cluster", "Create a cluster, add nodes, patch it and back it up."),
        "apply": ("ha.cli.ha.plan", "apply", "Make a YAML file or a saved plan the configuration."),
        "plan": ("ha.cli.ha.plan", "plan", "Show what a change would do, without making it."),
        "agent": ("ha.cli.ha.agent", "agent", "List the installed agents, and their parameters."),
        "fencing": ("ha.cli.ha.fencing", "fencing", "Configure and test fence devices, and fence by hand."),
        "alert": ("ha.cli.ha.alert", "alert", "Send mail or call a webhook when attention is needed."),
    },
    "See what is going on": {
        "status": ("ha.cli.ha.status_command", "status", "Show what runs where, what is wrong, and the remedy."),
        "explain": ("ha.cli.ha.explain", "explain", "Explain why a resource runs where it does, or not at all."),
        "timeline": ("ha.cli.ha.timeline", "timeline", "Show what happened in an incident, on all nodes."),
        "log": ("ha.cli.ha.log", "log", "Show the log, and change what is logged."),
        "problem": ("ha.cli.ha.problem", "problem", "List problems with their ids, and accept warnings."),
        "web": ("ha.cli.ha.web", "web", "Serve the web console and the HTTP API."),
    },
    "Operate and change": {
        "resource": ("ha.cli.ha.resource", "resource", "Create, list, start, stop, move and delete resources."),
        "node": ("ha.cli.ha.node", "node", "Put nodes into standby or maintenance, and back."),
        "constraint": ("ha.cli.ha.constraint", "constraint", "Control where resources run, and in which order."),
        "option": ("ha.cli.ha.option", "option", "Show and set cluster options."),
        "config": ("ha.cli.ha.config", "config", "Check, export, edit and restore the configuration."),
    },
    "Try without risk": {
        "rehearse": ("ha.cli.ha.rehearse", "rehearse", "Show what the loss of each node or resource would do."),
        "playground": ("ha.cli.ha.playground", "playground", "Run a whole cluster on this machine."),
    },
    "Rarely needed": {
        "report": ("ha.cli.ha.report", "report", "Collect the evidence of an incident, without secrets."),
        "membership": ("ha.cli.ha.membership", "membership", "Show why a node was declared dead, or go on without it."),
        "keys": ("ha.cli.ha.keys", "keys", "Create and change the cluster's keys."),
        "metrics": ("ha.cli.ha.metrics", "metrics", "Print metrics for a monitoring system."),
        "commands": ("ha.cli.ha.commands", "commands", "Switch crm_mon and the other names to Heartbeat, or back."),
        "supervisorctl": ("ha.cli.ha.supervisorctl", "supervisorctl", "List and restart this node's workers."),
        "apphb": ("ha.cli.ha.apphb", "apphb", "Watch applications on this node, and show their state."),
        "docs": ("ha.cli.ha.docs", "docs", "Write man pages and shell completion."),
    },
}
"""The module, the function and the summary of each command, under the headings and in the order of the help."""


class LazyGroup(click.Group):
    """A command group that imports a subcommand only when it is called, so that it loads no other's libraries."""

    COMMANDS = {name: row for section in SECTIONS.values() for name, row in section.items()}

    def main(self, args: Sequence[str] | None = None, *more: Any, **options: Any) -> Any:  # type: ignore[override, unused-ignore]
        with json_answer.answering(sys.argv[1:] if args is None else args):
            return super().main(args, *more, **options)

    def parse_args(self, context: click.Context, args: list[str]) -> list[str]:
        with _errors_recorded(), exit_on_error("ha"):
            return super().parse_args(context, command_line.normalized(context, args))

    def invoke(self, context: click.Context) -> object:
        with _errors_recorded(), exit_on_error("ha"), noting_delayed_writes(_warn_of_delayed_write):
            return super().invoke(context)

    def list_commands(self, context: click.Context) -> list[str]:
        return list(self.COMMANDS)

    def get_command(self, context: click.Context, name: str) -> click.Command | None:
        if name not in self.COMMANDS:
            return None
        module, attribute, _ = self.COMMANDS[name]
        return command_line.load_command(module, attribute, path=(name,))

    def format_commands(self, context: click.Context, formatter: click.HelpFormatter) -> None:
        write_sections(formatter, SECTIONS, {name: summary for name, (_, _, summary) in self.COMMANDS.items()})


def _warn_of_delayed_write() -> None:
    terminal.warn("the change waits until the lost node is fenced or back, even if you interrupt this command")


@click.group(cls=LazyGroup)
@click.version_option(__version__, prog_name="ha")
def main() -> None:
    """Set up, operate and inspect a Heartbeat cluster.

    \b
    From machines to a running service, as root on one of them:
      ha cluster init NAME --all --node n1=192.0.2.11 --node n2=192.0.2.12
      ha apply cluster.yaml
      ha status

    Every command has its own --help.
    """
