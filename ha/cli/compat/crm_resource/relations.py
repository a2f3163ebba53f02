# SPDX-License-Identifier: GPL-2.0-or-later
"""Which constraints tie a resource: to nodes, and to other resources and theirs."""

from __future__ import annotations

from collections.abc import Iterator

from ha.cib.language import scores
from ha.cli.compat.crm_resource.session import Session
from ha.cli.render.people import echo
from ha.client.exit_codes import Exit
from ha.pe.core.constraints.section import read_constraints
from ha.pe.model.cluster import Colocation, Resource
from ha.pe.model.roles import Role


def direct(session: Session) -> int:
    """--constraints: of --resource and of what it is tied to; with --recursive as --stack."""
    return _constraints(session, recursive=session.options.recursive)


def chained(session: Session) -> int:
    """--stack: along the whole chain of colocations."""
    return _constraints(session, recursive=True)


def _constraints(session: Session, *, recursive: bool) -> int:
    resource = subject(session)
    read_constraints(session.cluster)
    for line in (
        *_locations(resource),
        *_tied(resource, followers=True, recursive=recursive, above=(resource,)),
        *_tied(resource, followers=False, recursive=recursive, above=(resource,)),
    ):
        echo(line)
    return Exit.OK


def subject(session: Session) -> Resource:
    """Return the group, clone or bundle that --resource belongs to; with --force, --resource itself."""
    return session.resource() if session.options.force else session.resource().outermost


def _locations(resource: Resource) -> Iterator[str]:
    lines = [
        f"  * Node {at.node.name} (score={scores.readable(at.score)}, id={location.id}, rsc={resource.id})"
        for location in reversed(resource.locations)
        for at in location.candidates
    ]
    if lines:
        yield "Locations:"
        yield from lines


def ties_of(resource: Resource, *, followers: bool) -> list[tuple[Colocation, Resource]]:
    """Configured colocations with those that follow `resource`, or with those that it follows; and who that is."""
    found = []
    for tie in resource.cluster.colocations:
        near, far = (tie.primary, tie.dependent) if followers else (tie.dependent, tie.primary)
        if tie.explicit and resource in (near, near.outermost) and far.outermost is not resource:
            found.append((tie, far.outermost))
    return found


def _tied(resource: Resource, *, followers: bool, recursive: bool, above: tuple[Resource, ...]) -> Iterator[str]:
    """Those that follow `resource`, or those that it follows, each with what ties it in turn. `above` are the ones on
    the way from the resource that was asked for: a ring of colocations ends there."""
    ties = ties_of(resource, followers=followers)
    word = "needs" if followers else "with"
    if ties:
        yield f"Resources colocated with {resource.id}:" if followers else f"Resources {resource.id} is colocated with:"
    for tie, other in ties:
        loop = " (loop)" if other in above else ""
        role = "" if tie.primary_role is Role.UNKNOWN else f"{word} role={tie.primary_role.text}, "
        yield f"  * {other.id} (score={scores.readable(tie.score)}, {role}id={tie.id}){loop}"
        if not loop:
            onward = _tied(other, followers=followers, recursive=True, above=(*above, other)) if recursive else ()
            for line in (*_locations(other), *onward):
                yield f"    {line}" if line.startswith(" ") else f"    * {line}"
