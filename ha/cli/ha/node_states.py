# SPDX-License-Identifier: GPL-2.0-or-later
"""`ha node standby`, `ha node maintenance` and `ha node online`."""

from __future__ import annotations

import click

from ha.cib.language.node_names import node_key
from ha.cli.ha.changing import carry_out
from ha.cli.ha.conventions import Mode, changing_verb, examples
from ha.client import node_states
from ha.root import Root

_names_or_local = click.argument("names", metavar="[NODE]...", nargs=-1)


@click.command(epilog=examples("ha node standby n1", "ha node standby n1 --dry-run"))
@_names_or_local
@changing_verb
def standby(names: tuple[str, ...], mode: Mode, root: Root) -> None:
    """Move all resources off a node.

    The node (default: this one) stays a member and still votes. Standby lasts until `ha node online`, also across a
    reboot.
    """
    names = names or (root.node_name(),)
    carry_out(root, node_states.standby(root, names), mode, _state(names, "in standby"))


@click.command(epilog=examples("ha node maintenance n1"))
@_names_or_local
@click.option("--off", is_flag=True, help="End the maintenance, and leave a standby as it is.")
@changing_verb
def maintenance(names: tuple[str, ...], off: bool, mode: Mode, root: Root) -> None:
    """Leave a node's resources running, but unmanaged.

    The cluster does not monitor, start or stop anything on the node (default: this one) until `ha node online`.
    """
    names = names or (root.node_name(),)
    done = _state(names, "out of maintenance" if off else "in maintenance")
    carry_out(root, node_states.maintenance(root, names, on=not off), mode, done)


@click.command(epilog=examples("ha node online n1"))
@_names_or_local
@changing_verb
def online(names: tuple[str, ...], mode: Mode, root: Root) -> None:
    """End a node's standby and maintenance.

    The default is this node. To start a node that is stopped, run `ha cluster start` on it.
    """
    names = names or (root.node_name(),)
    done, unchanged = _state(names, "back in service"), _state(names, "in neither standby nor maintenance")
    carry_out(root, node_states.online(root, names), mode, done, unchanged=unchanged)


def _state(names: tuple[str, ...], state: str) -> str:
    unique = dict.fromkeys(map(node_key, names))
    return f"{', '.join(unique)} {'is' if len(unique) == 1 else 'are'} {state}"
