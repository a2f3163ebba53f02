# SPDX-License-Identifier: GPL-2.0-or-later
"""Restart: stop a resource and what depends on it, then let them start again."""

from __future__ import annotations

import contextlib
from collections.abc import Callable, Iterator

from ha.client.editing import moves
from ha.client.editing.editor import Editor
from ha.client.editing.values import META, Values, find_pair
from ha.client.errors import ClientError
from ha.client.exit_codes import Exit
from ha.config.name_lists import listed
from ha.pe.view import instances


def restart(
    editor: Editor, name: str, node: str | None, settle: Callable[[], object], *, wait: bool = True,
    end: Callable[[], str | None] = lambda: None,
) -> None:  # fmt: skip
    """Restart a resource; with `node`, only a clone's instance there. Raises ClientError unless it stopped and runs.

    `settle` waits until the cluster is idle. Without `wait`, only the stop is awaited. Any exception undoes the change
    that keeps the resource stopped.
    """
    node = editor.node(node) if node else None
    where = f" on {node}" if node else ""
    is_instance = node is not None and editor.whole_resource(name).outermost.is_clone
    members = _running_members(editor, name, node)
    with kept_stopped(editor, name, node, end):
        settle()
        stopped = editor.cib.read()  # parsed later, when the service is back
    if wait:
        settle()
    if _running_members(editor.reload(stopped), name, node):
        raise ClientError(Exit.ERROR, f"{name} did not stop{where}", f"see ha explain {name}")
    if not wait:
        return
    running = _running_members(editor.reload(), name, node if is_instance else None)  # others may have moved
    if not running:
        raise ClientError(Exit.ERROR, f"{name} was stopped and does not run again{where}", f"see ha explain {name}")
    if missing := listed(sorted(members - running)):
        text = f"{name} was stopped, and runs again{where} without {missing}"
        raise ClientError(Exit.ERROR, text, f"see ha explain {name}")


def kept_stopped(
    editor: Editor, name: str, node: str | None, end: Callable[[], str | None] = lambda: None
) -> contextlib.AbstractContextManager[None]:
    """Return a context in which the configuration keeps the resource stopped. Raises ClientError if it cannot restart.

    One instance of a clone is stopped by a ban, which lasts at most until the date that `end` returns.
    """
    resource = editor.whole_resource(name)
    if not _running_members(editor, name, node):
        raise ClientError(Exit.NOT_RUNNING, f"{name} is not running{f' on {node}' if node else ''}: nothing to restart")
    if not resource.managed:
        raise ClientError(Exit.TRY_AGAIN, f"{name} is not managed now: the cluster neither stops nor starts it")
    if node is not None and resource.outermost.is_clone:
        return _banned(editor, resource.outermost.id, node, end())
    return _disabled(editor, name)


def _running_members(editor: Editor, name: str, node: str | None) -> set[str]:
    """Return the resource's primitives that run on the node, or without one anywhere."""
    parts = instances(editor.resource(name))
    return {part.xml_id for part in parts if any(node in (None, each.name) for each in part.active)}


@contextlib.contextmanager
def _banned(editor: Editor, clone: str, node: str, end: str | None) -> Iterator[None]:
    identity = moves.ban_id(editor, clone, node)
    try:
        moves.ban(editor, clone, node, end=end)  # the write may take effect although it raises
        yield
    finally:
        moves.delete(editor, identity)


@contextlib.contextmanager
def _disabled(editor: Editor, name: str) -> Iterator[None]:
    meta, element = Values(editor, META), editor.resource(name).orig_xml
    before = find_pair(element, META, "target-role")
    former = before.get("value") if before is not None else None
    try:
        meta.set(element, "target-role", "Stopped")
        element = editor.reload().resource(name).orig_xml  # read while the service stops, not while it is down
        yield
    finally:
        if former is not None:
            meta.set(element, "target-role", former)
        elif not meta.delete(element, "target-role"):  # `element` may be from before the change
            meta.delete(editor.reload().resource(name).orig_xml, "target-role")
