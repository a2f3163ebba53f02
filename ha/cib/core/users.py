# SPDX-License-Identifier: GPL-2.0-or-later
"""Determines the user behind each request from the uid of its connection, which the kernel guarantees.

Only root and the cluster's user may act with another user's rights (CIB_user). For all others, the name in the message
is ignored.

Workers are exempt from ACLs, but connectd may act for a remote node. That user is never privileged and has no groups.
gatewayd passes on the credentials of a program, which is then treated like a client.
"""

from __future__ import annotations

from collections.abc import Callable

from ha.cib.core.context import Caller, Context
from ha.cib.language.refusal import Rc
from ha.cib.model.acl import PRIVILEGED_NAMES, WORKER, User
from ha.cib.model.query import is_direct
from ha.cib.model.remote_users import remote_user
from ha.cib.model.store import FindUser
from ha.cib.msg import Answer, Query, Subscribe, Write, Written
from ha.lib.machine import Client, Local

CONNECTD, GATEWAYD = Local("connectd"), Local("gatewayd")
MAX_WAITING = 1024
MAX_USER_LENGTH = 256  # LOGIN_NAME_MAX
Request = Write | Query | Subscribe


class Users:
    """Passes each request, with its user, to `handle`. A slow user lookup delays only the connection that needs it."""

    def __init__(self, context: Context, handle: Callable[[Caller, Request, User], None]) -> None:
        self._context = context
        self._handle = handle
        self._known: dict[tuple[Caller, FindUser], User] = {}
        self._waiting: dict[str, tuple[Caller, FindUser, list[Request]]] = {}
        self._gone: set[Client] = set()
        """The clients that disconnected during their user lookup. Their writes are still executed, their other requests
        not.
        """
        self._serial = 0

    def on_request(self, caller: Caller, request: Request) -> None:
        """Pass a request on with its user, looking the user up first if needed. Refuse invalid names and expensive
        XPaths.
        """
        wanted = "" if isinstance(request, Subscribe) else request.user
        if caller == GATEWAYD and isinstance(request, Query) and request.credentials is not None:
            self._identify(caller, FindUser(*request.credentials, wanted), request)
        elif not isinstance(caller, Client):
            assert isinstance(caller, Local), caller
            self._handle(caller, request, remote_user(wanted) if caller == CONNECTD and wanted else WORKER)
        elif not isinstance(request, Subscribe) and request.xpath and not is_direct(request.xpath):
            self._refuse(
                caller,
                request,
                "this XPath is too expensive for the cib daemon: evaluate it on a copy of the CIB",
                Rc.USAGE,
            )
        else:
            self._identify(caller, FindUser(caller.uid, caller.gid, wanted), request)

    def _identify(self, caller: Caller, lookup: FindUser, request: Request) -> None:
        wanted = lookup.wanted
        if len(wanted) > MAX_USER_LENGTH or not wanted.isprintable():
            self._refuse(caller, request, f"invalid user name {wanted[:40]!a}", Rc.USAGE)
        elif lookup.uid == 0 and wanted in PRIVILEGED_NAMES:
            self._handle(caller, request, User(wanted or "root", privileged=True))
        elif (caller, lookup) in self._known:
            self._handle(caller, request, self._known[caller, lookup])
        else:
            self._find(caller, lookup, request)

    def _find(self, caller: Caller, lookup: FindUser, request: Request) -> None:
        """Queue a request until its user has been looked up, and start the lookup unless it is running already."""
        if sum(len(requests) for _, _, requests in self._waiting.values()) >= MAX_WAITING:
            self._refuse(caller, request, f"{MAX_WAITING} requests are already waiting for a user lookup")
            return
        for requester, pending, requests in self._waiting.values():
            if (requester, pending) == (caller, lookup):
                requests.append(request)
                return
        self._serial += 1
        operation = f"user:{self._serial}"
        self._waiting[operation] = (caller, lookup, [request])
        self._context.execute(operation, lookup)

    def _refuse(self, caller: Caller, request: Request, reason: str, rc: Rc = Rc.TRY_AGAIN) -> None:
        if isinstance(request, Write):
            written = Written(request_id=request.request_id, outcome="refused", rc=rc, reason=reason)
            self._context.answer(caller, written)
        elif isinstance(request, Query):
            self._context.answer(caller, Answer(request_id=request.request_id, rc=rc, reason=reason))
        elif isinstance(caller, Client):
            self._context.log("warning", f"{caller.program} may not subscribe: {reason}")

    def on_finished(self, operation: str, outcome: object) -> None:
        """Pass on the requests that waited for this user lookup, or refuse them if it failed."""
        caller, lookup, requests = self._waiting.pop(operation)
        if isinstance(outcome, OSError):
            for request in requests:
                self._refuse(caller, request, f"cannot look up the user with uid {lookup.uid}: {outcome}")
            return
        assert isinstance(outcome, User), f"no outcome of looking up a user: {outcome!r}"
        if isinstance(caller, Client) and caller not in self._gone:  # gatewayd's link outlasts a change of groups
            self._known[caller, lookup] = outcome
        for request in requests:
            if caller not in self._gone or isinstance(request, Write):
                self._handle(caller, request, outcome)
        self._gone &= {requester for requester, _, _ in self._waiting.values()}

    def forget(self, client: Client) -> None:
        """Drop the cached users of a client that has disconnected."""
        if any(requester == client for requester, _, _ in self._waiting.values()):
            self._gone.add(client)
        for key in [key for key in self._known if key[0] == client]:
            del self._known[key]
