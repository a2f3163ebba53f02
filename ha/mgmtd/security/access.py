# SPDX-License-Identifier: GPL-2.0-or-later
"""How a route declares who may use it, and learns who does.

A route has `opt=needs(Role.VIEWER)` or `opt=PUBLIC`. One that declares nothing is refused to everybody.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from litestar.connection import ASGIConnection
from msgspec import Struct

from ha.client.tokens import Role

ROLE_OPTION = "needed_role"
PUBLIC: dict[str, Any] = {ROLE_OPTION: None}
CHANGES_OPTION = "changes_cluster"
CALLER_STATE = "caller"


class Caller(Struct, frozen=True):
    """The name and role of the token behind a request."""

    name: str
    role: Role


def needs(role: Role, *, changes: bool = True) -> dict[str, Any]:
    """Return the `opt` of a route or router that is open to this role and the higher ones.

    Requests other than GET are written to the cluster's log, unless `changes` is False or they are dry runs.
    """
    return {ROLE_OPTION: role, CHANGES_OPTION: changes}


def needed_role(options: Mapping[str, Any]) -> Role | None:
    """Return the role that a route's `opt` names, or None if it is public. Raises KeyError if it declares nothing."""
    role: Role | None = options[ROLE_OPTION]
    return role


def caller_of(request: ASGIConnection[Any, Any, Any, Any]) -> Caller:
    """Return the caller of a route that needs a role."""
    caller: Caller = request.scope["state"][CALLER_STATE]
    return caller
