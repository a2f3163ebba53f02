# SPDX-License-Identifier: GPL-2.0-or-later
"""`ha cluster self-test`."""

from __future__ import annotations

from collections import Counter
from collections.abc import Sequence
from pathlib import Path

import click

from ha.admin.self_test.pair import Pair, only_self_test
from ha.admin.self_test.requests import System
from ha.admin.self_test.run import Check, SelfTest, Settings
from ha.admin.self_test.verdicts import Result
from ha.admin.setup import plan
from ha.admin.setup.plan import Node, PlanError
from ha.admin.setup.times import choose_times, describe_times
from ha.cli.ha.changing import ask_to_go_ahead
from ha.cli.ha.conventions import Duration, examples, root_option
from ha.cli.ha.node_shell import shell_of, timeout_option
from ha.cli.render import json_answer, terminal
from ha.client import configuration
from ha.client.errors import ClientError
from ha.client.exit_codes import Exit
from ha.config.form.tree import Form
from ha.heartbeat.model.ha_cf import PROFILES, Profile
from ha.rmd.io.mode import ClusterLayer
from ha.root import Root

_STYLES: dict[Result, terminal.Style] = {"passed": "good", "failed": "bad", "not checked": "warning"}
_COLUMN = 14
_SECTIONS = {"fencing", "options"}


@click.command(name="self-test", epilog=examples(
    "ha cluster self-test --node alpha=192.0.2.11 --node beta=192.0.2.12 --fencing fencing.yaml",
))  # fmt: skip
@click.option("--node", "nodes", multiple=True, required=True, metavar="NAME=ADDRESS[,ADDRESS...]",
              help="This machine and the other, each with its address on each network.")  # fmt: skip
@click.option("--fencing", type=click.Path(path_type=Path, exists=True, dir_okay=False),
              help="A YAML file with the fence devices. Without it, no machine is fenced.")  # fmt: skip
@click.option("--layer", type=click.Choice(["heartbeat", "corosync"]), default="heartbeat", show_default=True,
              help="The cluster layer. corosync must be installed on both machines.")  # fmt: skip
@click.option("--profile", type=click.Choice(list(PROFILES)),
              help="How soon a silent node is declared dead (default: as for `ha cluster init`).")  # fmt: skip
@click.option("--yes", "-y", is_flag=True, help="Do not ask.")
@click.option("--dry-run", is_flag=True, help="Check the machines and the file, and change nothing.")
@click.option("--boot-timeout", type=Duration(), default="15min", show_default=True,
              help="How long to wait for the fenced machine.")  # fmt: skip
@timeout_option
@root_option
def self_test(
    nodes: Sequence[str], fencing: Path | None, layer: ClusterLayer, profile: Profile | None, yes: bool,
    dry_run: bool, boot_timeout: float, timeout: float, root: Root,
) -> None:  # fmt: skip
    """Test Heartbeat on two empty machines, with a temporary cluster.

    The checks cover the firewall, the start under systemd, real-time priority, FIPS mode, SELinux, a service that
    moves, and a reload. With --fencing, the other machine loses its power, and must return. It is reached by ssh (or
    HA_SSH). A machine that belongs to a cluster is refused.

    The command prints what has passed, has failed and was not checked, and exits with 1 if a check has failed. If it
    is interrupted, run it again.
    """
    members = [plan.read_node(text) for text in nodes]
    shell = shell_of(root, plan.name_among([each.name for each in members], root.node_name()), "self-test")
    _check_members(members, shell.own)
    if fencing is not None:
        _check_fencing_file(root, fencing, members)
    settings = Settings(layer, profile, fencing, boot_timeout)
    with ClientError.wrapping(OSError, Exit.IO_ERROR), only_self_test(root):
        with terminal.progress("checking the machines"):
            pair = Pair(shell, members, timeout)
        effects = [f"removes an earlier self-test's cluster from {', '.join(pair.with_remains)}"] * bool(
            pair.with_remains
        )
        effects += [f"cuts the power of {pair.other} without a shutdown"] * (fencing is not None)
        if effects and not yes and not dry_run:
            ask_to_go_ahead(", and ".join(effects))
        times = choose_times(pair.kinds, layer, profile)
        json_answer.add_fields(layer=layer, profile=times.profile, machines=pair.systems)
        terminal.heading(f"Self-test with the cluster layer {layer} and the profile {times.profile}")
        if chosen := describe_times(times, layer):
            terminal.line(chosen)
        for node, system in pair.systems.items():
            terminal.line(f"{node}: {_described(system)}")
        if dry_run:
            terminal.line("A temporary cluster would be tested.", *(f" That {each}." for each in effects))
            return
        checks = _run(root, pair, settings)
    counts = Counter(each.result for each in checks)
    terminal.line(", ".join(f"{counts[each]} {each}" for each in _STYLES))
    if failed := ", ".join(each.name for each in checks if each.result == "failed"):
        text = f"the self-test has failed: {failed}. "
        raise ClientError(Exit.ERROR, text, "See docs/howto/self-test.md#when-a-check-fails")


def _check_members(members: Sequence[Node], own: str) -> None:
    if len(members) != 2 or own not in (each.name for each in members):
        raise PlanError(f"the self-test needs two machines, of which this one, {own}, is one: ", "give --node for each")
    plan.check_nodes(members)


def _check_fencing_file(root: Root, path: Path, members: Sequence[Node]) -> None:
    """Raise ClientError unless the file is valid, and has fence devices but no services, which the test would start."""
    form = configuration.read(path)
    if not isinstance(form, Form) or "fencing" not in form.sections or form.sections.keys() - _SECTIONS:
        text = f"invalid file {path} for --fencing: expected YAML with the section fencing, and perhaps options"
        raise ClientError(Exit.DATA_ERROR, text)
    for secret in configuration.read_initial(root, path, [each.name for each in members]).secrets:
        configuration.value_of(secret)


def _described(system: System) -> str:
    return (
        f"{system.distribution}, Linux {system.kernel} on {system.architecture}, Python {system.python}, "
        f"Heartbeat {system.release}"
    )


def _run(root: Root, pair: Pair, settings: Settings) -> list[Check]:
    checks: list[Check] = []

    def show(check: Check) -> None:
        checks.append(check)
        json_answer.add_fields(checks=checks)
        first, *rest = check.detail.split("\n")
        result = terminal.Styled(check.result.ljust(_COLUMN), _STYLES[check.result])
        terminal.line(result, check.name.ljust(_COLUMN), first, hang=2 * _COLUMN)
        for line in rest:
            terminal.line(line, indent=2 * _COLUMN)

    terminal.line()
    with terminal.progress("testing") as update:
        SelfTest(root, pair, settings, lambda name: update(f"checking: {name}"), show).run()
    terminal.line()
    return checks
