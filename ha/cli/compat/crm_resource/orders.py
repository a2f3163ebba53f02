# SPDX-License-Identifier: GPL-2.0-or-later
"""Cleanup, refresh, delete, fail and wait."""

from __future__ import annotations

import time

from ha.cib.language.xml_text import quoteattr
from ha.cli.compat.crm_resource.session import OrderError, Session
from ha.client.editing import failures
from ha.client.exit_codes import Exit
from ha.client.idle import await_idle
from ha.client.source.cib import chosen_file
from ha.client.source.durations import DurationError, parse_duration
from ha.ipc.client import NotConnected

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
        raise OrderError(Exit.USAGE, f"invalid --resource-type {options.resource_type!r}; try primitive or group")
    session.editor.write("delete", f"<{options.resource_type} id={quoteattr(options.resource)}/>", scope="resources")
    return Exit.OK


def _forget(session: Session, *, only_failed: bool) -> int:
    options = session.options
    failures.forget(
        session.root, session.editor, options.resource, options.node, operation=options.operation or "",
        interval_ms=int(_seconds(options.interval or "0") * 1000), only_failed=only_failed, alone=options.force,
    )  # fmt: skip
    where = f" on {options.node}" if options.node else ""
    verb = "Cleaned up" if only_failed else "Refreshed"
    session.inform(f"{verb} {options.resource or 'all resources'}{where}", err=True)
    return Exit.OK


def fail(session: Session) -> int:
    """--fail: tell the cluster that the resource failed on --node."""
    session.resource()
    if not session.options.node:
        raise OrderError(Exit.USAGE, "--fail needs --node")
    failures.inject_failure(session.root, session.editor, session.options.resource, session.options.node)
    return Exit.OK


def wait(session: Session) -> int:
    """--wait: until the cluster has nothing left to do; 124 when that takes longer than --timeout."""
    settle(session)
    return Exit.OK


def settle(session: Session) -> None:
    if (file := chosen_file()) is not None:
        raise OrderError(Exit.UNIMPLEMENTED, f"waiting needs a running cluster, but the CIB is the file {file}")
    timeout_s = _seconds(session.options.timeout) if session.options.timeout else DEFAULT_WAIT_S
    deadline = time.monotonic() + timeout_s
    try:
        idle = await_idle(session.root, deadline)
    except NotConnected as error:
        raise OrderError(Exit.NOT_CONNECTED, str(error)) from error
    if not idle:
        raise OrderError(Exit.TIMEOUT, f"the cluster was still busy after {timeout_s:g} s; see ha status")


def _seconds(text: str) -> float:
    try:
        return parse_duration(text)
    except DurationError as error:
        raise OrderError(Exit.INVALID_PARAMETER, f"{text!r}: {error}") from error
