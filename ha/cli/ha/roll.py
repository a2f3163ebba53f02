# SPDX-License-Identifier: GPL-2.0-or-later
"""`ha cluster roll`."""

from __future__ import annotations

from collections.abc import Callable
from functools import partial

import click

from ha.admin.kit.lock import cluster_lock
from ha.admin.kit.progress import unfinished
from ha.admin.roll.cluster import LiveCluster
from ha.admin.roll.handover import COMMAND, Handover
from ha.admin.roll.hosts import Hosts
from ha.admin.roll.job import Job
from ha.admin.roll.run import Roll, RollPlan
from ha.admin.roll.steps import Event, Steps
from ha.cli.ha.command_line import UsageError
from ha.cli.ha.conventions import Duration, examples, root_option
from ha.cli.ha.node_shell import open_shell
from ha.cli.render import json_answer, terminal
from ha.cli.render.terminal import Styled
from ha.client.errors import ClientError
from ha.client.exit_codes import Exit
from ha.client.source.roll_record import ABANDON
from ha.client.source.workers import require_running_cluster
from ha.config.name_lists import listed
from ha.rmd.io.mode import haresources_mode
from ha.root import Root


@click.command(context_settings={"allow_interspersed_args": False}, epilog=examples(
    "ha cluster roll --reboot -- apt-get --yes upgrade",
    "ha cluster roll --reboot --ready /usr/local/sbin/replica-is-current",
    "ha cluster roll --in-place -- apt-get install --yes /root/heartbeat-ha.deb",
))  # fmt: skip
@click.option("--reboot", is_flag=True, help="Reboot each node, instead of reloading Heartbeat.")
@click.option("--in-place", is_flag=True, help="Move no resource: for an upgrade of Heartbeat itself.")
@click.option("--ready", metavar="COMMAND", help="Repeat this shell command on each node until it succeeds.")
@click.option("--accept-problems", is_flag=True, help="Continue a roll that has stopped for a new problem.")
@click.option("--assume-promotion", is_flag=True, help="Go on although no replica has a promotion score yet.")
@click.option("--primary-last", is_flag=True, help="Take promoted instances last, even if this node reboots earlier.")
@click.option("--this-node-last", is_flag=True, help="Take this node last, also without --reboot.")
@click.option("--force", is_flag=True, help="Reboot a node even if another could not be fenced meanwhile.")
@click.option("--abandon", is_flag=True, help="Forget an unfinished roll, and do nothing else.")
@click.option("--dry-run", is_flag=True, help="Check all nodes, print the steps, and change nothing.")
@click.option("--yes", "-y", is_flag=True, expose_value=False, help="Has no effect: a roll asks no question.")
@click.option("--timeout", type=Duration(), default="30min", show_default=True, help="How long to wait for each step.")
@click.argument("command", nargs=-1, metavar="[-- COMMAND...]")
@root_option
def roll(
    reboot: bool,
    in_place: bool,
    ready: str | None,
    accept_problems: bool,
    assume_promotion: bool,
    primary_last: bool,
    this_node_last: bool,
    force: bool,
    abandon: bool,
    dry_run: bool,
    timeout: float,
    command: tuple[str, ...],
    root: Root,
) -> None:
    """Patch, reboot or upgrade one node after another, under running services.

    For each node, the command rehearses its absence, moves its resources away, runs COMMAND there by ssh (or HA_SSH),
    and reboots it or reloads Heartbeat. The next node follows when this one is back, `ha status` shows no new problem,
    replicas have caught up, and the --ready command succeeds. A COMMAND of one argument is a line for the shell.

    When it is this node's turn, another node takes over the roll. With --reboot, the command ends when this machine
    reboots. This node therefore comes last, and exit code 0 means that all others are done. Without --reboot, or with
    --primary-last, the nodes with promoted instances come last.

    After a failure or an interruption, run the same command again: it skips the nodes that are done.
    """
    if reboot and in_place:
        raise click.UsageError("--in-place excludes --reboot, which would stop the resources on the node")
    if primary_last and (this_node_last or in_place):
        raise click.UsageError("--primary-last excludes --this-node-last and --in-place, which take this node last")
    chooses_order, overrides = primary_last or this_node_last, accept_problems or assume_promotion or force
    if abandon and (reboot or in_place or ready or overrides or chooses_order or command):
        raise UsageError("--abandon only forgets an unfinished roll: ", "give it alone")
    if command and not command[0].strip():
        raise click.UsageError("COMMAND is empty, as from an unset shell variable")
    require_running_cluster("ha cluster roll")
    if haresources_mode(root):
        raise ClientError(Exit.UNIMPLEMENTED, "a roll needs the CRM", "with haresources, use hb_standby for each node")
    this_node_last = this_node_last or (reboot and not primary_last)
    job = Job(command, reboot, in_place, ready or "", timeout, assume_promotion, this_node_last, force=force)
    cluster, shell = LiveCluster(root), open_shell(root, root.node_name())
    hosts = Hosts(shell, timeout)
    cluster.online()  # on a machine without a cluster, this fails before the lock is created
    with cluster_lock(shell, COMMAND) as lock:
        whole = Roll(cluster, hosts, Handover(shell), lock)
        if abandon:
            _abandon(whole, dry_run)
            return
        with terminal.progress("checking all nodes"):
            plan = whole.plan(job, accept_problems=accept_problems)
        _show_plan(plan, hosts.own, with_steps=dry_run)
        if not dry_run:
            steps = partial(Steps, plan.job, cluster, hosts, shown=plan.warnings)
            _run(whole, plan, hosts.own, steps, accept_problems)


