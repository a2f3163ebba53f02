# SPDX-License-Identifier: GPL-2.0-or-later
"""The `ha cluster` group."""

from __future__ import annotations

import click

from ha.cli.ha.lazy_verbs import LazyVerbs
from ha.cli.ha.server import add_verbs_of_0_3_0, serve

VERBS = {
    "init": ("ha.cli.ha.cluster_init", "init"),
    "add-node": ("ha.cli.ha.node_changes", "add_node"),
    "replace-node": ("ha.cli.ha.node_changes", "replace_node"),
    "remove-node": ("ha.cli.ha.node_changes", "remove_node"),
    "start": ("ha.cli.ha.lifecycle", "start"),
    "stop": ("ha.cli.ha.cluster_stop", "stop"),
    "roll": ("ha.cli.ha.roll", "roll"),
    "backup": ("ha.cli.ha.backup", "backup"),
    "restore": ("ha.cli.ha.backup", "restore"),
    "destroy": ("ha.cli.ha.backup", "destroy"),
    "adopt": ("ha.cli.ha.adoption", "adopt"),
    "hand-back": ("ha.cli.ha.adoption", "hand_back"),
    "invite": ("ha.cli.ha.joining", "invite_command"),
    "join": ("ha.cli.ha.joining", "join"),
    "self-test": ("ha.cli.ha.self_test", "self_test"),
}
"""The module and the function of each visible verb, in the order of the help."""


@click.group(cls=LazyVerbs, verbs=VERBS)
def cluster() -> None:
    """Create, start, patch and back up a cluster, change its nodes, or adopt one.

    \b
    On one machine:       ha cluster init mycluster --all --node alpha=192.0.2.11 --node beta=192.0.2.12
    Or, without ssh:
      on the first node:  the same without --all, then: ha cluster invite --output invitation
      on the others:      ha cluster join invitation              (shows a fingerprint to compare)
      on every node:      systemctl enable --now heartbeat

    For a cluster on corosync, add --layer corosync to init. Without --force, init and join replace no file but
    Debian's example corosync.conf, and those of a node whose own cluster moves from corosync to the built-in layer.
    """


cluster.add_command(serve)
add_verbs_of_0_3_0(cluster)
