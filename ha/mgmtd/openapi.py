# SPDX-License-Identifier: GPL-2.0-or-later
"""/openapi.json: Litestar's description of the routes, completed with the roles, the errors and the YAML bodies."""

from __future__ import annotations

import functools
from collections.abc import Sequence
from typing import Any

import msgspec
from litestar import Litestar, Router, get
from litestar.openapi import OpenAPIConfig
from litestar.openapi.spec import OpenAPIMediaType, OpenAPIType, Operation, RequestBody, Schema
from litestar.routes import HTTPRoute
from litestar.serialization import encode_json

from ha import __version__
from ha.client.rehearsal.model import Reason
from ha.mgmtd.errors import Failure
from ha.mgmtd.security.access import PUBLIC, needed_role

YAML = "application/yaml"

_EARLIER_SCHEMAS = (Reason,)
"""No route has these types any more, but programs use the classes that are generated from them."""
_EXAMPLE = "resources:\n  web: {agent: Dummy}\n"
_BEARER = {"type": "http", "scheme": "bearer", "description": "A token from `ha web token create`."}
_ERRORS = {"400": "The request is invalid.", "429": "Too many requests.", "default": "Any other error."}
_ERRORS_WITH_ROLE = {
    "401": "The token is missing, unknown, expired or revoked.",
    "403": "The token's role is not sufficient.",
    "503": "The cluster cannot be reached, or mgmtd is busy.",
}


class OptionalBody(Operation):
    """The `operation_class` of a route whose JSON body may be left out."""

    def __init__(self, **fields: Any) -> None:
        super().__init__(**fields)
        assert isinstance(self.request_body, RequestBody)
        self.request_body.required = False


class YamlBody(Operation):
    """The `operation_class` of a route that takes a configuration."""

    def __init__(self, **fields: Any) -> None:
        super().__init__(**fields)
        text = OpenAPIMediaType(schema=Schema(type=OpenAPIType.STRING), example=_EXAMPLE)
        parsed = OpenAPIMediaType(Schema(type=OpenAPIType.OBJECT))
        content = {YAML: parsed, "text/plain": text, "application/json": parsed}
        self.request_body = RequestBody(content, "The YAML form; `ha config schema` describes it.", required=True)


class OptionalYamlBody(OptionalBody, YamlBody):
    """The `operation_class` of a route that takes a configuration, or else uses the live one."""


def openapi_routes(routers: Sequence[Router]) -> Router:
    """Return /openapi.json, which describes `routers`."""

    @functools.cache
    def encoded() -> bytes:
        # An application of its own: Litestar would add pages to the real one that load scripts from the internet.
        described = Litestar(routers, openapi_config=OpenAPIConfig("Heartbeat", __version__), logging_config=None)
        document = described.openapi_schema.to_schema()
        _complete(document, [route for route in described.routes if isinstance(route, HTTPRoute)])
        return encode_json(document)

    @get("/openapi.json", media_type="application/json")
    async def document() -> bytes:
        return encoded()

    return Router("/", route_handlers=[document], opt=PUBLIC)


def _complete(document: dict[str, Any], routes: list[HTTPRoute]) -> None:
    """Add the role and the common errors to each operation."""
    types = [Failure, *_EARLIER_SCHEMAS]
    (failure, *_), schemas = msgspec.json.schema_components(types, ref_template="#/components/schemas/{name}")
    components = document.setdefault("components", {})
    components.setdefault("schemas", {}).update(schemas)
    components["securitySchemes"] = {"bearer": _BEARER}
    content = {"application/json": {"schema": failure}}
    for route in routes:
        for method, operation in document["paths"].get(route.path_format, {}).items():
            role = needed_role(route.route_handler_map[method.upper()][0].opt)
            errors = _ERRORS | ({"404": "No such resource or node."} if route.path_parameters else {})
            operation["security"] = [{"bearer": [str(role)]}] if role else []
            if role:
                errors |= _ERRORS_WITH_ROLE
                operation["description"] = f"{operation.get('description', '')} Needs the role {role}.".lstrip()
            _correct_bodies(operation["responses"])
            operation["responses"] |= {code: {"description": text, "content": content} for code, text in errors.items()}


def _correct_bodies(responses: dict[str, Any]) -> None:
    """Litestar gives a 204 a body, and describes YAML as a string, where OpenAPI describes the parsed document."""
    responses.get("204", {}).pop("content", None)
    if YAML in (content := responses.get("200", {}).get("content", {})):
        content[YAML] = {"schema": {"type": "object"}}
