# SPDX-License-Identifier: GPL-2.0-or-later
"""`ha resource drill`: ask every node that may run a resource whether it could."""

from __future__ import annotations

import click

from ha.cli.ha.conventions import Duration, examples, reading_verb
from ha.cli.render import terminal
from ha.cli.render.terminal import Style, Styled
from ha.client.drill import running
from ha.client.drill.model import Drill, Result
from ha.client.exit_codes import Exit
from ha.root import Root

_OUTCOMES: dict[str, tuple[str, Style]] = {
    "ok": ("ok", "good"), "failed": ("failed", "bad"), "unchecked": ("not checked", "warning"),
}  # fmt: skip


@click.command(epilog=examples("ha resource drill", "ha resource drill web"))
@click.argument("name", required=False)
@click.option("--timeout", type=Duration(), default=f"{running.DEFAULT_TIMEOUT_S // 60}min", show_default=True,
              help="How long to wait for the nodes.")  # fmt: skip
@reading_verb
def drill(name: str | None, timeout: float, as_json: bool, root: Root) -> None:
    """Check that the other nodes could run the resources, and start nothing.

    Each node looks for the agent or unit, and for the programs, files and devices that it needs. It also runs the
    agent's validation and the resource's preflight. A standby is compared with the node where the service runs, in
    the accounts, packages, configuration files, ports and memory that the service uses.

    The findings are warnings of `ha status` until they are repaired.

    Exits with 1 if there is a finding, and otherwise with 69 if a node that is online has not answered.
    """
    with terminal.progress("asking the nodes"):
        done = running.drill(root, name, timeout_s=timeout)
    if as_json:
        terminal.print_json(done)
    else:
        for each in (*done.results, *done.nodes):
            _show(each)
        terminal.line(_summary(done))
    raise SystemExit(Exit.ERROR if done.problems else Exit.UNAVAILABLE if done.failed_nodes else Exit.OK)


def _show(result: Result) -> None:
    place = f" on {result.node}" if result.node else ""
    name = f"{result.resource}{place}" if result.resource else f"node {result.node}" if result.node else "clocks"
    subject = f"{name}{' (runs there)' if result.is_running else ''}: "
    remarks = list(dict.fromkeys((*result.unchecked, *result.notes)))
    if result.outcome == "unchecked":
        terminal.line(subject, Styled(*_OUTCOMES[result.outcome]), f": {'; '.join(remarks)}")
        return
    terminal.line(subject, Styled(*_OUTCOMES[result.outcome]))
    for problem in result.problems:
        terminal.line(problem.text, indent=4)
        terminal.line(problem.remedy, indent=8)
    for note in remarks:
        terminal.line(Styled(note, "dim"), indent=4)


def _summary(done: Drill) -> str:
    if count := len(done.problems):
        return f"The drill has found {count} problem{'' if count == 1 else 's'}."
    if done.failed_nodes:
        return f"The drill is incomplete: no answer from {', '.join(done.failed_nodes)}."
    if not any(each.outcome == "ok" for each in (*done.results, *done.nodes)):
        return "Nothing was drilled."
    is_partial = any(each.node and each.outcome == "unchecked" for each in (*done.results, *done.nodes))
    return f"The drill has found no problem{', but could not check everything' if is_partial else ''}."
