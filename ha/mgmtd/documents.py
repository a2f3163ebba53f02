# SPDX-License-Identifier: GPL-2.0-or-later
"""Reads the documents of the GET routes, with their secrets masked. The functions block and raise ClientError.

A document has text that callers chose, such as descriptions, so it is not searched for the configuration's secrets.
lrmd and stonithd have masked what agents printed, and `OldOutput` does so for an earlier release.
"""

from __future__ import annotations

import contextlib
import gc
from collections.abc import Sequence
from typing import Any

import msgspec

from ha.cib.io.layout import SharedMemoryError
from ha.cib.io.read_once import newest_xml
from ha.cib.language.parse import parse_own
from ha.client import explanation
from ha.client.dependencies import dependencies
from ha.client.errors import ClientError
from ha.client.exit_codes import Exit
from ha.client.fencing import document as fencing_document
from ha.client.fencing import requests
from ha.client.old_output import OldOutput
from ha.client.source.cib import read_cib
from ha.client.status.model import Status
from ha.client.status.reading import read_status
from ha.client.timeline import document as timeline_document
from ha.client.timeline.reading import read_timeline
from ha.masking import mask
from ha.rmd.io.mode import haresources_mode
from ha.root import Root

_COMMAND_FIELDS = ("remedy", "commands")
"""Fields with commands for the operator. They have placeholders, such as `password=VALUE`, and no secrets."""


def masked(value: object, old: OldOutput, field: str = "") -> object:
    """Return a value made of JSON's types, with the secrets in its texts replaced."""
    if isinstance(value, str):
        return value if field in _COMMAND_FIELDS else mask(value if field == "description" else old.in_sentence(value))
    if isinstance(value, dict):
        return {key: masked(item, old, key) for key, item in _without_old_output(value, old).items()}
    if isinstance(value, list | tuple):
        return [masked(item, old, field) for item in value]
    return value


def _without_old_output(record: dict[str, Any], old: OldOutput) -> dict[str, Any]:
    """Mask the agent's words in a failure of the time line, and in a result of a fence device."""
    if record.get("what") in ("failed", "not-fenced") and "detail" in record:
        head, colon, words = record["detail"].partition(": ")
        is_fence = record["what"] == "not-fenced"
        words = old.of_fence_device(words) if is_fence else old.of_resource(record["subject"][0], words)
        return record | {"detail": head + colon + words}
    if record.get("reason") and "target" in record:
        return record | {"reason": old.of_fence_device(record["reason"])}
    return record


def status(root: Root) -> tuple[Status, bytes]:
    """Return the status, and its JSON."""
    found = read_status(root)
    return found, _encoded(root, found)


def explain(root: Root, resource: str, node: str | None) -> bytes:
    """Return the JSON of `ha explain`."""
    _require_crm(root)
    return _encoded(root, explanation.explain(root, resource, node))


def dependency_graph(root: Root, resource: str) -> bytes:
    """Return the JSON of a resource's dependencies."""
    _require_crm(root)
    return _encoded(root, dependencies(parse_own(read_cib(root, "mgmtd")), resource))


def fencing(root: Root) -> bytes:
    """Return the JSON of `ha fencing status`, with the history."""
    _require_crm(root)
    readiness = fencing_document.as_document(requests.status(root))
    return _encoded(root, {**readiness, "history": requests.history(root, program="mgmtd")})


def timeline(roots: Sequence[Root], since_s: int | None) -> bytes:
    """Return the JSON of `ha timeline`. With one root, the other members are asked for their logs."""
    found = read_timeline(roots, ask_members=len(roots) == 1, since_s=since_s)
    return _encoded(roots[0], timeline_document.as_document(found))


def _require_crm(root: Root) -> None:
    if haresources_mode(root):
        raise ClientError(Exit.UNIMPLEMENTED, "this route needs a CIB, and the cluster runs in haresources mode")


def _encoded(root: Root, document: object) -> bytes:
    gc.collect()  # the scheduler's model of the CIB is large and cyclic
    old = OldOutput(parse_own(b"<cib/>" if haresources_mode(root) else _cib(root)))
    return msgspec.json.encode(masked(msgspec.to_builtins(document), old))


def _cib(root: Root) -> bytes:
    """Raises ClientError if there is no CIB: without it, nobody knows what to mask."""
    with contextlib.suppress(SharedMemoryError):
        if cib := newest_xml(root):
            return cib
    return read_cib(root, "mgmtd")
