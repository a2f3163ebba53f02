# SPDX-License-Identifier: GPL-2.0-or-later
"""`ha fencing`: configure and test fence devices, fence a node manually, and suspend fencing."""

from __future__ import annotations

import sys
import time
from collections.abc import Callable, Sequence
from typing import Literal

import click

from ha import __version__
from ha.cli.ha.changing import WAITING, carry_out, deleted, show_result, waiting, warn_of_idle_timeout
from ha.cli.ha.conventions import (
    Mode,
    Verbs,
    changing_verb,
    examples,
    key_values,
    output_option,
    reading_verb,
    root_option,
    warn_of_change_options,
)
from ha.cli.render import fencing as report
from ha.cli.render import json_answer, terminal
from ha.cli.render.terminal import Style, Styled
from ha.client.errors import ClientError
from ha.client.exit_codes import Exit
from ha.client.fence_state import arming
from ha.client.fencing import by_hand, devices, requests
from ha.client.proposals import Proposer, commit, enumerate_names
from ha.client.rehearsal.model import Survival
from ha.client.source.cib import connect
from ha.client.source.durations import DurationError, parse_duration
from ha.root import Root
from ha.stonith.msg import FenceEvent, FencingStatus

PROGRAM = "ha fencing"
MAX_DISARM_S = 86_400
MAX_LEVEL = 9
_STATE_STYLES: dict[str, Style] = {"success": "good", "pending": "warning", "failed": "bad"}

_form = click.option("--output-as", "form", type=click.Choice(["text", "xml", "json"]), default="text",
                     help="Print text for people, or XML or JSON for programs.")  # fmt: skip


@click.group(cls=Verbs, epilog=examples("ha fencing status", "ha fencing fence n2"))
@click.version_option(__version__, prog_name=PROGRAM)
def fencing() -> None:
    """Configure and test fence devices, and fence nodes by hand.

    Exit status: 0 all is well, 1 something would hinder fencing (status, drill), 64 usage, 102 the cluster does not
    run here, 105 no such device or node, 124 no answer in time. A refused change has the code of the refusal.
    """


@fencing.command(epilog=examples("ha fencing status"))
@_form
@root_option
def status(form: str, root: Root) -> None:
    """Show the devices that would fence each node, and their last tests.

    Of two nodes, it also shows what each does until it has fenced the other. Problems that would hinder fencing follow,
    each with its remedy. The exit status is 1 if there are any.
    """
    answer = requests.status(root)
    _finish(answer, form, survivals=_survivals(root) if answer.enabled else ())


def _survivals(root: Root) -> Sequence[Survival]:
    from ha.client.rehearsal.pair import read_survivals  # the other verbs need no rehearsal

    try:
        return read_survivals(root)
    except ClientError as error:
        terminal.warn(f"cannot tell what one of two nodes does without the other: {error}")
        return ()


@fencing.command(epilog=examples(
    "ha fencing add ipmi-n1 fence_ipmilan pcmk_host_list=n1 ip=192.0.2.111"
))  # fmt: skip
@click.argument("name")
@click.argument("agent")
@click.argument("parameters", metavar="[KEY=VALUE]...", nargs=-1)
@click.option("--monitor", metavar="TIME", help="The monitor's interval.")
@click.option("--meta", metavar="KEY=VALUE", multiple=True, help="Set a meta attribute. May be repeated.")
@changing_verb
def add(
    name: str, agent: str, parameters: tuple[str, ...], monitor: str | None, meta: tuple[str, ...], mode: Mode,
    root: Root,
) -> None:  # fmt: skip
    """Add a fence device.

    pcmk_host_list names the nodes that it can fence, and `ha agent describe AGENT` shows the other parameters. A device
    is a resource: `ha resource set` changes it.
    """
    proposal = devices.add(root, name, agent, key_values(parameters), monitor=monitor, meta=key_values(meta))
    carry_out(root, proposal, mode, f"added fence device {name}; to test it, run: ha fencing drill {name}")


@fencing.command(epilog=examples("ha fencing delete ipmi-n1"))
@click.argument("names", metavar="NAME...", nargs=-1, required=True)
@changing_verb
def delete(names: tuple[str, ...], mode: Mode, root: Root) -> None:
    """Delete fence devices, with the levels that use them."""
    proposal = devices.delete(root, names)
    carry_out(root, proposal, mode, deleted(proposal))


