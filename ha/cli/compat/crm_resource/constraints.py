# SPDX-License-Identifier: GPL-2.0-or-later
"""Move, ban and clear: location constraints named cli-prefer-R and cli-ban-R-on-N, as all clients expect them."""

from __future__ import annotations

import time
from collections.abc import Iterator
from datetime import datetime
from typing import NamedTuple

from ha.cib.language.dates import add_components, duration_components, parse_moment
from ha.cib.language.element import Element, children
from ha.cib.language.ids import derive_id
from ha.cib.language.node_names import is_same_node
from ha.cib.language.xml_text import quoteattr
from ha.cli.compat.crm_resource.session import OrderError, Session
from ha.client.exit_codes import Exit
from ha.client.source.durations import DurationError, parse_duration
from ha.pe.model.resource import Resource
from ha.pe.model.roles import Role, parse_role
from ha.pe.view import MAX_SECONDS, promoted_nodes, running_nodes


class Location(NamedTuple):
    """An rsc_location that is to be written."""

    id: str
    xml: str


def move(session: Session) -> int:
    """--move: to --node if given, else away from where it runs. With --force, also ban the node that it leaves."""
    options = session.options
    if options.node is None:
        return ban(session)
    resource, name = session.whole_resource(), options.resource
    target = session.require_node(options.node)
    if options.promoted and not resource.top.promotable and not resource.outermost.is_bundle:
        session.inform(f"Ignoring --promoted: {name} is not promotable", err=True)
        options.promoted = False
    promoted = promoted_nodes(resource)
    here = promoted if promoted or options.promoted else running_nodes(resource)
    if here == [target] and not options.force:
        raise OrderError(Exit.EXISTS, f"{name} is already {'promoted' if promoted else 'active'} on {target}")
    end = end_of_lifetime(session)
    for identity in _bans_on(session, name, target):
        delete(session, identity)
    write(session, location(session, derive_id("cli-prefer", name), name, target, "INFINITY", end))
    if options.force and len(here) == 1 and here != [target]:
        _ban(session, name, here[0], end)
    return Exit.OK


def ban(session: Session) -> int:
    """--ban: never on --node (by default where it runs now, or is promoted)."""
    resource, name, node = session.whole_resource(), session.options.resource, session.options.node
    target = _only_home(resource, name) if node is None else session.require_node(node)
    _ban(session, name, target, end_of_lifetime(session))
    return Exit.OK


def _ban(session: Session, name: str, node: str, end: str | None) -> None:
    identity = ban_id(session, name, node)
    write(session, location(session, identity, name, node, "-INFINITY", end))
    act = "being promoted" if session.options.promoted else "running"
    session.inform(
        f"WARNING: creating constraint '{identity}' with a score of -INFINITY for resource {name} on {node}.", err=True
    )
    session.inform(
        f"\tThis keeps {name} from {act} on {node} until it is removed by 'crm_resource --clear' "
        f"(also if {node} is the last node in the cluster)",
        err=True,
    )


def _only_home(resource: Resource, name: str) -> str:
    """The one node where it runs; of a resource that is promoted on one of several, that one."""
    here = running_nodes(resource)
    found = here if len(here) == 1 else promoted_nodes(resource)
    if len(found) != 1:
        # pcs looks for the first half of this sentence.
        raise OrderError(
            Exit.USAGE, f"Resource '{name}' not moved: active in {len(here)} locations. Name a node with --node"
        )
    return found[0]


def clear(session: Session) -> int:
    """--clear: drop what --move and --ban left, for --node alone if given; --force drops a move to any node too.

    With --expired, drop only constraints whose lifetime is over, of all resources if none is named.
    """
    options = session.options
    if options.resource or not options.expired:
        session.whole_resource()
    node = session.require_node(options.node) if options.node else None
    now_s = int(time.time())
    for constraint in _own_constraints(session, options.resource):
        identity = str(constraint.get("id"))
        if options.expired:
            has_role = not options.promoted or parse_role(constraint.get("role")) is Role.PROMOTED
            is_wanted = has_role and _concerns(constraint, node) and _is_over(constraint, now_s)
        else:
            is_wanted = _concerns(constraint, node) or (options.force and identity.startswith("cli-prefer-"))
        if is_wanted:
            delete(session, identity)
            session.inform(f"Removing constraint: {identity}", err=True)
    return Exit.OK


