# SPDX-License-Identifier: GPL-2.0-or-later
"""`ha node`: standby, maintenance, node attributes, and adding and deleting nodes."""

from __future__ import annotations

import click

from ha.cli.ha.conventions import examples
from ha.cli.ha.lazy_verbs import LazyVerbs

VERBS = {
    "list": ("ha.cli.ha.node_verbs", "list_nodes"),
    "standby": ("ha.cli.ha.node_states", "standby"),
    "maintenance": ("ha.cli.ha.node_states", "maintenance"),
    "online": ("ha.cli.ha.node_states", "online"),
    "unguard": ("ha.cli.ha.node_guards", "unguard"),
    "attribute": ("ha.cli.ha.node_verbs", "attribute"),
    "add": ("ha.cli.ha.node_verbs", "add"),
    "delete": ("ha.cli.ha.node_verbs", "delete"),
}


@click.group(cls=LazyVerbs, verbs=VERBS, epilog=examples("ha node standby n1", "ha node online n1"))
def node() -> None:
    """Take nodes out of service and back, and set their attributes.

    \b
    To add a machine, use `ha cluster add-node`.
    To remove one, use `ha cluster remove-node`.
    """
