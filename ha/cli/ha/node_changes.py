# SPDX-License-Identifier: GPL-2.0-or-later
"""`ha cluster add-node`, `replace-node` and `remove-node`."""

from __future__ import annotations

import contextlib
from collections.abc import Iterator

import click

from ha.admin import lifecycle
from ha.admin.backup import destroying
from ha.admin.kit.lock import ClusterLock, cluster_lock
from ha.admin.kit.progress import unfinished
from ha.admin.kit.shell import Shell
from ha.admin.nodes.adding import Addition
from ha.admin.nodes.admission import WAIVER
from ha.admin.nodes.cluster import LiveCluster
from ha.admin.nodes.lockout import repair_keys
from ha.admin.nodes.port_test import PortTest
from ha.admin.nodes.removing import Removal
from ha.admin.nodes.replacing import Replacement
from ha.admin.nodes.unfinished import Unfinished
from ha.admin.setup import plan
from ha.cib.language.node_names import node_key
from ha.cli.ha.changing import ask_to_go_ahead, show_result
from ha.cli.ha.conventions import examples, root_option
from ha.cli.ha.node_shell import announce, shell_of, timeout_option, warn_of_names
from ha.cli.render import json_answer, terminal
from ha.cli.render.problems import problem_lines
from ha.cli.render.screen import standard_output
from ha.client.errors import ClientError
from ha.client.exit_codes import Exit
from ha.client.process.clock import wait_while
from ha.client.proposals import Result
from ha.client.status.model import Readiness, Status
from ha.client.status.reading import read_status
from ha.rmd.io.mode import haresources_mode
from ha.root import Root

READINESS_WAIT_S = 20
"""How long a node that has just joined may take to answer, to get the quorum device's vote, and to be checked."""
_READINESS: dict[Readiness, terminal.Styled] = {
    "ready": terminal.Styled("The cluster is ready: every service would survive the loss of any one node.", "good"),
    "not-ready": terminal.Styled("The cluster is not ready for the loss of a node.", "warning"),
    "unknown": terminal.Styled("The cluster's readiness could not be checked yet; see: ha status", "warning"),
}

_yes = click.option("--yes", "-y", is_flag=True, help="Do not ask.")
_dry_run = click.option("--dry-run", is_flag=True, help="Check the cluster and the machine, and change nothing.")
_waiver = click.option(WAIVER, "is_waived", is_flag=True, help="End the standby without fencing the new machine.")
_force = click.option("--force", is_flag=True, help="Go on even if a service can run only on this node.")


@click.command(name="add-node", epilog=examples("ha cluster add-node n4=192.0.2.4"))
@click.argument("node", metavar="NAME=ADDRESS[,ADDRESS...]")
@_yes
@_waiver
@_dry_run
@timeout_option
@root_option
def add_node(node: str, yes: bool, is_waived: bool, dry_run: bool, timeout: float, root: Root) -> None:
    """Make a machine that has the package a node of the running cluster.

    The machine is reached by ssh (or HA_SSH), and gets the cluster's settings, keys and secrets. It joins in standby.
    The standby ends when it has passed the drill, and a real fencing has rebooted it. If the command is interrupted, or
    the node is not ready, run the same command again.
    """
    new = plan.read_node(node)
    with _working(root, "ha cluster add-node NODE", dry_run=dry_run) as (shell, lock):
        announce(f"checking the cluster and {new.name}")
        with terminal.progress(f"checking {new.name}"):
            cluster = LiveCluster(root, timeout)
            work = Addition(shell, cluster, new, timeout, tests_fencing=not is_waived, announce=announce)
            lock.require_free([new.name])
            ports = PortTest(shell, work.links, announce, only=new.name)
            terminal.warn(*ports.warnings())
        json_answer.add_fields(node=new.name, fence_test=work.fences)
        terminal.warn(*work.risks())
        if work.is_done:
            terminal.line(f"{new.name} is a node of the cluster already: nothing was changed")
        elif dry_run:
            terminal.line(f"{new.name} would join in standby, {_tests(work.fences)}, and then run resources.")
            return
        else:
            if work.fences and not yes:
                ask_to_go_ahead(_fencing_of(new.name), f"To leave that test out, add {WAIVER}")
            with (
                unfinished(lambda: f"{new.name} is not in service yet. "),
                unfinished(work.risk_of_unused_vote, f"To take its vote back, run: ha cluster remove-node {new.name}"),
                terminal.progress(f"adding {new.name}"),
                ports.explaining(),
            ):
                result = work.run(terminal.line)
            _conclude(f"{new.name} is a node of the cluster, and may run resources", result)
    _show_readiness(root, shell)


