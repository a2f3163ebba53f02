# SPDX-License-Identifier: GPL-2.0-or-later
"""Transient node attributes. attrd writes them into the status, and clears them when their node leaves."""

from __future__ import annotations

import re

from msgspec import Struct

from ha.attrd.msg import UpdateAttribute
from ha.cib.language.node_names import node_key
from ha.client.errors import ClientError
from ha.client.exit_codes import Exit
from ha.client.source.attributes import query, update
from ha.client.source.cib import CibSource
from ha.client.source.pairs import Pairs
from ha.ipc.client import Connection, NotConnected
from ha.root import Root

ASK_TIMEOUT_MS = 30_000


class TransientValue(Struct, frozen=True):
    """A node attribute that lasts until its node leaves the cluster. The value None deletes it."""

    node: str
    name: str
    value: str | None


def write_into_status(cib: CibSource, value: TransientValue) -> None:
    """Write the value straight into a draft or a file, which has no attrd."""
    pairs = Pairs(cib, "status", value.node)
    if value.value is not None:
        pairs.set(value.name, value.value)
    else:
        for pair in pairs.find(value.name):
            pairs.delete(pair)


def set_transient(
    root: Root, node: str, name: str | re.Pattern[str], value: str | None, *, set_id: str = "", program: str = "ha",
    utilization: bool = False, awaits_members: bool = False,
) -> list[str]:  # fmt: skip
    """Set the attribute `name`, or all that match a pattern, and return their names. Raises ClientError.

    The value None deletes. With `awaits_members`, it returns only when every member has the change.
    """
    node = node_key(node)
    with (
        ClientError.wrapping(NotConnected, Exit.NOT_CONNECTED),
        Connection.open(root, "attrd", program=program) as attrd,
    ):
        if isinstance(name, str):
            names = [name]
        else:
            names = [each.name for each in query(attrd, node, name, ASK_TIMEOUT_MS, utilization=utilization)]
        for each in names:
            request = UpdateAttribute(
                request_id=attrd.new_request_id(), name=each, value=value, node=node, set_id=set_id,
                utilization=utilization,
            )  # fmt: skip
            update(attrd, request, ASK_TIMEOUT_MS, awaits_members=awaits_members)
    return names
