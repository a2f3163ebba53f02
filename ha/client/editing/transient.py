# SPDX-License-Identifier: GPL-2.0-or-later
"""Transient node attributes. attrd writes them into the status, and clears them when their node leaves."""

from __future__ import annotations

import re

from ha.attrd.msg import Attributes, QueryAttributes, UpdateAttribute, Updated
from ha.cib.language.node_names import node_key
from ha.client.errors import ClientError
from ha.client.exit_codes import Exit
from ha.client.source.attributes import change
from ha.ipc.client import Connection, NotConnected
from ha.root import Root

ASK_TIMEOUT_MS = 30_000


def set_transient(
    root: Root, node: str, name: str | re.Pattern[str], value: str | None, *, set_id: str = "", program: str = "ha"
) -> None:
    """Set the attribute `name`, or all that match a pattern. The value None deletes. Raises ClientError."""
    node = node_key(node)
    try:
        with Connection.open(root, "attrd", program=program) as attrd:
            names = [name] if isinstance(name, str) else [each for each in _names(attrd, node) if name.search(each)]
            for each in names:
                request = UpdateAttribute(
                    request_id=attrd.new_request_id(), name=each, value=value, node=node, set_id=set_id
                )
                answer = change(attrd, request, ASK_TIMEOUT_MS)
                if not isinstance(answer, Updated):
                    raise ClientError(Exit.PROTOCOL, f"attrd answered {type(answer).__name__}")
                if answer.rc:
                    raise ClientError(answer.rc, answer.reason)
    except NotConnected as error:
        raise ClientError(Exit.NOT_CONNECTED, str(error)) from error


def _names(attrd: Connection, node: str) -> list[str]:
    known = attrd.ask_with_retry(QueryAttributes(request_id=attrd.new_request_id(), node=node), ASK_TIMEOUT_MS)
    if not isinstance(known, Attributes):
        raise ClientError(Exit.PROTOCOL, f"attrd answered {type(known).__name__}")
    return [each.name for each in known.attributes]
