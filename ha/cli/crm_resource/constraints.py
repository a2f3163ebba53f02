# SPDX-License-Identifier: GPL-2.0-or-later
"""Move, ban and clear: location constraints named cli-prefer-R and cli-ban-R-on-N, as all clients expect them."""

from __future__ import annotations

import time
from typing import NamedTuple

from ha.cib.language.element import Element, children
from ha.cli.crm_resource.session import OrderError, Session, tell
from ha.cli.exit_codes import Exit
from ha.cli.output.xml_text import quoteattr
from ha.cli.source.cluster import promoted_nodes, running_nodes
from ha.cli.source.durations import DurationError, parse_duration
from ha.pe.model.resource import Resource


class Location(NamedTuple):
    """An rsc_location that is to be written."""

    id: str
    xml: str


def move(session: Session) -> int:
    """--move: to --node if given, else away from where it runs."""
    resource = session.resource()
    name = session.options.resource
    if session.options.node is None:
        return ban(session)
    here = running_nodes(resource)
    target = session.require_node(session.options.node)
    if here == [target] and not session.options.force:
        raise OrderError(Exit.EXISTS, f"{name} is already active on {target}")
    preference = location(session, f"cli-prefer-{name}", name, target, "INFINITY")
    if (banned := ban_of(name, target)) in _there(session):
        delete(session, banned)
    write(session, preference)
    return Exit.OK


def ban(session: Session) -> int:
    """--ban: never on --node (by default where it runs now, or is promoted)."""
    resource = session.resource()
    name = session.options.resource
    if session.options.node is not None:
        target = session.require_node(session.options.node)
    else:
        target = _only_home(resource, name)
    act = "being promoted" if session.options.promoted else "running"
    tell(
        f"WARNING: creating constraint 'cli-ban-{name}-on-{target}' with a score of -INFINITY for resource {name} "
        f"on {target}.\n\tThis keeps {name} from {act} on {target} until it is removed by 'crm_resource --clear' "
        f"(also if {target} is the last node in the cluster)"
    )
    write(session, location(session, ban_of(name, target), name, target, "-INFINITY"))
    return Exit.OK


def _only_home(resource: Resource, name: str) -> str:
    """The one node where it runs; of a resource that is promoted on one of several, that one."""
    here = running_nodes(resource)
    found = here if len(here) == 1 else promoted_nodes(resource)
    if len(found) != 1:
        raise OrderError(Exit.USAGE, f"{name} runs on {', '.join(here) or 'nowhere'}: say which one with --node")
    return found[0]


def clear(session: Session) -> int:
    """--clear: drop what --move and --ban left, of --node alone if given, what is over alone with --expired: then also
    of all resources, if none is named."""
    if session.options.resource or not session.options.expired:
        session.resource()
    node = session.require_node(session.options.node) if session.options.node else None
    for constraint in _clear(session, session.options.resource, node, expired=session.options.expired):
        tell(f"Removing constraint: {constraint}")
    return Exit.OK


def _clear(session: Session, name: str | None, node: str | None, *, expired: bool = False) -> list[str]:
    section = session.cluster.document.section("constraints")
    removed = []
    for constraint in children(section, "rsc_location") if section is not None else ():
        identity = str(constraint.get("id"))
        rsc = name or str(constraint.get("rsc"))
        ours = identity == f"cli-prefer-{rsc}" or identity.startswith(f"cli-ban-{rsc}-on-")
        wanted = ours and constraint.get("rsc", rsc) == rsc and _concerns(constraint, node)
        if wanted and (not expired or _is_over(constraint, int(time.time()))):
            delete(session, identity)
            removed.append(identity)
    return removed


def _is_over(constraint: Element, now_s: int) -> bool:
    """Whether its lifetime has ended: a rule of it ends at a date that has passed."""
    from ha.cib.language.dates import parse_moment

    ends = [parse_moment(date.get("end")) for date in constraint.iter("date_expression")]
    return any(end is not None and end <= now_s for end in ends)


def _concerns(constraint: Element, node: str | None) -> bool:
    if node is None or constraint.get("node") == node:
        return True
    values = [str(e.get("value")) for e in constraint.iter("expression")]
    return node in values


def delete(session: Session, identity: str) -> None:
    session.write("delete", f"<rsc_location id={quoteattr(identity)}/>", scope="constraints")


def write(session: Session, location: Location) -> None:
    """What had its id before is gone: one that ends and one that does not must not become a mixture of both."""
    if location.id in _there(session):
        session.write("replace", location.xml, scope="constraints")
    else:
        session.write("modify", f"<constraints>{location.xml}</constraints>", scope="constraints")


def _there(session: Session) -> set[str]:
    section = session.cluster.document.section("constraints")
    return {str(each.get("id")) for each in children(section, "rsc_location")} if section is not None else set()


def ban_of(resource: str, node: str) -> str:
    return f"cli-ban-{resource}-on-{node}"


def location(session: Session, identity: str, resource: str, node: str, score: str) -> Location:
    """For as long as --lifetime says, of the role that --promoted says."""
    role = ' role="Promoted"' if session.options.promoted else ""
    lifetime = session.options.lifetime
    if lifetime is not None:
        return Location(identity, _expiring(identity, resource, role, node, score, _end_of(lifetime)))
    return Location(
        identity,
        f"<rsc_location id={quoteattr(identity)} rsc={quoteattr(resource)}{role} node={quoteattr(node)} "
        f'score="{score}"/>',
    )


def _end_of(lifetime: str) -> str:
    try:
        end_s = time.time() + parse_duration(lifetime)
    except DurationError as error:
        raise OrderError(Exit.INVALID_PARAMETER, f"--lifetime {lifetime!r}: {error}") from error
    end = time.strftime("%Y-%m-%d %H:%M:%SZ", time.gmtime(end_s))
    tell(f"Migration will take effect until: {end}")
    return end


def _expiring(identity: str, resource: str, role: str, node: str, score: str, end: str) -> str:
    def named(suffix: str) -> str:
        return quoteattr(f"{identity}-{suffix}")

    return (
        f"<rsc_location id={quoteattr(identity)} rsc={quoteattr(resource)}{role}>"
        f'<rule id={named("rule")} score="{score}" boolean-op="and">'
        f'<expression id={named("expr")} attribute="#uname" operation="eq" value={quoteattr(node)} type="string"/>'
        f'<date_expression id={named("lifetime")} operation="lt" end={quoteattr(end)}/>'
        "</rule></rsc_location>"
    )
