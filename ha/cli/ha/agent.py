# SPDX-License-Identifier: GPL-2.0-or-later
"""`ha agent`: the installed resource and fence agents."""

from __future__ import annotations

import click

from ha.cli.ha.conventions import Verbs, examples, output_option, root_option
from ha.cli.render import terminal
from ha.cli.render.terminal import Styled
from ha.client import agents
from ha.client.agents import AgentDescription
from ha.config.agents import Parameter
from ha.root import Root
from ha.stonith.model.agent_metadata import SET_BY_STONITHD


@click.group(cls=Verbs)
def agent() -> None:
    """List the installed agents, and describe their parameters."""


@agent.command(name="list", epilog=examples("ha agent list", "ha agent list stonith", "ha agent list sql"))
@click.argument("wanted", metavar="[CLASS|TEXT]", default="")
@root_option
@output_option
def list_command(wanted: str, root: Root, as_json: bool) -> None:
    """List the agents of this node: all, those of one class, or those whose name contains TEXT.

    The classes are ocf, stonith (fence agents), systemd, lsb, service and heartbeat.
    """
    found = agents.list_agents(root, wanted)
    rows = ((each.name, each.short_name if each.short_name != each.name else "") for each in found)
    terminal.listing(as_json, "agents", found, ("Agent", "Short name"), rows, f"No installed agent matches {wanted!r}.")


@agent.command(epilog=examples("ha agent describe IPaddr2", "ha agent describe fence_ipmilan --full"))
@click.argument("name", metavar="AGENT")
@click.option("--full", is_flag=True, help="Show the long descriptions, and deprecated parameters too.")
@root_option
@output_option
def describe(name: str, full: bool, root: Root, as_json: bool) -> None:
    """Show an agent's parameters, and the timeouts and intervals that it advises."""
    found = agents.describe(root, name)
    if as_json:
        terminal.print_json(found)
        return
    terminal.line(Styled(found.name, "bold"), f": {found.summary}" if found.summary else "")
    if full and found.description:
        terminal.line()
        for paragraph in found.description.split("\n\n"):
            terminal.line(" ".join(paragraph.split()), hang=0)
    terminal.line()
    _print_parameters(found, full)
    if actions := [each for each in found.actions if each.timeout and each.name not in ("meta-data", "validate-all")]:
        terminal.line()
        rows = ((f"{each.name} {each.role}".strip(), each.timeout, each.interval) for each in actions)
        terminal.table(("Action", "Timeout", "Interval"), rows)


def _print_parameters(found: AgentDescription, full: bool) -> None:
    set_by_cluster = SET_BY_STONITHD if found.name.startswith("stonith:") else frozenset()

    def is_required(parameter: Parameter) -> bool:
        return parameter.must_be_given and parameter.name not in set_by_cluster

    shown = sorted((each for each in found.parameters if full or not each.deprecated), key=is_required, reverse=True)
    if not shown:
        terminal.line("It takes no parameters.")
        return
    rows = (
        (each.name, Styled("required", "warning") if is_required(each) else each.default, each.type, _text(each, full))
        for each in shown
    )
    terminal.table(("Parameter", "Default", "Type", "Description"), rows)


def _text(parameter: Parameter, full: bool) -> str:
    long = " ".join(parameter.description.split())
    text = (long or parameter.summary) if full else (parameter.summary or long)
    choices = f" ({', '.join(parameter.choices)})" if parameter.choices else ""
    return ("Deprecated. " if parameter.deprecated else "") + text + choices