def _abandon(whole: Roll, dry_run: bool) -> None:
    if dry_run:
        terminal.line("An unfinished roll would be forgotten, and all nodes would stay as they are.")
        return
    for node in whole.abandon():
        terminal.warn(f"{node} stays in standby; when it is fit to run resources, run: ha node online {node}")
    terminal.line("No roll is unfinished now. The next one takes all nodes.")


def _show_plan(plan: RollPlan, own: str, *, with_steps: bool) -> None:
    job = plan.job
    finisher = plan.successor and plan.successor.node
    json_answer.add_fields(order=plan.order, done=plan.record.done, finisher=finisher, finished=False)
    json_answer.add_fields(remaining=plan.order)
    for warning in plan.warnings:
        terminal.warn(warning)
    if plan.record.done:
        terminal.line(f"Already done: {', '.join(plan.record.done)}.")
    if not with_steps:
        return
    steps = {
        "move its resources away": not job.in_place,
        "run the command": job.command,
        "reboot it" if job.reboot else "reload Heartbeat": True,
        "wait until it is back, with no new problem": True,
        "wait until as many replicas can be promoted as before": plan.promoted,
        "wait until the --ready command succeeds": job.ready,
    }
    terminal.line(f"For each of {', '.join(plan.order) or 'no nodes'}, in this order, the roll would:")
    for number, step in enumerate((text for text, is_taken in steps.items() if is_taken), 1):
        terminal.line(f"{number}. {step}", indent=2)
    for node in plan.order:
        if names := [each.resource for each in plan.promoted if each.node == node]:
            terminal.line(f"Promoted on {node}: {listed(names)}.")
    if successor := plan.successor:
        rest = ", and go on with the roll" if successor.later else ""
        terminal.line(f"{successor.node} would take these steps for {own}{rest}.")


def _run(
    whole: Roll, plan: RollPlan, own: str, steps: Callable[[Callable[[Event], None]], Steps], accept_problems: bool
) -> None:
    done = list(plan.record.done)
    successors: list[str] = []
    rebooted: list[str] = []

    def remaining() -> list[str]:
        return [name for name in plan.order if name not in done]

    def report(event: Event) -> None:
        if event.kind == "output":
            terminal.line(event.text.expandtabs(), indent=4)
        else:
            terminal.line(Styled(f"{event.node}: ", "bold"), event.text)
        if event.successor:
            successors.append(event.successor)
            json_answer.add_fields(finisher=successors[0])
        if event.kind == "reboot":
            rebooted.append(event.node)
        if event.kind == "done":
            done.append(event.node)
            json_answer.add_fields(done=done, remaining=remaining())

    way_out = f"To continue, run the same command again. To give up, run: {ABANDON}"
    with unfinished(lambda: f"Not done: {', '.join(remaining())}. ", way_out):
        try:
            is_finished = whole.run(plan, steps(report), report, accept_problems=accept_problems)
        except KeyboardInterrupt as error:
            if not successors:
                raise
            text = f"interrupted, but {successors[-1]} has taken over, and may finish the roll. First see ha status."
            raise ClientError(Exit.ERROR, text) from error
    json_answer.add_fields(finished=is_finished)
    if is_finished:
        terminal.line("All nodes are done.")
        return
    if later := [name for name in remaining() if name != rebooted[-1]]:
        terminal.line(f"Not begun yet: {', '.join(later)}.")
    machine, verb = "This machine" if rebooted[-1] == own else rebooted[-1], "continues" if later else "finishes"
    terminal.line(f"{machine} reboots now, and {successors[-1]} {verb} the roll. For the outcome: ha status")