@click.command(
    name="replace-node", epilog=examples("ha cluster replace-node n3", "ha cluster replace-node n3=192.0.2.33")
)
@click.argument("node", metavar="NAME[=ADDRESS[,ADDRESS...]]")
@_yes
@_waiver
@_force
@_dry_run
@timeout_option
@root_option
def replace_node(node: str, yes: bool, is_waived: bool, force: bool, dry_run: bool, timeout: float, root: Root) -> None:
    """Put an empty machine in the place of a lost node, or give a node new addresses.

    A lost node must be fenced, or confirmed as off. The other nodes get new keys, so that its former machine cannot
    join again. The new one is then installed and tested as by add-node.

    A node that gets new addresses must have them already. Its resources move away while it restarts. If the command is
    interrupted, run it again.
    """
    wanted = plan.read_node(node) if "=" in node else plan.Node(node_key(node), ())
    name, given, cluster = wanted.name, wanted.addresses, LiveCluster(root, timeout)
    with _working(root, "ha cluster replace-node NODE", dry_run=dry_run) as (shell, lock):
        announce(f"checking the cluster and {name}")
        with terminal.progress(f"checking {name}"):
            if not dry_run and Unfinished(root, "replace-node", name).load():
                repair_keys(shell, cluster, name, terminal.line)
            work = Replacement(
                shell, cluster, name, given, timeout, tests_fencing=not is_waived, force=force, announce=announce
            )
            lock.require_free([name])
            ports = PortTest(shell, work.links, announce, only=name)
            terminal.warn(*ports.warnings())
        addresses = ", ".join(map(str, work.addresses))
        json_answer.add_fields(node=name, fence_test=work.fences)
        terminal.warn(*work.risks())
        if dry_run:
            as_new = f"A new machine would join as {name} in standby, {_tests(work.fences)}, and then run resources."
            terminal.line(as_new if work.is_new else f"{name} would restart with the address {addresses}.")
            return
        effects = [f"replaces the machine of {name}"] * work.locks_out + [_fencing_of(name)] * work.fences
        effects += [f"moves the resources off {name}, and restarts it"] * (work.restarts and not work.is_new)
        if effects and not yes:
            ask_to_go_ahead(", and ".join(effects), f"To leave that test out, add {WAIVER}" * work.fences)
        with (
            unfinished(lambda: f"{name} is not in service yet. "),
            terminal.progress(f"replacing {name}"),
            ports.explaining(),
        ):
            result = work.run(terminal.line)
        _conclude(f"{name} runs on its new machine" if work.is_new else f"{name} has the address {addresses}", result)
    _show_readiness(root, shell)


@click.command(name="remove-node", epilog=examples("ha cluster remove-node n4"))
@click.argument("node", metavar="NAME")
@_yes
@_force
@_dry_run
@timeout_option
@root_option
def remove_node(node: str, yes: bool, force: bool, dry_run: bool, timeout: float, root: Root) -> None:
    """Remove a node from the cluster, and the cluster from that node.

    Its resources move away first. Its machine is emptied as by `ha cluster destroy`, with the backup on this node, and
    the other nodes get new keys. A lost node must be fenced, or confirmed as off. If the command is interrupted, run it
    again.
    """
    name, folder, cluster = node_key(node), root.path(destroying.FOLDER), LiveCluster(root, timeout)
    with _working(root, "ha cluster remove-node NODE", dry_run=dry_run) as (shell, lock):
        with terminal.progress(f"checking {name}"):
            if not dry_run and Unfinished(root, "remove-node", name).load():
                repair_keys(shell, cluster, name, terminal.line)
            work = Removal(shell, cluster, name, folder, timeout, force=force)
            lock.require_free([name] * work.empties)
        json_answer.add_fields(node=name, emptied=work.empties)
        terminal.warn(*work.risks())
        if dry_run:
            terminal.line(f"{name} would be removed from the cluster{', and its machine emptied' * work.empties}.")
            return
        if not yes:
            emptying = ", and the cluster's configuration, keys and state from its machine" * work.empties
            ask_to_go_ahead(f"removes {name} from the cluster{emptying}")
        with unfinished(lambda: f"{name} is not removed yet. "), terminal.progress(f"removing {name}"):
            work.run(terminal.line)
        terminal.line(f"{name} is removed. If fence devices or constraints name it, change them with: ha config edit")
    _show_readiness(root, shell)


@contextlib.contextmanager
def _working(root: Root, command: str, *, dry_run: bool) -> Iterator[tuple[Shell, ClusterLock]]:
    shell = shell_of(root, root.node_name(), command)
    if haresources_mode(root):
        raise ClientError(Exit.UNIMPLEMENTED, "this command needs the CRM, and the cluster runs in haresources mode")
    active = lifecycle.active_nodes(root)
    with (
        cluster_lock(shell, command, dry_run=dry_run) as lock,
        ClientError.wrapping(OSError, Exit.IO_ERROR),
    ):
        lock.check(active)  # first, because a roll may be why a node is away
        yield shell, lock


def _tests(fences: bool) -> str:
    return "be drilled and fenced once" if fences else "be drilled"


def _fencing_of(node: str) -> str:
    return f"fences {node} once, which reboots whatever machine its fence device points at"


def _conclude(text: str, result: Result) -> None:
    terminal.line(text)
    show_result(result)


def _show_readiness(root: Root, shell: Shell) -> None:
    warn_of_names(shell)
    status: Status | None = None

    def is_pending() -> bool:
        nonlocal status
        status = read_status(root)
        return status.readiness != "ready" and not _is_single(status)

    with terminal.progress("checking the cluster's readiness"):
        wait_while(is_pending, READINESS_WAIT_S, poll_s=1)
    assert status is not None
    json_answer.add_fields(readiness=status.readiness, problems=status.problems)
    for line in problem_lines(status, standard_output(), full=False) if status.problems else ():
        click.echo(line)
    terminal.line(
        "The cluster has one node, so nothing fails over." if _is_single(status) else _READINESS[status.readiness]
    )


def _is_single(status: Status) -> bool:
    return sum(each.kind == "cluster" for each in status.nodes) == 1
