# SPDX-License-Identifier: GPL-2.0-or-later
"""`ha membership`: show why a node was declared dead, or restore quorum without lost nodes."""

from __future__ import annotations

from datetime import datetime

import click

from ha.cib.language.node_names import node_key
from ha.cli.ha.changing import await_recovery, waiting, warn_of_idle_timeout
from ha.cli.ha.conventions import Mode, Verbs, changing_verb, examples, reading_verb
from ha.cli.render import terminal
from ha.client import nodes
from ha.client.fencing import membership as members
from ha.heartbeat.msg import AccusationLine
from ha.root import Root


@click.group(cls=Verbs, epilog=examples("ha membership why n2"))
def membership() -> None:
    """Find out why a node was declared dead, or go on without lost nodes."""


@membership.command(epilog=examples("ha membership why n2"))
@click.argument("node")
@reading_verb
def why(node: str, as_json: bool, root: Root) -> None:
    """Show which members declared NODE dead, and on what evidence.

    Each report has the links to NODE, the last packets on them, and how late the reporting node itself was: a node
    that was paused may be wrong. Reports go back to the start of each member's heartbeat. For nodes that are away now,
    only the fact of the report is known.
    """
    answer = members.failure_reports(root, node)
    if as_json:
        terminal.print_json(answer)
        return
    terminal.line(f"{node} is {answer.known[node_key(node)]} now, as this node sees it")
    if not answer.lines:
        terminal.line("no member has declared it dead since its heartbeat started")
    for line in answer.lines:
        _show(line)
    if answer.silent:
        terminal.line(f"no answer from {', '.join(answer.silent)}: their evidence is missing")


@membership.command(name="go-on-without", epilog=examples("ha membership go-on-without n2 n3"))
@click.argument("names", metavar="NODE...", nargs=-1, required=True)
@changing_verb
def go_on_without(names: tuple[str, ...], mode: Mode, root: Root) -> None:
    """Give the remaining nodes quorum, because each NODE is off and stays off.

    Run it once, on any remaining node, and name all lost nodes. Make sure that they are off, and that they are not
    started while they cannot reach the others: both sides could run the same resources. Changes of the configuration
    that only they had are lost.

    In a cluster of two nodes, the lost node stays listed and joins when it is started, if there is no tie-breaker or
    this node ran last. Otherwise each NODE is deleted, and a repaired or new machine comes in by `ha node add`.

    On corosync, the nodes stay listed. If corosync itself has no quorum, the command names the step that gives it.
    """
    lost = members.check_going_on(root, names)
    named = ", ".join(lost)
    if mode.dry_run:
        present = ", ".join(each.name for each in nodes.node_list(root).nodes if each.member)
        terminal.line(f"{named} would be confirmed as off, and {present} would have quorum and recover the resources")
        return
    warn_of_idle_timeout(mode)
    with waiting():
        remaining = members.go_on_without(root, lost)
    terminal.line(f"{', '.join(remaining.members)}: going on without {named}, with quorum")
    if remaining.deleted:
        terminal.line(f"deleted: {', '.join(remaining.deleted)}; ha node add NAME lets a repaired or new machine in")
    terminal.line(f"what was configured while only {named} had quorum is lost: review the configuration")
    if mode.wait:
        await_recovery(root, mode)


def _show(line: AccusationLine) -> None:
    at = datetime.fromtimestamp(line.at_ms / 1000).isoformat(" ", timespec="milliseconds")
    terminal.line(f"{at}  {line.accuser} declared {line.node} dead: {line.evidence}")
    for link in line.links:
        terminal.line(f"link {link}", indent=4)
    if line.links:
        terminal.line(f"{line.accuser} itself was at most {line.late_ms} ms late", indent=4)