@fencing.command(epilog=examples(
    "ha fencing level n1 1 ipmi-n1", "ha fencing level n1 2 pdu-a pdu-b", "ha fencing level n1 2 --delete",
    "ha fencing level",
))  # fmt: skip
@click.argument("node", required=False)
@click.argument("index", metavar="[LEVEL]", type=click.IntRange(1, MAX_LEVEL), required=False)
@click.argument("names", metavar="[DEVICE]...", nargs=-1)
@click.option("--delete", "is_deletion", is_flag=True, help="Delete this level of NODE, or all its levels.")
@output_option
@changing_verb
def level(
    node: str | None, index: int | None, names: tuple[str, ...], is_deletion: bool, as_json: bool, mode: Mode,
    root: Root,
) -> None:  # fmt: skip
    """Set, delete or list fencing levels.

    A node's levels are tried from 1 to 9 until one works. All devices of a level must succeed. Without DEVICE, the
    levels are listed.
    """
    if is_deletion:
        if node is None or names:
            raise click.UsageError("--delete takes NODE and optionally LEVEL")
        proposal = devices.delete_levels(root, node, index)
        carry_out(root, proposal, mode, deleted(proposal))
    elif node is not None and index is not None and names:
        used = [name for each in names for name in each.split(",")]
        done = f"level {index} of {node} is {' + '.join(used)}"
        carry_out(root, devices.set_level(root, node, index, used), mode, done)
    else:
        warn_of_change_options("without DEVICE or --delete")
        found = devices.levels(root, node, index)
        rows = ((each.target, str(each.index), " + ".join(each.devices)) for each in found)
        if_empty = "no such levels are configured; without levels, any device that can fence a node is used"
        terminal.listing(as_json, "levels", found, ("NODE", "LEVEL", "DEVICES"), rows, if_empty)


@fencing.command(epilog=examples("ha fencing drill", "ha fencing drill ipmi-n1"))
@click.argument("device", default="")
@click.option("--timeout", default="2min", show_default=True, metavar="TIME", help="How long to wait for the results.")
@_form
@root_option
def drill(device: str, timeout: str, form: str, root: Root) -> None:
    """Test DEVICE, or all devices, without switching anything.

    Every node that may use a device runs its monitor, list and status actions. The result is shown as by `status`.
    """
    timeout_s = _seconds(timeout, "--timeout")
    with terminal.progress(f"testing {device or 'all fence devices'}"):
        answer = requests.drill(root, device, timeout_s=timeout_s)
    _finish(answer, form, device)


@fencing.command(epilog=examples("ha fencing fence n2", "ha fencing fence n2 --action off"))
@click.argument("node")
@click.option("--action", type=click.Choice(["reboot", "off"]),
              help="What the device does (default: the option stonith-action).")  # fmt: skip
@changing_verb
def fence(node: str, action: Literal["reboot", "off"] | None, mode: Mode, root: Root) -> None:
    """Fence NODE now: it loses its power without a shutdown.

    The command waits until the node's resources are recovered. --no-wait still waits for the device's confirmation.
    """
    target = by_hand.target(root, node)
    action = action or target.action
    if mode.dry_run:
        if not target.levels:
            raise ClientError(Exit.NO_SUCH_OBJECT, f"no device can fence {target.node}", "see ha fencing add --help")
        used = ", else ".join(" + ".join(each) for each in target.levels)
        terminal.line(f"{target.node} would be fenced ({action}) by {used}.")
        _show_recovery(target)
        return

    def act() -> None:
        done = requests.fence(root, target.node, action, timeout_s=mode.timeout_s)
        terminal.line(f"{target.node} is fenced ({action}) by {done.device}")
        if mode.wait:
            by_hand.await_notice(root, target.node)

    _act_and_wait(root, act, mode, f"fencing {target.node}")


@fencing.command(epilog=examples("ha fencing confirm n2"))
@click.argument("node")
@changing_verb
def confirm(node: str, mode: Mode, root: Root) -> None:
    """Tell the cluster that NODE is powered off.

    The cluster then recovers its resources without fencing it. Check the machine first: if it still runs, its
    resources run twice, which can destroy shared data. A node that is still a member is refused.
    """
    target = by_hand.target(root, node, must_be_lost=True)
    if mode.dry_run:
        terminal.line(f"{target.node} would count as powered off.")
        _show_recovery(target)
        return

    warn_of_idle_timeout(mode)

    def act() -> None:
        requests.confirm(root, target.node)
        terminal.line(f"{target.node} is confirmed as powered off")
        if mode.wait:
            by_hand.await_notice(root, target.node)

    _act_and_wait(root, act, mode, WAITING)


