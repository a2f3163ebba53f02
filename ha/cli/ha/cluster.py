# SPDX-License-Identifier: GPL-2.0-or-later
"""The `ha cluster` group."""

from __future__ import annotations

import click

from ha.cli.ha.lazy_verbs import LazyVerbs
from ha.cli.ha.server import add_verbs_of_0_3_0, serve

SECTIONS = {
    "Create a cluster, and change its nodes": {
        "init": ("ha.cli.ha.cluster_init", "init"),
        "add-node": ("ha.cli.ha.node_changes", "add_node"),
        "replace-node": ("ha.cli.ha.node_changes", "replace_node"),
        "remove-node": ("ha.cli.ha.node_changes", "remove_node"),
    },
    "Operate": {
        "start": ("ha.cli.ha.lifecycle", "start"),
        "stop": ("ha.cli.ha.cluster_stop", "stop"),
        "roll": ("ha.cli.ha.roll", "roll"),
        "backup": ("ha.cli.ha.backup", "backup"),
        "restore": ("ha.cli.ha.backup", "restore"),
    },
    "Move from Pacemaker, and back": {
        "adopt": ("ha.cli.ha.adoption", "adopt"),
        "hand-back": ("ha.cli.ha.adoption", "hand_back"),
    },
    "Rarely needed": {
        "self-test": ("ha.cli.ha.self_test", "self_test"),
        "destroy": ("ha.cli.ha.backup", "destroy"),
        "invite": ("ha.cli.ha.joining", "invite_command"),
        "join": ("ha.cli.ha.joining", "join"),
    },
}
"""The module and the function of each visible verb, under the headings and in the order of the help."""
VERBS = {name: row for section in SECTIONS.values() for name, row in section.items()}


@click.group(cls=LazyVerbs, verbs=VERBS, sections=SECTIONS)
def cluster() -> None:
    """Create, start, patch and back up a cluster, change its nodes, or adopt one.

    \b
    To create a cluster, as root on one machine that reaches the others by ssh:
      ha cluster init NAME --all --node n1=192.0.2.11 --node n2=192.0.2.12
      ha apply cluster.yaml
      ha status

    For a cluster on corosync, add --layer corosync to init. Without ssh, see `ha cluster invite --help`.
    """


cluster.add_command(serve)
add_verbs_of_0_3_0(cluster)
