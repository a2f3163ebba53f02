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
    agent's validation and the resource's preflight. The findings are warnings of `ha status` until they are repaired.

    Exits with 1 if there is a finding, and otherwise with 69 if a node that is online has not answered.
    """
    with terminal.progress("asking the nodes"):
        done = running.drill(root, name, timeout_s=timeout)
    if as_json:
        terminal.print_json(done)
    else:
        for each in done.results:
            _show(each)
        terminal.line(_summary(done))
    raise SystemExit(Exit.ERROR if done.problems else Exit.UNAVAILABLE if done.failed_nodes else Exit.OK)


def _show(result: Result) -> None:
    place = f" on {result.node}" if result.node else ""
    subject = f"{result.resource}{place}{' (runs there)' if result.is_running else ''}: "
    if result.outcome == "unchecked":
        terminal.line(subject, Styled(*_OUTCOMES[result.outcome]), f": {'; '.join((*result.unchecked, *result.notes))}")
        return
    terminal.line(subject, Styled(*_OUTCOMES[result.outcome]))
    for problem in result.problems:
        terminal.line(problem.text, indent=4)
        terminal.line(problem.remedy, indent=8)
    for note in (*result.unchecked, *result.notes):
        terminal.line(Styled(note, "dim"), indent=4)


def _summary(done: Drill) -> str:
    if count := len(done.problems):
        return f"The drill has found {count} problem{'' if count == 1 else 's'}."
    if done.failed_nodes:
        return f"The drill is incomplete: no answer from {', '.join(done.failed_nodes)}."
    return "The drill has found no problem." if any(x.outcome == "ok" for x in done.results) else "Nothing was drilled."
