# SPDX-License-Identifier: GPL-2.0-or-later
"""`ha resource list`."""

from __future__ import annotations

import click

from ha.cli.ha.conventions import examples, reading_verb
from ha.cli.render import terminal
from ha.cli.render.terminal import Style, Styled
from ha.client.resource_list import statuses
from ha.client.status.model import ResourceStatus
from ha.root import Root


@click.command(name="list", epilog=examples("ha resource list", "ha resource list --node n1 --output-as json"))
@click.option("--node", metavar="NODE", help="List only the resources that are active on this node.")
@reading_verb
def list_resources(node: str | None, as_json: bool, root: Root) -> None:
    """List the resources, and where they run."""
    found = statuses(root, node=node)
    if as_json:
        terminal.print_json({"resources": found})
    elif found:
        print_resources(found)
    else:
        terminal.line(
            f"no resource is active on {node}" if node else "there are no resources; see ha resource create --help"
        )


def print_resources(found: list[ResourceStatus]) -> None:
    rows = [
        (
            each.id,
            _state(each),
            ", ".join(n + " (promoted)" * (n in each.promoted) for n in each.nodes),
            each.agent,
            each.parent or "",
        )
        for each in found
    ]
    columns = 5 if any(each.parent for each in found) else 4
    terminal.table(("RESOURCE", "STATE", "NODES", "AGENT", "PART OF")[:columns], (row[:columns] for row in rows))


def _state(status: ResourceStatus) -> Styled:
    text = "disabled" if status.state == "stopped" and not status.wanted else status.state
    style: Style = "dim" if text == "disabled" else "good" if text == "started" and not status.is_missing else "bad"
    return Styled(text, style) if status.managed else Styled(f"{text}, unmanaged", "warning")
