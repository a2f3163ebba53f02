# SPDX-License-Identifier: GPL-2.0-or-later
"""`ha`: the command for people."""

from __future__ import annotations

import click

from ha import __version__
from ha.client.errors import ClientError
from ha.client.exit_codes import Exit
from ha.escaping import printable_lines


class LazyGroup(click.Group):
    """Imports a command when it is called: `ha --help` is quick."""

    COMMANDS = {
        "apphb": ("ha.cli.ha.apphb", "apphb", "Who is watched on this node and how well; have a script watched."),
        "apply": ("ha.cli.ha.plan", "apply", "Have a plan carried out, if the cluster is as it was then."),
        "cluster": ("ha.cli.ha.cluster", "cluster", "Make a cluster: the first node, and those that join it."),
        "config": ("ha.cli.ha.config", "config", "The node's configuration."),
        "docs": ("ha.cli.ha.docs", "docs", "Man pages and shell completion of all commands."),
        "explain": ("ha.cli.ha.explain", "explain", "Why a resource is where it is, and what would move it."),
        "fencing": ("ha.cli.ha.fencing", "fencing", "Which device would shoot whom, proved before it is needed."),
        "keys": ("ha.cli.ha.keys", "keys", "The keys of the cluster, and changing them while it runs."),
        "log": ("ha.cli.ha.log", "log", "What is logged on this node."),
        "membership": ("ha.cli.ha.membership", "membership", "Who is there, and why somebody was taken for dead."),
        "metrics": ("ha.cli.ha.metrics", "metrics", "The node and the cluster for a monitoring system."),
        "node": ("ha.cli.ha.node", "node", "Which nodes the cluster consists of, while it runs."),
        "plan": ("ha.cli.ha.plan", "plan", "What a change would make the cluster do, before it is made."),
        "playground": ("ha.cli.ha.playground", "playground", "A whole cluster on this machine."),
        "report": ("ha.cli.ha.report", "report", "The evidence of an incident in one file, without secrets."),
        "status": ("ha.cli.ha.root_group", "status", "What runs where, what is wrong, and what to do about it."),
        "timeline": ("ha.cli.ha.timeline", "timeline", "What happened in an incident, on all nodes, and when."),
    }

    def invoke(self, context: click.Context) -> object:
        """Run the command, and turn a failed request into its message and exit code."""
        from ha.root import RootError

        try:
            return super().invoke(context)
        except RootError as error:
            click.echo(f"ha: {error}", err=True)
            raise SystemExit(Exit.USAGE) from error
        except ClientError as error:
            click.echo(f"ha: {printable_lines(str(error))}", err=True)
            raise SystemExit(error.code) from error

    def list_commands(self, context: click.Context) -> list[str]:
        return sorted(self.COMMANDS)

    def get_command(self, context: click.Context, name: str) -> click.Command | None:
        if name not in self.COMMANDS:
            return None
        import importlib

        module, attribute, _ = self.COMMANDS[name]
        command = getattr(importlib.import_module(module), attribute)
        assert isinstance(command, click.Command), command
        return command

    def format_commands(self, context: click.Context, formatter: click.HelpFormatter) -> None:
        with formatter.section("Commands"):
            formatter.write_dl([(name, self.COMMANDS[name][2]) for name in sorted(self.COMMANDS)])


@click.group(cls=LazyGroup)
@click.version_option(__version__, prog_name="ha")
def main() -> None:
    """Look at a Heartbeat cluster, check its configuration, and play with one on this machine."""


@click.command()
@click.option("--root", "prefix", help="The node's root directory (default: HA_ROOT, else this machine's own).")
@click.option("--json", "as_json", is_flag=True, help="Print the status as JSON, for programs.")
def status(prefix: str | None, as_json: bool) -> None:
    """What runs where, what is wrong, and what to do about it."""
    from ha.cli.ha.status import show
    from ha.root import Root

    raise SystemExit(show(Root.choose(prefix), as_json=as_json))
