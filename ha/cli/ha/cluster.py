# SPDX-License-Identifier: GPL-2.0-or-later
"""The `ha cluster` group."""

from __future__ import annotations

import importlib

import click

from ha.cli.ha.command_line import add_output_option
from ha.cli.ha.conventions import Verbs
from ha.cli.ha.server import add_verbs_of_0_3_0, serve

VERBS = {
    "init": ("ha.cli.ha.cluster_init", "init"),
    "add-node": ("ha.cli.ha.node_changes", "add_node"),
    "replace-node": ("ha.cli.ha.node_changes", "replace_node"),
    "remove-node": ("ha.cli.ha.node_changes", "remove_node"),
    "start": ("ha.cli.ha.lifecycle", "start"),
    "stop": ("ha.cli.ha.lifecycle", "stop"),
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


class _ClusterVerbs(Verbs):
    """Imports a verb when it is called. Together, these verbs load most of the product."""

    def list_commands(self, context: click.Context) -> list[str]:
        return [*VERBS, *(name for name in self.commands if name not in VERBS)]

    def get_command(self, context: click.Context, name: str) -> click.Command | None:
        if name in VERBS:
            self._load(name)
        elif name not in self.commands:
            # For a mistyped verb, click suggests only the names of verbs that are loaded.
            for verb in VERBS:
                self._load(verb)
        return self.commands.get(name)

    def _load(self, name: str) -> None:
        module, function = VERBS[name]
        command = getattr(importlib.import_module(module), function)
        assert command.name == name, command
        add_output_option(command, ("cluster", name))
        self.add_command(command)


@click.group(cls=_ClusterVerbs)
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
