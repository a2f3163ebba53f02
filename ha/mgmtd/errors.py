# SPDX-License-Identifier: GPL-2.0-or-later
"""Errors of the HTTP API. Each is `{"error": CODE, "cause": SENTENCE}`, whichever exception caused it."""

from __future__ import annotations

import logging
from collections.abc import Mapping
from http import HTTPStatus
from typing import Any

from litestar import Request, Response
from litestar.exceptions import HTTPException
from msgspec import Struct

from ha.client.errors import ClientError
from ha.client.exit_codes import Exit
from ha.client.outages.model import Harm, OutageRefused
from ha.mgmtd.forms.model import FieldError

log = logging.getLogger(__name__)

_BY_EXIT_CODE = {
    Exit.INVALID_PARAMETER: (400, "invalid"),
    Exit.USAGE: (400, "invalid"),
    Exit.DATA_ERROR: (422, "invalid-configuration"),
    Exit.CONFIGURATION: (422, "invalid-configuration"),
    Exit.NO_PRIVILEGE: (403, "forbidden"),
    Exit.NO_PERMISSION: (403, "forbidden"),
    Exit.NO_SUCH_OBJECT: (404, "not-found"),
    Exit.NO_HOST: (404, "not-found"),
    Exit.NOT_CONNECTED: (503, "unavailable"),
    Exit.UNAVAILABLE: (503, "unavailable"),
    Exit.TRY_AGAIN: (409, "busy"),
    Exit.OLD: (412, "stale"),
    Exit.PROTOCOL: (503, "unavailable"),
    Exit.QUORUM: (503, "no-quorum"),
    Exit.TIMEOUT: (503, "timeout"),
}
_BY_STATUS = {400: "invalid", 401: "unauthorized", 403: "forbidden", 404: "not-found", 413: "too-large"}


class Failure(Struct, frozen=True, omit_defaults=True):
    """The body of every error."""

    error: str
    """A stable code."""
    cause: str
    """A sentence for people."""
    fields: dict[str, str] = {}
    """For the values of a form: a sentence by the key of each refused field, and under "" one for the rest."""
    refusals: tuple[Harm, ...] = ()
    """For a change that is refused without `force`: the outages that it would cause."""


class ApiError(Exception):
    """A request is refused or has failed."""

    def __init__(self, status: int, code: str, cause: str, headers: Mapping[str, str] | None = None) -> None:
        super().__init__(cause)
        self.status = status
        self.failure = Failure(code, cause)
        self.headers = dict(headers or {})


def from_client_error(error: ClientError) -> ApiError:
    """Return the HTTP error for a failed call of `ha.client`. What has no status of its own is 409."""
    status, code = _BY_EXIT_CODE.get(error.code, (409, "refused"))
    found = ApiError(status, code, str(error))
    if isinstance(error, FieldError):
        found.failure = Failure(code, str(error), error.fields)
    elif isinstance(error, OutageRefused):
        cause = f"{error.text}To go ahead, repeat the request with force=true"
        found.failure = Failure(code, cause, refusals=tuple(error.harms))
    return found


def error_response(request: Request[Any, Any, Any], error: Exception) -> Response[Failure]:
    """Return the answer for any exception, and log the unexpected ones."""
    method, path = request.scope.get("method"), request.scope["path"]
    if isinstance(error, ApiError):
        found = error
    elif isinstance(error, ClientError):
        found = from_client_error(error)
    elif isinstance(error, HTTPException) and error.status_code < HTTPStatus.INTERNAL_SERVER_ERROR:
        found = _from_framework(error, f"{method} {path}")
    else:
        log.error("%s %r failed", method, path, exc_info=error)
        found = ApiError(500, "internal", f"unexpected {type(error).__name__} in mgmtd; its log has the details")
    return Response(found.failure, status_code=found.status, headers=found.headers, media_type="application/json")


def _from_framework(error: HTTPException, request: str) -> ApiError:
    status = error.status_code
    code = _BY_STATUS.get(status) or HTTPStatus(status).phrase.lower().replace(" ", "-")
    if status == HTTPStatus.NOT_FOUND:
        cause = f"{request}: no such route; /openapi.json lists the routes"
    elif status == HTTPStatus.METHOD_NOT_ALLOWED:
        cause = f"{request}: this route does not accept the method; /openapi.json lists the methods"
    elif isinstance(error.extra, list) and error.extra:
        cause = "; ".join(f"invalid {each.get('key', 'request')}: {each.get('message')}" for each in error.extra)
    else:
        cause = error.detail
    return ApiError(status, code, cause, error.headers)
