# SPDX-License-Identifier: GPL-2.0-or-later
"""`ha resource`: create, list, start, stop, move and delete resources."""

from __future__ import annotations

import click

from ha.cli.ha.conventions import examples
from ha.cli.ha.lazy_verbs import LazyVerbs

VERBS = {
    "create": ("ha.cli.ha.resource_verbs", "create"),
    "list": ("ha.cli.ha.resource_list", "list_resources"),
    "show": ("ha.cli.ha.resource_verbs", "show"),
    "set": ("ha.cli.ha.resource_verbs", "set_values"),
    "drill": ("ha.cli.ha.resource_drill", "drill"),
    "try": ("ha.cli.ha.resource_trial", "try_resource"),
    "start": ("ha.cli.ha.resource_verbs", "start"),
    "stop": ("ha.cli.ha.resource_verbs", "stop"),
    "restart": ("ha.cli.ha.resource_verbs", "restart"),
    "move": ("ha.cli.ha.resource_verbs", "move"),
    "ban": ("ha.cli.ha.resource_verbs", "ban"),
    "clear": ("ha.cli.ha.resource_verbs", "clear"),
    "cleanup": ("ha.cli.ha.resource_verbs", "cleanup"),
    "delete": ("ha.cli.ha.resource_verbs", "delete"),
}


@click.group(
    cls=LazyVerbs,
    verbs=VERBS,
    epilog=examples("ha resource create vip IPaddr2 ip=192.0.2.100", "ha resource move vip n2"),
)
def resource() -> None:
    """Create, list, start, stop, move and delete resources."""
