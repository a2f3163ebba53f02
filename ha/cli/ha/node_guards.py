# SPDX-License-Identifier: GPL-2.0-or-later
"""`ha node unguard`."""

from __future__ import annotations

import click

from ha.cli.ha.conventions import examples, root_option
from ha.cli.render import terminal
from ha.client.errors import ClientError
from ha.client.exit_codes import Exit
from ha.config.name_lists import listed
from ha.lib import unit_guards
from ha.root import Root


@click.command(epilog=examples("ha node unguard shop && systemctl start shop"))
@click.argument("names", metavar="[RESOURCE]...", nargs=-1)
@root_option
def unguard(names: tuple[str, ...], root: Root) -> None:
    """Let systemctl start the cluster's units on this node.

    This works while the cluster is down. First make sure that no other node runs them, because the cluster does not
    notice such a start. Without RESOURCE, all guards are lifted. A guard holds again after a reboot, and when the
    cluster next probes or stops its unit here.
    """
    with ClientError.wrapping(OSError, Exit.ERROR):
        guards = unit_guards.read_guards(root)
        known = sorted({guard.resource_id for guard in guards})
        chosen = [guard for guard in guards if not names or any(_is_named(guard, name) for name in names)]
        for name in names:
            if not any(_is_named(guard, name) for guard in guards):
                remedy = f"these have one: {listed(known)}" if known else "use systemctl"
                raise ClientError(Exit.NO_SUCH_OBJECT, f"no resource {name} has a guard on this node", remedy)
        for guard in chosen:
            unit_guards.grant(root, guard.unit, unit_guards.OPERATOR)
    if not chosen:
        terminal.line("no unit has a guard on this node")
        return
    terminal.line(f"systemctl may now start {listed(sorted({guard.unit for guard in chosen}))} on this node")
    terminal.line("First make sure that no other node runs them, or they run twice.")
    terminal.line("If the cluster runs here, it notices your start only after: crm_resource --refresh")


def _is_named(guard: unit_guards.Guard, name: str) -> bool:
    return name in (guard.resource_id, guard.owner, guard.owner.removesuffix(".service"))
