# SPDX-License-Identifier: GPL-2.0-or-later
"""Cleanup: make the cluster forget failures or history, and probe again."""

from __future__ import annotations

import time

from ha.cib.language.node_names import node_key
from ha.client.editing.editor import Editor
from ha.client.errors import ClientError
from ha.client.exit_codes import Exit
from ha.client.source.workers import connected, require_running_cluster
from ha.crm.msg import Cleanup, Done, FailResource
from ha.pe.model.cluster import Resource
from ha.pe.view import primitives
from ha.root import Root

PROGRAM = "crm_resource"
ASK_TIMEOUT_MS = 30_000


def affected(editor: Editor, name: str, *, alone: bool = False) -> list[str]:
    """Return the primitives that a cleanup of `name` covers: all of its group or clone, unless `alone` is set."""
    resource = editor.resource(name)
    if not alone:
        resource = resource.top
    if not resource.children:
        return [_history_name(editor, name)]
    return list(dict.fromkeys(each.xml_id for each in primitives([resource])))


def _history_name(editor: Editor, name: str) -> str:
    """Return the name under which nodes know a primitive. An instance of an anonymous clone has no number there."""
    resource = editor.resource(name)
    return name if resource.unique else resource.xml_id


def forget(
    root: Root, editor: Editor, name: str | None, node: str | None, *, operation: str = "", interval_ms: int = 0,
    only_failed: bool = True, alone: bool = False,
) -> None:  # fmt: skip
    """Forget the failures, or all history, of a resource (None: all) on a node (None: all). Raises ClientError."""
    where = node_key(editor.node(node)) if node else ""
    covered = affected(editor, name, alone=alone) if name else [""]
    for resource_id in covered:
        request = Cleanup(
            request_id=_request_id(), resource_id=resource_id, node=where, operation=operation,
            interval_ms=interval_ms, only_failed=only_failed,
        )  # fmt: skip
        send(root, request)
    for resource in _blocked_as_multiply_active(editor) if only_failed and not operation else ():
        if {"", resource.id, resource.xml_id}.intersection(covered):
            resource_id = _history_name(editor, resource.id)
            send(root, Cleanup(request_id=_request_id(), resource_id=resource_id, node=where, only_failed=False))


def forget_primitive(root: Root, name: str) -> None:
    """Forget the failures of one primitive on all nodes. Raises ClientError."""
    send(root, Cleanup(request_id=_request_id(), resource_id=name, node="", only_failed=True))


def _blocked_as_multiply_active(editor: Editor) -> list[Resource]:
    """Return the resources that multiple-active=block holds. They have no failure, but only a new probe frees them."""
    return [each for each in primitives(editor.cluster.resources) if each.blocked and len(each.active) > 1]


def inject_failure(root: Root, editor: Editor, name: str, node: str) -> None:
    """Make the cluster treat the resource as failed on the node. Raises ClientError."""
    resource_id = _history_name(editor, name)
    send(root, FailResource(request_id=_request_id(), resource_id=resource_id, node=node_key(editor.node(node))))


def send(root: Root, request: Cleanup | FailResource) -> None:
    """Send a request to crmd. Raises ClientError unless it was carried out."""
    require_running_cluster("this")
    with connected(root, "crmd", PROGRAM) as crmd:
        answer = crmd.ask(request, ASK_TIMEOUT_MS)
    if not isinstance(answer, Done):
        raise ClientError(Exit.PROTOCOL, f"crmd answered {type(answer).__name__}")
    if answer.rc:
        raise ClientError(answer.rc, answer.reason).quoting([answer.remedy])


def _request_id() -> str:
    return f"{PROGRAM}-{time.time_ns():x}"
