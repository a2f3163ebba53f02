# SPDX-License-Identifier: GPL-2.0-or-later
"""`ha playground`: run a cluster of complete nodes on this machine, without privileges."""

from __future__ import annotations

import os
import sys
from pathlib import Path
from typing import TYPE_CHECKING

import click

from ha.cli.ha import demo
from ha.cli.ha.conventions import examples, output_option
from ha.cli.render import json_answer, terminal
from ha.client.errors import ClientError
from ha.heartbeat.model.ha_cf import PROFILES, Profile
from ha.lib.escaping import printable_lines
from ha.mgmtd.service import require_libraries
from ha.playground import cluster, control, layout, web
from ha.playground.layout import PlaygroundError
from ha.root import Root

if TYPE_CHECKING:
    from ha.client.configuration import Initial

EXIT_FAILED = 1

folder_option = click.option(
    "--dir",
    "folder",
    type=click.Path(path_type=Path, file_okay=False),
    default=layout.default_folder,
    show_default="HA_PLAYGROUND or /tmp/ha-playground-UID",
    help="Where the nodes' files live.",
)


class Group(click.Group):
    """A command group that turns PlaygroundError into a one-line message and exit code 1."""

    def invoke(self, context: click.Context) -> object:
        try:
            return super().invoke(context)
        except PlaygroundError as error:
            sys.exit(terminal.error("ha playground", str(error), EXIT_FAILED, error.remedy))


@click.group(cls=Group)
def playground() -> None:
    """A whole cluster on this machine, without privileges.

    Every node has its own directory, processes and shared memory; a switch between them can be cut, and a power
    supply fences them. 'HA_ROOT=DIR/n1 ha status' shows the cluster.
    """


@playground.command(
    epilog=examples("ha playground up --nodes 3 --cib docs/examples/web-page.yaml", "ha playground up --web")
)
@folder_option
@click.option("--nodes", default=3, show_default=True, help=f"How many, 1 to {layout.MAX_NODES}.")
@click.option("--profile", type=click.Choice(list(PROFILES)), default="default", show_default=True)
@click.option(
    "--cib",
    "cib_file",
    type=click.Path(path_type=Path, exists=True, dir_okay=False),
    help="A configuration to add, in YAML or XML.",
)
@click.option("--web", "with_web", is_flag=True, help="Also start the web console, and print a link to it.")
def up(folder: Path, nodes: int, profile: Profile, cib_file: Path | None, with_web: bool) -> None:
    """Create the nodes and start them; wait until they form a cluster."""
    if with_web:
        require_libraries()
    initial = None if cib_file is None else _read_configuration(folder, nodes, cib_file)
    place = cluster.up(folder, nodes, profile, click.echo)
    if initial is not None:
        from ha.client import configuration  # only --cib needs it

        for node in place.nodes:
            configuration.store_secrets(place.root(node), initial.secrets, None)
        cluster.load_configuration(place, cluster.with_own_node_ids(place, initial.xml), str(cib_file))
        click.echo(f"loaded {cib_file}")
    click.echo(f"the cluster is up: HA_ROOT={place.root(place.nodes[0]).prefix} ha status")
    if with_web:
        click.echo(f"open the console: {web.link(place)}")


def _read_configuration(folder: Path, count: int, file: Path) -> Initial:
    """Read the file before any node starts, so that a mistake leaves nothing running."""
    from ha.client import configuration  # it loads YAML and the scheduler, which only --cib needs

    names = layout.node_names(count)
    try:
        initial = configuration.read_initial(Root(str(folder.absolute() / names[0])), file, names)
    except ClientError as error:
        raise PlaygroundError(printable_lines(str(error))) from error
    terminal.warn(*initial.warnings)
    return initial


@playground.command(epilog=examples("ha playground status"))
@folder_option
@output_option
def status(folder: Path, as_json: bool) -> None:
    """Show each node's power and the state of its controller."""
    place = layout.load(folder)
    nodes = [(node, control.order(place, f"status {node}"), cluster.describe(place, node)) for node in place.nodes]
    if as_json:
        terminal.print_json(
            {"nodes": [dict(zip(("name", "power", "controller"), each, strict=True)) for each in nodes]}
        )
    else:
        click.echo("\n".join(f"{node}: power {power}; {controller}" for node, power, controller in nodes))


@playground.command(
    "exec", context_settings={"ignore_unknown_options": True}, epilog=examples("ha playground exec n1 -- ha status")
)
@folder_option
@click.argument("node")
@click.argument("command", nargs=-1, type=click.UNPROCESSED, required=True)
def execute(folder: Path, node: str, command: tuple[str, ...]) -> None:
    """Run a command as if on NODE."""
    place = layout.load(folder)
    json_answer.restore_output()
    try:
        os.execvpe(command[0], command, control.environment(place, node))
    except OSError as error:
        raise PlaygroundError(f"{command[0]}: {error.strerror}") from error


@playground.command("web", epilog=examples("ha playground web"))
@folder_option
def print_link(folder: Path) -> None:
    """Print a link to the web console, which is started if necessary. The link contains an admin token."""
    require_libraries()
    link = web.link(layout.load(folder))
    json_answer.add_fields(url=link)
    click.echo(link)


def _order_command(name: str, verb: str, text: str) -> None:
    @playground.command(name, help=text, epilog=examples(f"ha playground {name} n1"))
    @folder_option
    @click.argument("node")
    def carry_out(folder: Path, node: str) -> None:
        click.echo(f"{node}: {control.order(layout.load(folder), f'{verb} {node}')}")


_order_command("kill", "off", "Power NODE off: kill all of its processes and remove its shared memory.")
_order_command("start", "on", "Power NODE on; it boots and joins the cluster.")
_order_command("freeze", "freeze", "Suspend all processes of NODE (SIGSTOP).")
_order_command("thaw", "thaw", "Resume a frozen NODE.")


@playground.command(epilog=examples("ha playground cut n1 n2"))
@folder_option
@click.argument("a")
@click.argument("b")
@click.option("--one-way", is_flag=True, help="Only what A sends to B is lost.")
def cut(folder: Path, a: str, b: str, one_way: bool) -> None:
    """Cut the network between nodes A and B."""
    verb = "cut-one-way" if one_way else "cut"
    click.echo("cut: " + control.order(layout.load(folder), f"{verb} {a} {b}"))


@playground.command(epilog=examples("ha playground heal"))
@folder_option
def heal(folder: Path) -> None:
    """Restore the network between all nodes."""
    click.echo(control.order(layout.load(folder), "heal"))


@playground.command(epilog=examples("ha playground down"))
@folder_option
def down(folder: Path) -> None:
    """Stop all nodes, the switch, the power supply and the console. The files stay until the next 'up'."""
    control.order(layout.load(folder), "quit")
    click.echo("the playground is down")


@playground.command("demo", epilog=examples("ha playground demo"))
@click.option("--port", default=demo.DEFAULT_PORT, show_default=True, help="The port of the web page.")
def run_demo(port: int) -> None:
    """Show a failover step by step: three nodes, a web page, and a power failure."""
    demo.run(port)
