# SPDX-License-Identifier: GPL-2.0-or-later
"""The crm_resource commands --cleanup, --refresh, --delete, --fail and --wait."""

from __future__ import annotations

import time

from ha.cib.language.xml_text import quoteattr
from ha.cli.compat.crm_resource.session import CommandError, Session
from ha.client.editing import failures
from ha.client.exit_codes import Exit
from ha.client.source.durations import DurationError, parse_duration
from ha.client.source.idle import await_idle
from ha.client.source.workers import require_running_cluster
from ha.ipc.client import NotConnected

DEFAULT_WAIT_S = 3600.0


def delete(session: Session) -> None:
    """Run --delete: remove --resource from the configuration. A resource that does not exist is not an error."""
    options = session.options
    if not options.resource:
        raise CommandError(Exit.USAGE, "--delete needs --resource")
    if not options.resource_type:
        raise CommandError(Exit.NO_SUCH_OBJECT, "--delete needs --resource-type (primitive, group, clone ...)")
    if not options.resource_type.isalnum():
        raise CommandError(Exit.USAGE, f"invalid --resource-type {options.resource_type!r}; try primitive or group")
    session.editor.write("delete", f"<{options.resource_type} id={quoteattr(options.resource)}/>", scope="resources")


def forget(session: Session) -> None:
    """Run --refresh or --cleanup: clear the history of all or of the failed resources, so that they are probed."""
    options, only_failed = session.options, session.options.cleanup
    failures.forget(
        session.root, session.editor, options.resource, options.node, operation=options.operation or "",
        interval_ms=int(_seconds(options.interval or "0") * 1000), only_failed=only_failed, alone=options.force,
    )  # fmt: skip
    where = f" on {options.node}" if options.node else ""
    verb = "Cleaned up" if only_failed else "Refreshed"
    session.inform(f"{verb} {options.resource or 'all resources'}{where}", err=True)


def fail(session: Session) -> None:
    """Run --fail: report to the cluster that the resource has failed on --node."""
    session.resource()
    if not session.options.node:
        raise CommandError(Exit.USAGE, "--fail needs --node")
    failures.inject_failure(session.root, session.editor, session.options.resource, session.options.node)


def wait(session: Session) -> None:
    """Run --wait: wait until the cluster is idle. The exit code is 124 if that takes longer than --timeout."""
    require_running_cluster("waiting")
    timeout_s = wait_timeout_s(session)
    with CommandError.wrapping(NotConnected, Exit.NOT_CONNECTED):
        if not await_idle(session.root, time.monotonic() + timeout_s):
            raise CommandError(Exit.TIMEOUT, f"the cluster was still busy after {timeout_s:g} s; see ha status")


def wait_timeout_s(session: Session) -> float:
    return _seconds(session.options.timeout) if session.options.timeout else DEFAULT_WAIT_S


def _seconds(text: str) -> float:
    with CommandError.wrapping(DurationError, Exit.INVALID_PARAMETER, f"{text!r}: "):
        return parse_duration(text)
