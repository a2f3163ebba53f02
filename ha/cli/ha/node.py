# SPDX-License-Identifier: GPL-2.0-or-later
"""`ha node`: which nodes the cluster consists of, while it runs."""

from __future__ import annotations

import time
from collections.abc import Collection, Iterator
from contextlib import contextmanager

import click

from ha.ccm.msg import GetMembership, MembershipEvent
from ha.cib.language.node_names import node_key
from ha.client.exit_codes import Exit
from ha.crm.msg import MAX_VOTES, AddNode, Done, RemoveNode
from ha.ipc.client import Connection, NotConnected, TimedOut
from ha.root import Root, RootError

ASK_TIMEOUT_MS = 10_000
DC_POLL_S = 0.1
"""Between two questions whether there is a DC again."""

_root = click.option("--root", "prefix", help="The node's root directory (default: HA_ROOT, else this machine's own).")
_names = click.argument("names", metavar="NAME...", nargs=-1, required=True)


@click.group()
def node() -> None:
    """Which nodes the cluster consists of: all of them count for quorum, whether they are there or not."""


@node.command(name="list")
@_root
def list_nodes(prefix: str | None) -> None:
    """Every node with its votes, and whether it is a member now."""
    with _connected(prefix, "ccm") as ccm:
        answer = ccm.ask(GetMembership(), ASK_TIMEOUT_MS)
        if not isinstance(answer, MembershipEvent):
            raise NotConnected(f"ccm answered {type(answer).__name__}: is it another version?")
    if answer.view is None:
        click.echo("ha node: this node is in no cluster now", err=True)
        raise SystemExit(Exit.NOT_CONNECTED)
    view = answer.view
    members = view.names()
    for name, votes in sorted(view.votes.items()):
        click.echo(f"{name}  {votes} {'vote' if votes == 1 else 'votes'}  {'member' if name in members else 'away'}")
    source = f"node list {view.node_list}, agreed while the cluster ran" if view.node_list else "as in ha.cf"
    click.echo(f"{source}; {'with' if view.quorate else 'WITHOUT'} quorum")


@node.command()
@_names
@click.option("--votes", type=click.IntRange(0, MAX_VOTES), default=1, show_default=True,
              help="Its weight in the quorum, as ha.cf's node_weight.")  # fmt: skip
@_root
def add(names: tuple[str, ...], votes: int, prefix: str | None) -> None:
    """Let each NAME be a node of the running cluster.

    It counts for quorum from now on, also before it is started. What it needs itself: the cluster's authkeys, and its
    ha.cf with the line `autojoin any`.
    """
    for name in map(node_key, names):
        done = _changed(prefix, name, votes)
        click.echo(f"{name} is a node of the cluster ({done.reason})")


@node.command()
@_names
@_root
def delete(names: tuple[str, ...], prefix: str | None) -> None:
    """Let each NAME be a node of the cluster no longer, and forget its history and attributes.

    The cluster must have been stopped on it, or it was fenced. It does not come back by itself: only by `ha node add`.
    """
    for name in map(node_key, names):
        _changed(prefix, name, None)
        click.echo(f"{name} is deleted")


def _changed(prefix: str | None, name: str, votes: int | None) -> Done:
    done = change(prefix, name, votes)
    if done.rc:
        click.echo(f"ha node: {name}: {done.reason}", err=True)
        raise SystemExit(done.rc)
    return done


def change(
    prefix: str | None, name: str, votes: int | None, transient: Collection[int] = (Exit.NOT_CONNECTED,)
) -> Done:
    """Add the node with so many votes, or delete it when that is None. Returns what the DC says.

    Each change makes a new view, in which the DC takes a moment before it serves the next one: answers with a
    `transient` code are waited out.
    """
    deadline = time.monotonic() + ASK_TIMEOUT_MS / 1000
    with _connected(prefix, "crmd") as crmd:
        while True:
            number = crmd.new_request_id()
            request = (
                RemoveNode(request_id=number, node=name)
                if votes is None
                else AddNode(request_id=number, node=name, votes=votes)
            )
            done = crmd.ask(request, ASK_TIMEOUT_MS)
            if not isinstance(done, Done):
                raise NotConnected(f"crmd answered {type(done).__name__}: is it another version?")
            if done.rc not in transient or time.monotonic() >= deadline:
                return done
            time.sleep(DC_POLL_S)


@contextmanager
def _connected(prefix: str | None, worker: str) -> Iterator[Connection]:
    """A connection to a worker of this node; its errors end the command with a line and a code."""
    try:
        with Connection.open(Root.choose(prefix), worker, program="ha") as connection:
            yield connection
    except RootError as error:
        click.echo(f"ha node: {error}", err=True)
        raise SystemExit(Exit.USAGE) from error
    except NotConnected as error:
        click.echo(f"ha node: {error}", err=True)
        raise SystemExit(Exit.TIMEOUT if isinstance(error, TimedOut) else Exit.NOT_CONNECTED) from error
