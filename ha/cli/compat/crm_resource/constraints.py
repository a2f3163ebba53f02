# SPDX-License-Identifier: GPL-2.0-or-later
"""--move, --ban and --clear."""

from __future__ import annotations

from ha.cli.compat.crm_resource.session import CommandError, Session
from ha.client.editing import moves
from ha.client.exit_codes import Exit
from ha.client.source.durations import DurationError


def move(session: Session) -> None:
    """Run --move: prefer --node, or else ban the current node. With --node and --force, do both."""
    options = session.options
    if options.node is None:
        ban(session)
        return
    resource, name = session.whole_resource(), options.resource
    target = session.editor.node(options.node)
    if options.promoted and not moves.can_be_promoted(resource):
        session.inform(f"Ignoring --promoted: {name} is not promotable", err=True)
        options.promoted = False
    here = moves.current_nodes(resource, promoted=options.promoted)
    if here == [target] and not options.force:
        state = "promoted" if moves.current_nodes(resource, promoted=True) else "active"
        raise CommandError(Exit.EXISTS, f"{name} is already {state} on {target}")
    end = end_of_lifetime(session)
    moves.prefer(session.editor, name, target, promoted=options.promoted, end=end)
    if options.force and len(here) == 1 and here != [target]:
        _ban(session, name, here[0], end)


def ban(session: Session) -> None:
    """Run --ban: ban the resource from --node, or by default from the node where it runs or is promoted."""
    resource, name, node = session.whole_resource(), session.options.resource, session.options.node
    target = moves.only_node(resource, name, "Name a node with --node") if node is None else session.editor.node(node)
    _ban(session, name, target, end_of_lifetime(session))


def _ban(session: Session, name: str, node: str, end: str | None) -> None:
    identity = moves.ban(session.editor, name, node, promoted=session.options.promoted, end=end)
    act = "being promoted" if session.options.promoted else "running"
    session.inform(
        f"WARNING: creating constraint '{identity}' with a score of -INFINITY for resource {name} on {node}.", err=True
    )
    session.inform(
        f"\tThis keeps {name} from {act} on {node} until it is removed by 'crm_resource --clear' "
        f"(also if {node} is the last node in the cluster)",
        err=True,
    )


def clear(session: Session) -> None:
    """Run --clear: remove the constraints made by --move and --ban, only those for --node if it is given.

    --force also removes a move to any other node. --expired removes only constraints whose lifetime is over, and
    applies to all resources if none is named.
    """
    options, editor = session.options, session.editor
    if options.resource or not options.expired:
        session.whole_resource()
    node = editor.node(options.node) if options.node else None
    if options.expired:
        identities = moves.expired(editor, options.resource, node, promoted=options.promoted)
    else:
        identities = moves.moves_and_bans(editor, options.resource, node, all_moves=options.force)
    for identity in identities:
        moves.delete(editor, identity)
        session.inform(f"Removing constraint: {identity}", err=True)


def end_of_lifetime(session: Session) -> str | None:
    """Print and return the date at which --lifetime ends. Return None without that option."""
    lifetime = session.options.lifetime
    if lifetime is None:
        return None
    with CommandError.wrapping(DurationError, Exit.USAGE, f"--lifetime {lifetime!r}: "):
        end = moves.end_of_lifetime(lifetime)
    session.inform(f"Migration will take effect until: {end}", err=True)
    return end
