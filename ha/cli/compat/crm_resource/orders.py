# SPDX-License-Identifier: GPL-2.0-or-later
"""Cleanup, refresh, delete, fail and wait."""

from __future__ import annotations

import time

from ha.cib.language.node_names import node_key
from ha.cib.language.xml_text import quoteattr
from ha.cli.compat.crm_resource.session import OrderError, Session
from ha.client.exit_codes import Exit
from ha.client.idle import await_idle
from ha.client.source.cib import chosen_file
from ha.client.source.durations import DurationError, parse_duration
from ha.ipc.client import NotConnected
from ha.ipc.plain import plain
from ha.pe.view import primitives

TYPE_CHECKING = False
if TYPE_CHECKING:
    from ha.crm.msg import Cleanup, Done, FailResource
else:
    Cleanup, Done, FailResource = plain("crm", "Cleanup", "Done", "FailResource")

DEFAULT_WAIT_S = 3600.0


def cleanup(session: Session) -> int:
    """--cleanup: forget failures, and probe again."""
    return _forget(session, only_failed=True)


def refresh(session: Session) -> int:
    """--refresh: forget all history, and probe again."""
    return _forget(session, only_failed=False)


def delete(session: Session) -> int:
    """--delete: take --resource out of the configuration; one that is not there is no error."""
    options = session.options
    if not options.resource:
        raise OrderError(Exit.USAGE, "--delete needs --resource")
    if not options.resource_type:
        raise OrderError(Exit.NO_SUCH_OBJECT, "--delete needs --resource-type (primitive, group, clone ...)")
    if not options.resource_type.isalnum():
        raise OrderError(Exit.USAGE, f"{options.resource_type!r} is no kind of resource")
    session.write("delete", f"<{options.resource_type} id={quoteattr(options.resource)}/>", scope="resources")
    return Exit.OK


def _forget(session: Session, *, only_failed: bool) -> int:
    options = session.options
    node = _daemon_name(session) if options.node else ""
    for resource_id in _with_history(session) if options.resource else [""]:
        request = Cleanup(
            request_id=session.new_request_id(),
            resource_id=resource_id,
            node=node,
            operation=options.operation or "",
            interval_ms=int(_seconds(options.interval or "0") * 1000),
            only_failed=only_failed,
        )
        _expect_done(session, request)
    where = f" on {options.node}" if options.node else ""
    verb = "Cleaned up" if only_failed else "Refreshed"
    session.inform(f"{verb} {options.resource or 'all resources'}{where}", err=True)
    return Exit.OK


def _daemon_name(session: Session) -> str:
    """Return --node as the daemons spell it."""
    return node_key(session.require_node(session.options.node))


def _with_history(session: Session) -> list[str]:
    """Return the primitives to clean up: without --force, all of the group or clone that --resource belongs to."""
    resource = session.resource()
    if not session.options.force and ":" not in session.options.resource:
        resource = resource.top
    if not resource.children:
        return [session.options.resource]
    return list(dict.fromkeys(str(each.xml.get("id")) for each in primitives([resource])))


def fail(session: Session) -> int:
    """--fail: tell the cluster that the resource failed on --node."""
    session.resource()
    if not session.options.node:
        raise OrderError(Exit.USAGE, "--fail needs --node")
    request = FailResource(
        request_id=session.new_request_id(),
        resource_id=session.options.resource,
        node=_daemon_name(session),
    )
    _expect_done(session, request)
    return Exit.OK


def _expect_done(session: Session, request: Cleanup | FailResource) -> None:
    answer = session.ask("crmd", request)
    if not isinstance(answer, Done):
        raise OrderError(Exit.PROTOCOL, f"the crmd answered {type(answer).__name__}")
    if answer.rc:
        raise OrderError(answer.rc, answer.reason)


def wait(session: Session) -> int:
    """--wait: until the cluster has nothing left to do; 124 when that takes longer than --timeout."""
    settle(session)
    return Exit.OK


def settle(session: Session) -> None:
    if (file := chosen_file()) is not None:
        raise OrderError(Exit.UNIMPLEMENTED, f"{file} is no running cluster: there is nothing to wait for")
    timeout_s = _seconds(session.options.timeout) if session.options.timeout else DEFAULT_WAIT_S
    deadline = time.monotonic() + timeout_s
    try:
        idle = await_idle(session.root, deadline)
    except NotConnected as error:
        raise OrderError(Exit.NOT_CONNECTED, str(error)) from error
    if not idle:
        raise OrderError(Exit.TIMEOUT, f"the cluster was still busy after {timeout_s:g} s; 'ha status' tells with what")


def _seconds(text: str) -> float:
    try:
        return parse_duration(text)
    except DurationError as error:
        raise OrderError(Exit.INVALID_PARAMETER, f"{text!r}: {error}") from error
