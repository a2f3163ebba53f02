# SPDX-License-Identifier: GPL-2.0-or-later
"""`ha cluster adopt` and `ha cluster hand-back`."""

from __future__ import annotations

from collections.abc import Collection

import click

from ha.admin.adoption import dlm, node
from ha.admin.adoption.model import COMMAND, OTHER, Concern, Manager
from ha.admin.adoption.move import END_MAINTENANCE, UNFINISHED, Move, way_out
from ha.admin.adoption.survey import Survey, survey
from ha.admin.adoption.tools import Tools
from ha.admin.kit.lock import cluster_lock
from ha.admin.kit.peers import Peers
from ha.admin.kit.progress import unfinished
from ha.admin.kit.shell import own_name
from ha.cli.ha.conventions import DEFAULT_TIMEOUT, Command, Duration, examples, root_option
from ha.cli.ha.node_shell import open_shell
from ha.cli.render import json_answer, terminal
from ha.cli.render.terminal import Styled
from ha.client.errors import ClientError
from ha.client.exit_codes import Exit
from ha.client.source.workers import require_running_cluster
from ha.root import Root


def _move_options(command: Command) -> Command:
    for option in (
        root_option,
        click.option("--timeout", type=Duration(), default=DEFAULT_TIMEOUT, show_default=True,
                     help="How long to wait for each step."),
        click.option("--dry-run", is_flag=True, help="The same as --check."),
        click.option("--check", is_flag=True, help="Change nothing, and exit with 1 if something blocks the move."),
    ):  # fmt: skip
        command = option(command)
    return command


@click.command(epilog=examples("ha cluster adopt --check", "ha cluster adopt"))
@_move_options
def adopt(check: bool, dry_run: bool, timeout: float, root: Root) -> None:
    """Take over a running Pacemaker cluster, without stopping its services.

    The command first lists what would behave differently. Then it sets maintenance mode, and replaces Pacemaker on all
    nodes, the others by ssh (or HA_SSH). It ends maintenance only if that disturbs no service. If it is interrupted,
    run it again, or return with `ha cluster hand-back`.
    """
    _move(root, "Heartbeat", timeout, only_check=check or dry_run)


@click.command("hand-back", epilog=examples("ha cluster hand-back --check", "ha cluster hand-back"))
@_move_options
def hand_back(check: bool, dry_run: bool, timeout: float, root: Root) -> None:
    """Give a cluster on corosync to Pacemaker, without stopping its services.

    The steps are those of `ha cluster adopt`, in the other direction.
    """
    _move(root, "Pacemaker", timeout, only_check=check or dry_run)


def _move(root: Root, target: Manager, timeout_s: float, *, only_check: bool) -> None:
    require_running_cluster("changing the cluster manager")
    node.require_own_machine(root)
    shell = open_shell(root, own_name(root))
    peers, tools = Peers(shell, "adoption", timeout_s), {each: Tools(root, each) for each in OTHER}
    with cluster_lock(shell, COMMAND[target], dry_run=only_check) as lock:
        with terminal.progress("checking all nodes"):
            found = survey(peers, lock, target)
        _show_survey(found)
        if found.is_blocked:
            with unfinished(lambda: UNFINISHED if found.record else "", way_out(target)):
                raise ClientError(Exit.ERROR, f"the move to {target} is blocked, and nothing was changed")
        if only_check:
            return
        move = Move(found, peers, tools, report=terminal.line, timeout_s=timeout_s)
        with unfinished(lambda: UNFINISHED if move.is_unfinished else "", way_out(target)):
            stays_in_maintenance = move.run()
    if not found.is_done:
        _show_outcome(found, stays_in_maintenance)


def _show_survey(found: Survey) -> None:
    json_answer.add_fields(
        blocked=found.is_blocked, findings=found.concerns,
        managers={name: state.manager for name, state in found.states.items()},
    )  # fmt: skip
    for each in found.concerns:
        _show_concern(each, found.states)
    nodes = ", ".join(found.states)
    if found.is_done:
        terminal.line(f"{found.target} already manages {nodes}.")
    elif not found.is_blocked:
        earlier = " An earlier move is unfinished, and this one takes over from it." if found.record else ""
        terminal.line(f"Nothing blocks the move of {nodes} to {found.target}.{earlier}")


def _show_concern(concern: Concern, all_nodes: Collection[str]) -> None:
    label = Styled("blocker: ", "bad") if concern.blocks else Styled("warning: ", "warning")
    where = f"on {', '.join(concern.nodes)}: " if 0 < len(concern.nodes) < len(all_nodes) else ""
    terminal.line(label, where, concern.text)
    if concern.remedy:
        terminal.line(concern.remedy, indent=4)
    for number, (place, command) in enumerate(concern.steps, 1):
        terminal.line(f"{number}. {place}:", indent=4)
        print(f"       {command}", flush=True)  # not wrapped, so that it can be copied


def _show_outcome(found: Survey, stays_in_maintenance: bool) -> None:
    json_answer.add_fields(managers=dict.fromkeys(found.states, found.target), maintenance=stays_in_maintenance)
    terminal.line(f"{found.target} now manages {', '.join(found.states)}.")
    if stays_in_maintenance:
        terminal.line(f"The cluster stays in maintenance mode, as before the move. To end it, run: {END_MAINTENANCE}")
    for each in found.concerns:
        if each.code == dlm.CODE:
            _show_concern(each, found.states)