def _own_constraints(session: Session, name: str | None) -> Iterator[Element]:
    """Yield the constraints that --move and --ban made for a resource, or for any if `name` is None."""
    for constraint in _locations(session):
        identity = str(constraint.get("id"))
        rsc = name or str(constraint.get("rsc"))
        is_ours = identity == derive_id("cli-prefer", rsc) or identity.startswith(derive_id("cli-ban", rsc, "on-"))
        if is_ours and constraint.get("rsc", rsc) == rsc:
            yield constraint


def _bans_on(session: Session, name: str, node: str) -> list[str]:
    ids = (str(each.get("id")) for each in _own_constraints(session, name) if _concerns(each, node))
    return [identity for identity in ids if identity.startswith("cli-ban-")]


def ban_id(session: Session, name: str, node: str) -> str:
    """Return the id for a ban: that of an existing one, which may spell the node differently, or a new one."""
    return next(iter(_bans_on(session, name, node)), None) or session.unused_id("cli-ban", name, "on", node)


def _is_over(constraint: Element, now_s: int) -> bool:
    """Whether its lifetime has ended: a rule of it ends at a date that has passed."""
    ends = [parse_moment(date.get("end")) for date in constraint.iter("date_expression")]
    return any(end is not None and end <= now_s for end in ends)


def _concerns(constraint: Element, node: str | None) -> bool:
    named = [constraint.get("node"), *(each.get("value") for each in constraint.iter("expression"))]
    return node is None or any(is_same_node(node, each) for each in named)


def delete(session: Session, identity: str) -> None:
    session.write("delete", f"<rsc_location id={quoteattr(identity)}/>", scope="constraints")


def write(session: Session, location: Location) -> None:
    """What had its id before is gone: one that ends and one that does not must not become a mixture of both."""
    if any(each.get("id") == location.id for each in _locations(session)):
        session.write("replace", location.xml, scope="constraints")
    else:
        session.write("modify", f"<constraints>{location.xml}</constraints>", scope="constraints")


def _locations(session: Session) -> list[Element]:
    section = session.cluster.document.section("constraints")
    return list(children(section, "rsc_location")) if section is not None else []


def location(session: Session, identity: str, resource: str, node: str, score: str, end: str | None) -> Location:
    """Return a constraint that holds until `end`, or for ever, for the role that --promoted says."""
    role = f' role="{"Promoted" if session.options.promoted else "Started"}"'
    if end is not None:
        return Location(identity, _expiring(identity, resource, role, node, score, end))
    return Location(
        identity,
        f"<rsc_location id={quoteattr(identity)} rsc={quoteattr(resource)}{role} node={quoteattr(node)} "
        f'score="{score}"/>',
    )


def end_of_lifetime(session: Session) -> str | None:
    lifetime = session.options.lifetime
    if lifetime is None:
        return None
    try:
        end_s = _after(lifetime, int(time.time()))
    except DurationError as error:
        raise OrderError(Exit.USAGE, f"--lifetime {lifetime!r}: {error}") from error
    end = time.strftime("%Y-%m-%d %H:%M:%SZ", time.gmtime(end_s))
    session.inform(f"Migration will take effect until: {end}", err=True)
    return end


def _after(lifetime: str, now_s: int) -> float:
    """Return the end of a lifetime. Months and years follow the calendar. Raises DurationError."""
    amounts = duration_components(lifetime) or {}
    if amounts.keys() & {"years", "months"}:
        end = add_components(datetime.fromtimestamp(now_s).astimezone(), amounts)
        if end is not None and now_s <= end.timestamp() <= MAX_SECONDS:
            return end.timestamp()
    return now_s + parse_duration(lifetime)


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