def _act_and_wait(root: Root, act: Callable[[], None], mode: Mode, text: str) -> None:
    """Send a request that changes no configuration, and report the recovery that follows."""
    with waiting(text) as on_progress:
        nothing = Proposer(root).propose()
        result = commit(root, nothing, wait=mode.wait, timeout_s=mode.timeout_s, on_progress=on_progress, action=act)
    show_result(result, has_waited=mode.wait)


def _show_recovery(target: by_hand.Target) -> None:
    names = enumerate_names(target.resources)
    terminal.line(f"The cluster would then recover {names}." if names else "No resource is active there.")


@fencing.command(epilog=examples("ha fencing history", "ha fencing history n2 --output-as json"))
@click.argument("node", default="")
@reading_verb
def history(node: str, as_json: bool, root: Root) -> None:
    """Show the fencing of NODE, or of all nodes, oldest first."""
    events = by_hand.history(root, node)
    headers, rows = ("TIME", "NODE", "ACTION", "RESULT", "DETAILS"), map(_history_row, events)
    if_empty = f"{node} has not been fenced" if node else "no node has been fenced"
    terminal.listing(as_json, "events", events, headers, rows, if_empty)


def _history_row(event: FenceEvent) -> tuple[str | Styled, ...]:
    cause = event.cause or f"asked by {event.client} on {event.origin}"
    details = (event.reason, event.device and f"device {event.device}", cause)
    state = Styled(event.state, _STATE_STYLES[event.state])
    return report.moment(event.at_s), event.target, event.action, state, "; ".join(filter(None, details))


@fencing.command(epilog=examples("ha fencing disarm --for 30min"))
@click.option("--for", "duration", required=True, metavar="TIME", help="How long, such as 30min; at most a day.")
@changing_verb
def disarm(duration: str, mode: Mode, root: Root) -> None:
    """Suspend automatic fencing on all nodes for some time.

    The resources of a node that is lost meanwhile are not recovered, so they never run twice, but they are down until
    fencing is armed again. `ha fencing fence` still works.
    """
    seconds = int(_seconds(duration, "--for"))
    if not 1 <= seconds <= MAX_DISARM_S:
        raise ClientError(Exit.USAGE, f"invalid --for {duration}: expected between a second and a day")
    until_s = int(time.time()) + seconds
    verb = "would be" if mode.dry_run else "is"
    _set_arming(root, until_s, mode)
    terminal.line(f"fencing {verb} DISARMED until {report.moment(until_s)}: resources of a lost node are not recovered")
    if not mode.dry_run:
        terminal.line("end it earlier with: ha fencing arm")


@fencing.command(epilog=examples("ha fencing arm"))
@changing_verb
def arm(mode: Mode, root: Root) -> None:
    """Resume automatic fencing.

    Nodes that were lost meanwhile are fenced within a minute.
    """
    _set_arming(root, None, mode)
    terminal.line("fencing would be armed, and lost nodes fenced" if mode.dry_run else "fencing is armed")


def _set_arming(root: Root, until_s: int | None, mode: Mode) -> None:
    if mode.dry_run:
        return
    warn_of_idle_timeout(mode)
    arming.write(connect(root, PROGRAM), until_s)
    if mode.wait:
        requests.await_arming(root, until_s or 0, mode.timeout_s)


def _seconds(text: str, option: str) -> float:
    with ClientError.wrapping(DurationError, Exit.USAGE, f"{option} {text}: "):
        return parse_duration(text)


def _finish(answer: FencingStatus, form: str, device: str = "", survivals: Sequence[Survival] = ()) -> None:
    shown = report.narrowed(answer, device)
    code = Exit.ERROR if shown.findings else Exit.OK
    if form == "json":
        json_answer.set_document(report.as_json(shown, survivals))
    elif form == "xml":
        click.echo(report.result_as_xml(shown, [PROGRAM, *sys.argv[2:]], code), nl=False)
    else:
        report.show(shown, time.time(), survivals)
    raise SystemExit(code)
