# SPDX-License-Identifier: GPL-2.0-or-later
"""Move, ban and clear: location constraints named cli-prefer-R and cli-ban-R-on-N, as all clients expect them."""

from __future__ import annotations

import time
from collections.abc import Iterator
from datetime import datetime

from ha.cib.language.dates import add_components, duration_components, parse_moment
from ha.cib.language.element import Element, children
from ha.cib.language.ids import derive_id
from ha.cib.language.node_names import is_same_node
from ha.cib.language.xml_text import quoteattr
from ha.client.editing.editor import Editor
from ha.client.errors import ClientError
from ha.client.exit_codes import Exit
from ha.client.source.durations import parse_duration
from ha.pe.model.cluster import Resource
from ha.pe.model.roles import Role, parse_role
from ha.pe.view import MAX_SECONDS, promoted_nodes, running_nodes


def can_be_promoted(resource: Resource) -> bool:
    return resource.top.promotable or resource.outermost.is_bundle


def current_nodes(resource: Resource, *, promoted: bool = False) -> list[str]:
    """Return the nodes that a move leaves: where the resource is promoted, else where it runs."""
    return promoted_nodes(resource) or ([] if promoted else running_nodes(resource))


def only_node(resource: Resource, name: str, remedy: str) -> str:
    """Return the one node where the resource runs or, of several, is promoted. Raises ClientError with `remedy`."""
    running = running_nodes(resource)
    found = running if len(running) == 1 else promoted_nodes(resource)
    if len(found) != 1:
        # pcs looks for the first half of this sentence.
        raise ClientError(Exit.USAGE, f"Resource '{name}' not moved: active in {len(running)} locations. ", remedy)
    return found[0]


def end_of_lifetime(lifetime: str) -> str:
    """Return the date at which a lifetime that begins now ends. Months and years follow the calendar.

    Raises DurationError.
    """
    now_s = int(time.time())
    amounts = duration_components(lifetime) or {}
    end = None
    if amounts.keys() & {"years", "months"}:
        end = add_components(datetime.fromtimestamp(now_s).astimezone(), amounts)
    is_valid = end is not None and now_s <= end.timestamp() <= MAX_SECONDS
    end_s = end.timestamp() if end is not None and is_valid else now_s + parse_duration(lifetime)
    return time.strftime("%Y-%m-%d %H:%M:%SZ", time.gmtime(end_s))


def prefer(editor: Editor, name: str, node: str, *, promoted: bool = False, end: str | None = None) -> None:
    """Make a resource, or its promoted role, run on `node` until `end`, and lift its bans there."""
    lift_bans(editor, name, node)
    _write(editor, derive_id("cli-prefer", name), name, node, "INFINITY", promoted, end)


def lift_bans(editor: Editor, name: str, node: str) -> None:
    """Delete the resource's bans from `node`."""
    for identity in _bans_on(editor, name, node):
        delete(editor, identity)


def ban(editor: Editor, name: str, node: str, *, promoted: bool = False, end: str | None = None) -> str:
    """Keep a resource, or its promoted role, off `node` until `end`. Returns the constraint's id."""
    identity = _ban_id(editor, name, node)
    _write(editor, identity, name, node, "-INFINITY", promoted, end)
    return identity


def _ban_id(editor: Editor, name: str, node: str) -> str:
    """Return the id for a ban: that of an existing one, which may spell the node differently, or a new one."""
    return next(iter(_bans_on(editor, name, node)), None) or editor.unused_id("cli-ban", name, "on", node)


def moves_and_bans(editor: Editor, name: str | None, node: str | None = None, *, all_moves: bool = False) -> list[str]:
    """Return the ids of the moves and bans of a resource (None: any) that concern `node` (None: any).

    With `all_moves`, a move to another node is included.
    """
    found = ((str(each.get("id")), each) for each in _own_constraints(editor, name))
    return [id for id, each in found if _concerns(each, node) or (all_moves and id.startswith("cli-prefer-"))]


def moves_to(editor: Editor, name: str, node: str) -> list[str]:
    """Return the id of the resource's move to `node`, if it has one."""
    return [identity for identity in moves_and_bans(editor, name, node) if identity.startswith("cli-prefer-")]


def expired(editor: Editor, name: str | None, node: str | None = None, *, promoted: bool = False) -> list[str]:
    """Return the ids of the moves and bans whose lifetime has ended; with `promoted`, of that role only."""
    now_s = int(time.time())
    return [
        str(each.get("id"))
        for each in _own_constraints(editor, name)
        if (not promoted or parse_role(each.get("role")) is Role.PROMOTED)
        and _concerns(each, node)
        and _has_ended(each, now_s)
    ]


def delete(editor: Editor, identity: str) -> None:
    """Delete the location constraint with this id."""
    editor.write("delete", f"<rsc_location id={quoteattr(identity)}/>", scope="constraints")


def _own_constraints(editor: Editor, name: str | None) -> Iterator[Element]:
    for constraint in _locations(editor):
        identity = str(constraint.get("id"))
        rsc = name or str(constraint.get("rsc"))
        is_ours = identity == derive_id("cli-prefer", rsc) or identity.startswith(derive_id("cli-ban", rsc, "on-"))
        if is_ours and constraint.get("rsc", rsc) == rsc:
            yield constraint


def _bans_on(editor: Editor, name: str, node: str) -> list[str]:
    return [identity for identity in moves_and_bans(editor, name, node) if identity.startswith("cli-ban-")]


def _has_ended(constraint: Element, now_s: int) -> bool:
    ends = [parse_moment(date.get("end")) for date in constraint.iter("date_expression")]
    return any(end is not None and end <= now_s for end in ends)


def _concerns(constraint: Element, node: str | None) -> bool:
    named = [constraint.get("node"), *(each.get("value") for each in constraint.iter("expression"))]
    return node is None or any(is_same_node(node, each) for each in named)


def _locations(editor: Editor) -> list[Element]:
    section = editor.cluster.document.section("constraints")
    return list(children(section, "rsc_location")) if section is not None else []


def _write(editor: Editor, identity: str, name: str, node: str, score: str, promoted: bool, end: str | None) -> None:
    """Write a location constraint. An existing one is replaced, because a merge could leave both a node and a rule."""
    role = "Promoted" if promoted else "Started"
    xml = f'<rsc_location id={quoteattr(identity)} rsc={quoteattr(name)} role="{role}"'
    if end is None:
        xml += f' node={quoteattr(node)} score="{score}"/>'
    else:
        rule, expression, lifetime = (quoteattr(f"{identity}-{each}") for each in ("rule", "expr", "lifetime"))
        # The scheduler ignores the role of a constraint that has a rule, and would ban the whole instance.
        rule_role = f' role="{role}"' if promoted and can_be_promoted(editor.resource(name)) else ""
        xml += (
            f'><rule id={rule} score="{score}"{rule_role} boolean-op="and">'
            f'<expression id={expression} attribute="#uname" operation="eq" value={quoteattr(node)} type="string"/>'
            f'<date_expression id={lifetime} operation="lt" end={quoteattr(end)}/></rule></rsc_location>'
        )
    if any(each.get("id") == identity for each in _locations(editor)):
        try:
            editor.write("replace", xml, scope="constraints")
            return
        except ClientError as error:
            if error.code != Exit.NO_SUCH_OBJECT:  # another node may have cleared it since this one's copy was read
                raise
    editor.write("modify", f"<constraints>{xml}</constraints>", scope="constraints")
