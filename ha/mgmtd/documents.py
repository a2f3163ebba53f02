# SPDX-License-Identifier: GPL-2.0-or-later
"""Reads the documents of the GET routes, with their secrets masked. The functions block and raise ClientError.

A document is searched for the configuration's secrets: a description may have a copy of one, and so may what an agent
printed under an earlier release. A document must therefore never quote a request, which would confirm a guess.
"""

from __future__ import annotations

import contextlib
import gc
from collections.abc import Callable, Collection, Sequence

import msgspec
from msgspec.structs import replace

from ha.cib.io.layout import SharedMemoryError
from ha.cib.io.read_once import newest_xml
from ha.cib.language.parse import parse_own
from ha.client import explanation
from ha.client.errors import ClientError
from ha.client.exit_codes import Exit
from ha.client.fence_state import document as fencing_document
from ha.client.fencing import requests
from ha.client.secrets.declared import declared_secrets
from ha.client.secrets.masked_cib import secrets_of
from ha.client.source.cib import read_cib
from ha.client.status.model import Status
from ha.client.status.reading import read_status
from ha.client.timeline import document as timeline_document
from ha.client.timeline.reading import read_timeline
from ha.lib.masking import is_counter, mask, mask_value, occurring, secrets_in
from ha.mgmtd.views.dependencies import dependencies
from ha.mgmtd.views.log_search import Filter, search_logs
from ha.mgmtd.views.node_details import node_details
from ha.rmd.io.mode import haresources_mode
from ha.root import Root

_NAME_FIELDS = frozenset({
    "id", "name", "node", "nodes", "dc", "resource", "resources", "parent", "promoted", "runs_on", "will_run_on",
    "from", "to", "target", "device", "levels", "lost", "subject", "agent", "state", "severity", "kind", "mode",
    "flags", "search", "outcome", "action", "connection_host", "container", "what", "module", "code", "subjects",
    "service", "result", "readiness", "verdict", "check",
})  # fmt: skip
"""Fields with names or fixed words. They are not masked, even if a weak password is a part of them."""
_COMMAND_FIELDS = frozenset({"remedy", "commands"})
"""Fields with commands for the operator. They have placeholders, such as `password=VALUE`, and no secrets."""


def masked(document: object, secrets: Collection[str]) -> object:
    """Return a value made of JSON's types, with the secrets in its texts replaced."""
    texts: set[str] = set()
    _with_texts(document, texts.add)
    found = occurring(secrets, texts)
    return _with_texts(document, {text: mask(text, found) for text in texts}.get)


def _with_texts(value: object, convert: Callable[[str], object], field: str = "") -> object:
    if isinstance(value, str):
        return value if field in _NAME_FIELDS or field in _COMMAND_FIELDS else convert(value)
    if isinstance(value, dict):
        return {key: _with_texts(item, convert, key) for key, item in value.items()}
    if isinstance(value, list | tuple):
        return [_with_texts(item, convert, field) for item in value]
    return value


def status(root: Root) -> tuple[Status, bytes]:
    """Return the status, and its JSON."""
    found = read_status(root)
    return found, encoded(root, found)


def explain(root: Root, resource: str, node: str | None) -> bytes:
    """Return the JSON of `ha explain`."""
    _require_crm(root)
    return encoded(root, explanation.explain(root, resource, node))


def dependency_graph(root: Root, resource: str) -> bytes:
    """Return the JSON of a resource's dependencies."""
    _require_crm(root)
    return encoded(root, dependencies(parse_own(read_cib(root, "mgmtd")), resource))


def fencing(root: Root) -> bytes:
    """Return the JSON of `ha fencing status`, with the history."""
    _require_crm(root)
    found = requests.status(root)
    # The digest of a device's definition covers its password, so a viewer could test guesses with it.
    drills = [replace(drill, definition="") for drill in found.drills]
    readiness = fencing_document.as_document(replace(found, drills=drills))
    return encoded(root, {**readiness, "history": requests.history(root, program="mgmtd")})


def timeline(roots: Sequence[Root], since_s: int | None) -> bytes:
    """Return the JSON of `ha timeline`. With one root, the other members are asked for their logs."""
    found = read_timeline(roots, ask_members=len(roots) == 1, since_s=since_s)
    return encoded(roots[0], timeline_document.as_document(found))


def node(root: Root, name: str) -> bytes:
    """Return the JSON of a node's details."""
    _require_crm(root)
    found = node_details(root, name)
    checked = [each for each in found.attributes if not is_counter(each.name, each.value)]
    secrets = secrets_in((each.name, each.value) for each in checked)
    shown = {each: replace(each, value=mask_value(each.name, each.value, (), secrets)) for each in checked}
    return encoded(root, replace(found, attributes=tuple(shown.get(each, each) for each in found.attributes)))


def log(roots: Sequence[Root], wanted: Filter) -> bytes:
    """Return the JSON of a search in the logs. With one root, the other members are asked for theirs."""
    return msgspec.json.encode(search_logs(roots, wanted, _secrets(roots[0])))


def _require_crm(root: Root) -> None:
    if haresources_mode(root):
        raise ClientError(Exit.UNIMPLEMENTED, "this route needs a CIB, and the cluster runs in haresources mode")


def encoded(root: Root, document: object) -> bytes:
    """Return the JSON of a document, with the secrets of the present CIB masked."""
    gc.collect()  # the scheduler's model of the CIB is large and cyclic
    return msgspec.json.encode(masked(msgspec.to_builtins(document), _secrets(root)))


def _secrets(root: Root) -> set[str]:
    cib = parse_own(b"<cib/>" if haresources_mode(root) else _cib(root))
    return secrets_of(cib, declared_secrets(None, cib))


def _cib(root: Root) -> bytes:
    """Raises ClientError if there is no CIB: without it, nobody knows what to mask."""
    with contextlib.suppress(SharedMemoryError):
        if cib := newest_xml(root):
            return cib
    return read_cib(root, "mgmtd")
