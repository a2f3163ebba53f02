# SPDX-License-Identifier: GPL-2.0-or-later
"""Records that every member has a copy of, and that stay out of the CIB: private attributes in attrd.

They can be written without quorum, and after a partition the side with quorum wins. A record of a real node is deleted
when that node leaves. One under a name that no machine can have, such as "#alerts", lasts as long as any member runs.

Nodes of other releases read the records too, so a record only gains fields, and these have defaults.

The functions that read or store records raise ClientError if attrd does not answer, or refuses the request.
"""

from __future__ import annotations

import base64
import hashlib
import zlib
from typing import TypeVar

import msgspec

from ha.attrd.msg import Attributes, QueryAttributes, UpdateAttribute
from ha.client.source import attributes
from ha.client.source.optional import ANSWER_TIMEOUT_MS, try_ask
from ha.client.source.workers import connected
from ha.ipc.limits import CONNECT_TIMEOUT_MS
from ha.root import Root

R = TypeVar("R")


def encode(record: object) -> str:
    """Return the attribute's value for a record."""
    return base64.urlsafe_b64encode(zlib.compress(msgspec.json.encode(record))).decode()


def decode(value: str, record_type: type[R]) -> R | None:
    """Return the record in an attribute's value, or None if the value is damaged."""
    try:
        return msgspec.json.decode(zlib.decompress(base64.urlsafe_b64decode(value)), type=record_type)
    except (ValueError, zlib.error, msgspec.DecodeError):
        return None


def load_all(
    root: Root, node: str, name: str, record_type: type[R], timeout_ms: int = ANSWER_TIMEOUT_MS
) -> dict[tuple[str, str], R | None]:
    """Return the records by node and name, with None for a damaged one. "" matches any node or name."""
    with connected(root, "attrd", timeout_ms=min(timeout_ms, CONNECT_TIMEOUT_MS)) as attrd:
        found = attributes.query(attrd, node, name, timeout_ms)
    return {(each.node, each.name): decode(each.value, record_type) for each in found}


def load(root: Root, node: str, name: str, record_type: type[R]) -> R | None:
    """Return one record, or None if it is missing or damaged."""
    return next(iter(load_all(root, node, name, record_type).values()), None)


def store(root: Root, node: str, name: str, record: object, timeout_ms: int = ANSWER_TIMEOUT_MS) -> None:
    """Store a record, and return when this node has it."""
    with connected(root, "attrd") as attrd:
        request = UpdateAttribute(
            request_id=attrd.new_request_id(), node=node, name=name, value=encode(record), private=True
        )
        attributes.update(attrd, request, timeout_ms)


def digest(root: Root, timeout_ms: int) -> str:
    """Return a text that changes with any record that this node has, or "" if attrd does not answer."""
    answer = try_ask(root, "attrd", QueryAttributes(request_id="records"), Attributes, timeout_ms)
    if answer is None:
        return ""
    records = sorted(each for each in answer.attributes if "#" in (each.node[:1], each.name[:1]))
    return hashlib.sha256(msgspec.json.encode(records)).hexdigest()
