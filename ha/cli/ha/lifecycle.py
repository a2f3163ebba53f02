# SPDX-License-Identifier: GPL-2.0-or-later
"""`ha cluster start`, and the machines that it shares with `ha cluster stop`."""

from __future__ import annotations

from pathlib import Path

import click

from ha.admin import lifecycle, starting
from ha.admin.kit.shell import playground_folder
from ha.cli.ha.conventions import Mode, change_options, examples, root_option
from ha.cli.render import terminal
from ha.client.errors import ClientError
from ha.client.exit_codes import Exit
from ha.client.source.workers import require_running_cluster
from ha.playground import control, layout
from ha.playground.layout import PlaygroundError
from ha.root import Root


class Playground:
    """Starts and stops the nodes of a playground. A node is started by powering it on."""

    def __init__(self, folder: Path) -> None:
        self._folder = folder

    def start(self, node: str) -> None:
        lifecycle.await_end_of_stop(Root.choose(self._folder / node), lifecycle.STOP_TIMEOUT_S)
        with ClientError.wrapping(PlaygroundError, Exit.UNAVAILABLE):
            control.order(layout.load(self._folder), f"on {node}")

    def stop(self, node: str) -> None:
        lifecycle.stop_local(Root.choose(self._folder / node))


def machines_of(root: Root) -> lifecycle.Machines:
    folder = playground_folder(root)
    return lifecycle.Hosts(root) if folder is None else Playground(folder)


@click.command(epilog=examples("ha cluster start", "ha cluster start --all"))
@click.option("--all", "everywhere", is_flag=True, help="Start every node, the others by ssh (or HA_SSH).")
@change_options
@root_option
def start(everywhere: bool, mode: Mode, root: Root) -> None:
    """Start the cluster on this node, or on all.

    The command waits until the nodes have joined and the resources run. With --all, it fails if a resource that should
    run does not. It undoes an interrupted `ha cluster stop --all`. To start at boot, run `systemctl enable heartbeat`
    on each node.
    """
    require_running_cluster("ha cluster start")
    names = lifecycle.configured_nodes(root) if everywhere else [root.node_name()]
    if mode.dry_run:
        terminal.line(f"The cluster would be started on {', '.join(names)}, where it does not run yet.")
        return
    with terminal.progress(f"starting {', '.join(names)}"):
        started, has_quorum = starting.start(
            root, machines_of(root), everywhere=everywhere, wait=mode.wait, timeout_s=mode.timeout_s
        )
    terminal.line(f"the cluster {'runs' if mode.wait else 'is starting'} on {', '.join(started)}")
    if mode.wait and not has_quorum:
        terminal.warn("there is no quorum yet; start the other nodes, for example with: ha cluster start --all")
