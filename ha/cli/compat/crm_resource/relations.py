# SPDX-License-Identifier: GPL-2.0-or-later
"""--constraints and --stack: list the location and colocation constraints that affect a resource."""

from __future__ import annotations

from collections.abc import Iterator

from ha.cib.language import scores
from ha.cli.compat.crm_resource.session import Session
from ha.cli.render.people import echo
from ha.pe.core.constraints.section import read_constraints
from ha.pe.model.cluster import Colocation, Resource
from ha.pe.model.roles import Role


def list_constraints(session: Session) -> None:
    """Run --constraints: print those of --resource and its partners. --stack and --recursive follow the whole chain."""
    resource, recursive = subject(session), session.options.recursive or session.options.stack
    read_constraints(session.cluster)
    for line in (
        *_locations(resource),
        *_colocation_lines(resource, followers=True, recursive=recursive, above=(resource,)),
        *_colocation_lines(resource, followers=False, recursive=recursive, above=(resource,)),
    ):
        echo(line)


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


def colocations_of(resource: Resource, *, followers: bool) -> list[tuple[Colocation, Resource]]:
    """Return (colocation, other resource) for the configured colocations of `resource`.

    With `followers`, the others are the resources that depend on it; otherwise those that it depends on.
    """
    found = []
    for colocation in resource.cluster.colocations:
        near, far = (
            (colocation.primary, colocation.dependent) if followers else (colocation.dependent, colocation.primary)
        )
        if colocation.explicit and resource in (near, near.outermost) and far.outermost is not resource:
            found.append((colocation, far.outermost))
    return found


def _colocation_lines(
    resource: Resource, *, followers: bool, recursive: bool, above: tuple[Resource, ...]
) -> Iterator[str]:
    """Yield lines for the colocations of `resource`, each followed by the other resource's own constraints.

    `followers` selects its dependents instead of its primaries. `above` holds the resources on the path so far, so that
    a cycle of colocations ends.
    """
    colocations = colocations_of(resource, followers=followers)
    word = "needs" if followers else "with"
    if colocations:
        yield f"Resources colocated with {resource.id}:" if followers else f"Resources {resource.id} is colocated with:"
    for colocation, other in colocations:
        loop = " (loop)" if other in above else ""
        role = "" if colocation.primary_role is Role.UNKNOWN else f"{word} role={colocation.primary_role.text}, "
        yield f"  * {other.id} (score={scores.readable(colocation.score)}, {role}id={colocation.id}){loop}"
        if not loop:
            onward = (
                _colocation_lines(other, followers=followers, recursive=True, above=(*above, other))
                if recursive
                else ()
            )
            for line in (*_locations(other), *onward):
                yield f"    {line}" if line.startswith(" ") else f"    * {line}"
