# SPDX-License-Identifier: GPL-2.0-or-later
"""--restart: stop a resource and what depends on it, then let them start again.

Whatever ends this program meanwhile, short of SIGKILL, what keeps the resource stopped is taken back.
"""

from __future__ import annotations

import contextlib
import signal
from collections.abc import Iterator

from ha.cib.language.element import Element
from ha.cli.compat.crm_resource import constraints
from ha.cli.compat.crm_resource.orders import settle
from ha.cli.compat.crm_resource.parameters import definition, delete_value, find_pair, set_value
from ha.cli.compat.crm_resource.session import OrderError, Session
from ha.client.exit_codes import Exit
from ha.pe.view import running_nodes

META = "meta_attributes"


def restart(session: Session) -> int:
    """With --node, only a clone's instance there."""
    resource, name = session.whole_resource(), session.options.resource
    node = session.require_node(session.options.node) if session.options.node else None
    where = f" on {node}" if node else ""
    if not _runs(session, node):
        raise OrderError(Exit.NOT_RUNNING, f"{name} is not running{where}: nothing to restart")
    if not resource.managed:
        raise OrderError(Exit.TRY_AGAIN, f"{name} is not managed now: the cluster neither stops nor starts it")
    of_clone = node is not None and resource.outermost.is_clone
    with _unwound_by_signals(), _banned(session, resource.outermost.id, str(node)) if of_clone else _disabled(session):
        settle(session)
        stopped = session.cib.read()  # looked at when the service is back
    settle(session)
    if _runs(session.renewed(stopped), node):
        raise OrderError(Exit.ERROR, f"{name} did not stop{where}: `ha status` says why")
    if not _runs(session.renewed(), node if of_clone else None):  # another resource may have gone elsewhere
        raise OrderError(Exit.ERROR, f"{name} was stopped and does not run again{where}: `ha status` says why")
    return Exit.OK


def _runs(session: Session, node: str | None) -> bool:
    """There; anywhere, for None."""
    here = running_nodes(session.resource())
    return bool(here) if node is None else node in here


@contextlib.contextmanager
def _unwound_by_signals() -> Iterator[None]:
    """A terminal that closes, or a kill, ends what is inside by an exception, as Ctrl-C does. The next one is not
    heard."""
    sorts = (signal.SIGHUP, signal.SIGTERM)

    def leave(number: int, frame: object) -> None:
        for sort in sorts:
            signal.signal(sort, signal.SIG_IGN)
        raise SystemExit(128 + number)

    before = [signal.signal(sort, leave) for sort in sorts]
    try:
        yield
    finally:
        for sort, handler in zip(sorts, before, strict=True):
            signal.signal(sort, handler)


@contextlib.contextmanager
def _banned(session: Session, clone: str, node: str) -> Iterator[None]:
    identity = constraints.ban_id(session, clone, node)
    ban = constraints.location(session, identity, clone, node, "-INFINITY", constraints.end_of_lifetime(session))
    try:
        constraints.write(session, ban)  # it may be carried out though it ends by an exception
        yield
    finally:
        constraints.delete(session, ban.id)


@contextlib.contextmanager
def _disabled(session: Session) -> Iterator[None]:
    element = definition(session)
    before = find_pair(element, META, "target-role")
    former = before.get("value") if before is not None else None
    try:
        set_value(session, element, META, "target-role", "Stopped")
        element = definition(session.renewed())  # read while the service stops, not while it is away
        yield
    finally:
        _restore(session, element, former)


def _restore(session: Session, element: Element, former: str | None) -> None:
    """Give target-role back its former value. `element` may be from before it was changed."""
    if former is not None:
        set_value(session, element, META, "target-role", former)
    elif not delete_value(session, element, META, "target-role"):
        delete_value(session, definition(session.renewed()), META, "target-role")
