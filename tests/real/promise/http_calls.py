# SPDX-License-Identifier: GPL-2.0-or-later
"""The script's requests to mgmtd."""

from __future__ import annotations

import json
from dataclasses import dataclass

import httpx

from tests.real.promise import facts
from tests.real.promise.facts import Facts

EXPORT = "the exported configuration"
CURRENT_ETAG = "the current ETag"


@dataclass(frozen=True)
class Request:
    since: str
    form: str
    line: str
    token: str = "admin"
    """The token's role, or empty for a request without a token."""
    body: object = None
    if_match: str = ""

    @property
    def name(self) -> str:
        details = (f"as {self.token or 'nobody'}", self.body, self.if_match and f"If-Match {self.if_match}")
        return ", ".join([self.line, *map(str, filter(None, details))])


REQUESTS = (
    Request("0.2.0", "metrics", "GET /metrics", token=""),
    Request("0.2.0", "json", "GET /health", token=""),
    Request("0.2.0", "json", "GET /health/resources/web", token=""),
    Request("0.2.0", "json", "GET /v1/status", token=""),
    Request("0.2.0", "json", "GET /v1/status", token="viewer"),
    Request("0.2.0", "json", "GET /v1/links", token="viewer"),
    Request("0.2.0", "json", "GET /v1/resources/web/explain", token="viewer"),
    Request("0.2.0", "json", "GET /v1/resources/absent/explain", token="viewer"),
    Request("0.2.0", "json", "GET /v1/resources/first/dependencies", token="viewer"),
    Request("0.2.0", "json", "GET /v1/fencing", token="viewer"),
    Request("0.2.0", "yaml", "GET /v1/config", token="viewer"),
    Request("0.3.0", "json", "GET /v1/resources/first/details", token="viewer"),
    Request("0.3.0", "json", "GET /v1/nodes/n1/details", token="viewer"),
    Request("0.3.0", "json", "GET /v1/constraints", token="viewer"),
    Request("0.3.0", "json", "GET /v1/config/history", token="viewer"),
    Request("0.2.0", "json", "POST /v1/resources/web/stop", token="viewer"),
    Request("0.3.0", "json", "POST /v1/resources/web/stop?dry_run=true", token="operator"),
    Request("0.2.0", "json", "POST /v1/resources/web/move", token="operator", body={"node": "n3"}),
    Request("0.2.0", "json", "POST /v1/resources/web/clear", token="operator"),
    Request("0.2.0", "json", "POST /v1/nodes/n2/standby", token="operator"),
    Request("0.2.0", "json", "POST /v1/nodes/n2/online", token="operator"),
    Request("0.3.0", "json", "POST /v1/nodes/n3/fence", token="operator"),
    Request("0.2.0", "json", "POST /v1/plan", body=EXPORT),
    Request("0.2.0", "json", "POST /v1/plan", body="resources: ["),
    Request("0.2.0", "json", "PUT /v1/config", body=EXPORT),
    Request("0.2.0", "json", "PUT /v1/config", body=EXPORT, if_match='"stale"'),
    Request("0.2.0", "json", "PUT /v1/config", body=EXPORT, if_match=CURRENT_ETAG),
    Request("0.4.0", "json", "PATCH /v1/config", body="options: {stonith-enabled: true}"),
    Request("0.2.0", "json", "GET /v1/absent"),
)


def play(url: str, tokens: dict[str, str], releases: list[str]) -> Facts:
    """Send the requests that one of the `releases` has introduced. `tokens` has a token for each role."""
    with httpx.Client(base_url=url, timeout=120, trust_env=False, verify=False) as client:
        found = {each.name: _send(client, each, tokens) for each in REQUESTS if each.since in releases}
        found["GET /v1/events"] = _first_events(client, tokens["viewer"])
        paths = client.get("/openapi.json", headers=_authorization(tokens["viewer"])).json()["paths"]
        found["GET /openapi.json"] = {f"{method.upper()} {path}" for path in paths for method in paths[path]}
    return found


def _authorization(token: str) -> dict[str, str]:
    return {"Authorization": f"Bearer {token}"}


def _send(client: httpx.Client, request: Request, tokens: dict[str, str]) -> set[str]:
    headers = _authorization(tokens[request.token]) if request.token else {}
    content, if_match = request.body, request.if_match
    if content == EXPORT:
        export = client.get("/v1/config", headers=headers)
        content, if_match = export.text, if_match.replace(CURRENT_ETAG, export.headers["ETag"])
    if if_match:
        headers["If-Match"] = if_match
    body = {"json": content} if isinstance(content, dict) else {"content": content}
    answer = client.request(*request.line.split(), headers=headers, **body)
    found = {f"status {answer.status_code}", f"type {answer.headers['Content-Type'].partition(';')[0]}"}
    if "ETag" in answer.headers:
        found.add("has an ETag")
    return found | facts.of_output(request.form, answer.text)


def _first_events(client: httpx.Client, token: str) -> set[str]:
    """Return the facts of the events with which a stream begins."""
    events, name = {}, ""
    with client.stream("GET", "/v1/events", headers=_authorization(token)) as stream:
        for line in stream.iter_lines():
            field, _, value = line.partition(": ")
            if field == "event":
                name = value
            elif field == "data":
                events[name] = json.loads(value)
            if {"status", "links"} <= set(events) or name == "keepalive":
                break
    return set(facts.of_data({name: events.get(name) for name in ("status", "links")}))
