# SPDX-License-Identifier: GPL-2.0-or-later
"""Requests to attrd about transient node attributes, which allow for a restart of attrd during the request."""

from __future__ import annotations

import re

from ha.attrd.msg import Attribute, Attributes, AwaitAttribute, QueryAttributes, UpdateAttribute, Updated
from ha.client.errors import SourceError
from ha.client.exit_codes import Exit
from ha.ipc.client import Connection, Gone, NotConnected
from ha.lib.machine import Message


def name_pattern(text: str) -> re.Pattern[str]:
    """Compile a --pattern, which may have POSIX character classes such as [:digit:]. Raises SourceError."""
    classes = {"alpha": "A-Za-z", "digit": "0-9", "alnum": "A-Za-z0-9", "upper": "A-Z", "lower": "a-z",
               "xdigit": "0-9A-Fa-f", "space": r"\s", "blank": r" \t", "punct": r"!-/:-@\[-`{-~"}  # fmt: skip
    try:
        return re.compile(re.sub(r"\[:(\w+):\]", lambda match: classes.get(match[1], match[0]), text))
    except (re.error, OverflowError) as error:
        raise SourceError(Exit.USAGE, f"invalid --pattern {text!r}: {error}") from error


def query(
    attrd: Connection, node: str, name: str | re.Pattern[str], timeout_ms: int, *, utilization: bool = False,
    with_deleted: bool = False,
) -> list[Attribute]:  # fmt: skip
    """Return the attributes with a name or a pattern. "" means any node or name. Raises SourceError, NotConnected."""
    request = QueryAttributes(
        request_id=attrd.new_request_id(),
        name=name if isinstance(name, str) else "",
        node=node,
        utilization=utilization,
        with_deleted=with_deleted,
    )
    answer = attrd.ask_with_retry(request, timeout_ms)
    if not isinstance(answer, Attributes):
        raise _unexpected(answer)
    return [each for each in answer.attributes if isinstance(name, str) or name.search(each.name)]


def update(attrd: Connection, request: UpdateAttribute, timeout_ms: int, *, awaits_members: bool = False) -> None:
    """Make a change, and return when this node has it, or every member. Raises SourceError, NotConnected."""
    expect_updated(change(attrd, request, timeout_ms))
    if awaits_members:
        await_members(attrd, request.node, request.name, timeout_ms)


def await_members(attrd: Connection, node: str, name: str, timeout_ms: int) -> None:
    """Return when every member has this node's value of an attribute. Raises SourceError, NotConnected."""
    wait = AwaitAttribute(request_id=attrd.new_request_id(), name=name, node=node)
    expect_updated(attrd.ask_with_retry(wait, timeout_ms))


def expect_updated(answer: Message) -> None:
    """Raise SourceError unless attrd's answer reports success."""
    if not isinstance(answer, Updated):
        raise _unexpected(answer)
    if answer.rc:
        raise SourceError(answer.rc, answer.reason)


def _unexpected(answer: Message) -> SourceError:
    text = f"unexpected reply {type(answer).__name__} from attrd: it may belong to another release"
    return SourceError(Exit.PROTOCOL, text)


def change(attrd: Connection, request: UpdateAttribute, timeout_ms: int) -> Message:
    """Send the update to attrd and return its answer. Raises NotConnected.

    If attrd dies, a plain update is resent to its replacement. An increment is not, because it might be applied twice.
    """
    if not _is_increment(request.value):
        return attrd.ask_with_retry(request, timeout_ms)
    try:
        return attrd.ask(request, timeout_ms)
    except Gone as gone:
        raise NotConnected(
            f"attrd died over this request: whether {request.name} was counted by {request.value} is not known; "
            "query it before you count again"
        ) from gone


def _is_increment(value: str | None) -> bool:
    """Return True if the value is, or looks like, an increment such as `value++` or `NAME+=3`."""
    return value is not None and (value.endswith("++") or "+=" in value)
