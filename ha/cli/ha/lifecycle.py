# SPDX-License-Identifier: GPL-2.0-or-later
"""`ha cluster start` and `ha cluster stop`."""

from __future__ import annotations

from pathlib import Path

import click

from ha.admin import lifecycle, stopping_all
from ha.admin.kit.shell import playground_folder
from ha.cli.ha.changing import show_actions, show_result, waiting
from ha.cli.ha.conventions import Mode, change_options, examples, root_option
from ha.cli.render import terminal
from ha.cli.render.change_fields import record_plan
from ha.client.errors import ClientError, caused_by
from ha.client.exit_codes import Exit
from ha.client.source.workers import require_running_cluster
from ha.client.status.reading import disk_warnings
from ha.playground import control, layout
from ha.playground.layout import PlaygroundError
from ha.rmd.io.mode import haresources_mode
from ha.rmd.io.stopping import reset_warning
from ha.root import Root


class Playground:
    """Starts and stops the nodes of a playground. A node is started by powering it on."""

    def __init__(self, folder: Path) -> None:
        self._folder = folder

    def start(self, node: str) -> None:
        with ClientError.wrapping(PlaygroundError, Exit.UNAVAILABLE):
            control.order(layout.load(self._folder), f"on {node}")

    def stop(self, node: str) -> None:
        lifecycle.stop_local(Root.choose(self._folder / node))


def _machines(root: Root) -> lifecycle.Machines:
    folder = playground_folder(root)
    return lifecycle.Hosts(root) if folder is None else Playground(folder)


@click.command(epilog=examples("ha cluster start", "ha cluster start --all"))
@click.option("--all", "everywhere", is_flag=True, help="Start every node, the others by ssh (or HA_SSH).")
@change_options
@root_option
def start(everywhere: bool, mode: Mode, root: Root) -> None:
    """Start the cluster on this node, or on all.

    The command waits until the nodes have joined and the resources run. To start at boot, run `systemctl enable
    heartbeat` on each node.
    """
    require_running_cluster("ha cluster start")
    names = lifecycle.configured_nodes(root) if everywhere else [root.node_name()]
    if mode.dry_run:
        terminal.line(f"The cluster would be started on {', '.join(names)}, where it does not run yet.")
        return
    with terminal.progress(f"starting {', '.join(names)}"):
        started, has_quorum = lifecycle.start(
            root, _machines(root), everywhere=everywhere, wait=mode.wait, timeout_s=mode.timeout_s
        )
    terminal.line(f"the cluster {'runs' if mode.wait else 'is starting'} on {', '.join(started)}")
    if mode.wait and not has_quorum:
        terminal.warn("there is no quorum yet; start the other nodes, for example with: ha cluster start --all")


@click.command(epilog=examples("ha cluster stop", "ha cluster stop --all"))
@click.option("--all", "everywhere", is_flag=True, help="Stop every node.")
@change_options
@root_option
def stop(everywhere: bool, mode: Mode, root: Root) -> None:
    """Stop the cluster on this node, or on all.

    This node's resources move to the other nodes first. With --all, every resource stops where it is, and then the
    nodes stop; --no-wait still waits for all but this node. Unmanaged resources keep running.
    """
    require_running_cluster("ha cluster stop")
    own = root.node_name()
    if not lifecycle.is_running(root):
        if everywhere:
            remedy = "run this on a node where it does"
            raise ClientError(Exit.NOT_CONNECTED, f"the cluster does not run on {own}", remedy)
        terminal.line(f"the cluster does not run on {own}")
        return
    if warning := reset_warning(root):
        terminal.warn(warning)
    has_crm = not haresources_mode(root)
    for warning in disk_warnings(root, [own]) if has_crm and not everywhere else ():
        terminal.warn(warning)
    if mode.dry_run:
        terminal.line(f"The cluster would be stopped on {'all nodes' if everywhere else own}.")
        if has_crm:
            plan = stopping_all.propose_emptying(root, everywhere=everywhere).plan
            record_plan(plan)
            show_actions(plan)
        return
    if everywhere:
        _stop_others(root, mode, has_crm)
    with terminal.progress(f"stopping {own}"):
        if warnings := lifecycle.stop_local(root, wait=mode.wait, timeout_s=mode.timeout_s):
            terminal.warn(warnings)
    terminal.line(f"the cluster is {'stopped' if mode.wait else 'stopping'} on {own}")


def _stop_others(root: Root, mode: Mode, has_crm: bool) -> None:
    listed = lifecycle.configured_nodes(root)
    if has_crm:
        try:
            with waiting("stopping all resources") as on_progress:
                result = stopping_all.stop_all_resources(root, timeout_s=mode.timeout_s, on_progress=on_progress)
            show_result(result)
        except ClientError as error:
            remedy = f"To end their standby, run: ha node online {' '.join(listed)}"
            raise caused_by([error], f"{error}\nno node was stopped. ", remedy) from error
    with terminal.progress("stopping the other nodes"):
        stopped = stopping_all.stop_others(root, _machines(root), timeout_s=mode.timeout_s)
    if stopped:
        terminal.line(f"the cluster is stopped on {', '.join(stopped)}")
    if absent := [name for name in listed if name not in (*stopped, root.node_name())]:
        terminal.warn(f"not reached: {', '.join(absent)}; if the cluster runs there, stop it there")
