# SPDX-License-Identifier: GPL-2.0-or-later
"""`ha membership`: why a node was taken for dead; and going on without those that stay away."""

from __future__ import annotations

import json
import time
from collections.abc import Callable
from datetime import datetime

import click
import msgspec

from ha.ccm.msg import GetMembership, GoingOn, GoOnWithout, MembershipEvent
from ha.cli.ha import node as nodes_of_cluster
from ha.cli.render.people import echo
from ha.client.exit_codes import Exit
from ha.heartbeat.msg import AccusationLine, Accusations, GetAccusations
from ha.ipc.client import Connection, NotConnected, TimedOut
from ha.machine import Message
from ha.root import Root
from ha.stonith.msg import ConfirmFenced, Fenced

ASK_TIMEOUT_MS = 5_000

AGREE_TIMEOUT_S, AGREE_POLL_S = 10, 0.1
"""How long the nodes that are left have to agree to go on, and between two questions whether they do."""


@click.group()
def membership() -> None:
    """Who is there, and why somebody was taken for dead."""


@membership.command()
@click.argument("node")
@click.option("--root", "prefix", help="The node's root directory (default: HA_ROOT, else this machine's own).")
@click.option("--output-as", type=click.Choice(["text", "json"]), default="text", show_default=True)
def why(node: str, prefix: str | None, output_as: str) -> None:
    """Who took NODE for dead, and on what evidence: of each node that is there, since its heartbeat started.

    Each accuser is named with the links that it heard NODE on, the last packets there, and how late the accuser was
    itself: a node that was paused is a bad witness. Of nodes that are away now it is only known whom they accused.
    """
    answer = _ask(prefix, node.lower())
    if node.lower() not in answer.known:
        echo(f"ha membership: {node} is no node; there are {', '.join(sorted(answer.known))}", err=True)
        raise SystemExit(Exit.NO_SUCH_OBJECT)
    if output_as == "json":
        click.echo(json.dumps(msgspec.to_builtins(answer), indent=2))
        return
    echo(f"{node} is {answer.known[node.lower()]} now, as this node sees it")
    if not answer.lines:
        click.echo("nobody who is there has called it dead since their heartbeats started")
    for line in answer.lines:
        _show(line)
    if answer.silent:
        echo(f"no answer from {', '.join(answer.silent)}: their evidence is missing")


@membership.command(name="go-on-without")
@click.argument("names", metavar="NODE...", nargs=-1, required=True)
@click.option("--root", "prefix", help="The node's root directory (default: HA_ROOT, else this machine's own).")
def go_on_without(names: tuple[str, ...], prefix: str | None) -> None:
    """Let the nodes that are left go on although they have no quorum, because each NODE is off and stays away.

    Say it once, on any node that is left, and name all that are lost. You vouch that they are off, and will not be
    started while the network between them and the others is cut: else both sides may run the same services. What was
    configured while only they were the cluster is lost.

    Of two nodes without a tie-breaker the other one stays a node of the cluster, and joins when it is started. Else
    each NODE is deleted: a repaired or new machine comes in by `ha node add`.
    """
    lost = tuple(dict.fromkeys(map(str.lower, names)))
    named = ", ".join(lost)
    _ask_ccm(prefix, GoOnWithout(nodes=lost, dry_run=True))
    for name in lost:
        _confirm_down(prefix, name)
    _await_quorum(prefix, lost)
    membership = _asked(prefix, "ccm", lambda _: GetMembership())
    view = membership.view if isinstance(membership, MembershipEvent) else None
    echo(f"{', '.join(view.names()) if view else 'this node'}: going on without {named}, with quorum")
    deleted = [name for name in lost if view is not None and name not in view.votes]
    for name in deleted:
        _forget(prefix, name)
    if deleted:
        echo(f"deleted: {', '.join(deleted)}; ha node add NAME lets a repaired or new machine in")
    echo(f"what was configured while only {named} had quorum is lost: look the configuration through")


def _await_quorum(prefix: str | None, lost: tuple[str, ...]) -> None:
    """Have the ccms agree on it; ends the command when they do not."""
    deadline = time.monotonic() + AGREE_TIMEOUT_S
    while not _ask_ccm(prefix, GoOnWithout(nodes=lost)).done:
        if time.monotonic() >= deadline:
            reason = "not all nodes that are left have agreed yet (who cannot write its CIB does not): say it again"
            echo(f"ha membership: {reason}", err=True)
            raise SystemExit(Exit.ERROR)
        time.sleep(AGREE_POLL_S)


def _ask_ccm(prefix: str | None, request: GoOnWithout) -> GoingOn:
    """A refusal ends the command."""
    answer = _asked(prefix, "ccm", lambda _: request)
    if not isinstance(answer, GoingOn) or answer.refused:
        echo(f"ha membership: {getattr(answer, 'refused', 'ccm is of another version')}", err=True)
        raise SystemExit(Exit.ERROR)
    return answer


def _confirm_down(prefix: str | None, name: str) -> None:
    fenced = _asked(prefix, "stonithd", lambda number: ConfirmFenced(request_id=number, target=name))
    if not isinstance(fenced, Fenced) or not fenced.ok:
        echo(f"ha membership: stonithd does not take your word for it: stonith_admin --confirm {name}", err=True)
        raise SystemExit(Exit.ERROR)


def _forget(prefix: str | None, name: str) -> None:
    """The DC may not have heard yet that the node is down, and refuses until then."""
    done = nodes_of_cluster.change(prefix, name, None, transient=(Exit.NOT_CONNECTED, Exit.ERROR))
    if done.rc not in (Exit.OK, Exit.NO_SUCH_OBJECT):
        echo(f"ha membership: {name} is in the CIB yet ({done.reason}): ha node delete {name}", err=True)
        raise SystemExit(done.rc)


def _show(line: AccusationLine) -> None:
    at = datetime.fromtimestamp(line.at_ms / 1000).isoformat(" ", timespec="milliseconds")
    echo(f"{at}  {line.accuser} called {line.node} dead: {line.evidence}")
    for link in line.links:
        echo(f"    link {link}")
    if line.links:
        echo(f"    {line.accuser} itself was at most {line.late_ms} ms late")


def _asked(prefix: str | None, worker: str, request: Callable[[str], Message]) -> object:
    """`request` makes it of the number that it gets."""
    try:
        with Connection.open(Root.choose(prefix), worker, program="ha") as connection:
            return connection.ask(request(connection.new_request_id()), ASK_TIMEOUT_MS)
    except NotConnected as error:
        echo(f"ha membership: {error}", err=True)
        raise SystemExit(Exit.TIMEOUT if isinstance(error, TimedOut) else Exit.NOT_CONNECTED) from error


def _ask(prefix: str | None, node: str) -> Accusations:
    answer = _asked(prefix, "heartbeat", lambda _: GetAccusations(node=node))
    if not isinstance(answer, Accusations):
        echo(f"ha membership: heartbeat answered {type(answer).__name__}", err=True)
        raise SystemExit(Exit.PROTOCOL)
    return answer
