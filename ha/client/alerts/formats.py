# SPDX-License-Identifier: GPL-2.0-or-later
"""The HTTP requests that carry a message to each kind of service.

A message has names and errors that users and agents have chosen. No service may read them as markup or as a mention.
"""

from __future__ import annotations

import base64
import datetime
import html
import re
from collections.abc import Callable, Mapping

import msgspec
from msgspec import Struct

from ha.client.alerts.firing import LEAST_FIRING_MS
from ha.client.alerts.model import Notice
from ha.config.alert_parameters import FORMAT, ROUTING_KEY, format_of

SLACK_BYTES = 4_000
DISCORD_BYTES = 2_000
GOOGLE_CHAT_BYTES = 4_000
TEAMS_BYTES = 8_000
"""With its card, and with JSON's escapes, this text stays below the 28 KB of a message."""
NTFY_BYTES = 4_000
"""ntfy turns a text of 4,096 bytes into an attachment."""
FIRING_MS = 3_600_000
"""Alertmanager ends an alert that is not repeated for this long. Its default would do so early in an outage."""
CLOCK_MARGIN_MS = 5_000
"""An end is dated back by this much. Alertmanager ignores one that is in the future by its own clock."""

_ZERO_WIDTH_SPACE = "\u200b"
_FENCE = "```"
_CUT = "\n..."
_SUPPRESS_EMBEDS = 4


class Request(Struct, frozen=True):
    body: bytes
    headers: Mapping[str, str] = {}
    query: Mapping[str, str] = {}
    """Parameters for the URL. Those that it has already stay as they are."""


def requests_for(notice: Notice, parameters: Mapping[str, str]) -> list[Request]:
    """Return the requests to send, in order. The alert's parameters must have no `webhook_fault`."""
    name = format_of(parameters)
    if name == "pagerduty":
        return _pagerduty(notice, parameters[ROUTING_KEY])
    return [_SINGLE[name](notice)]


def needs_repeats(parameters: Mapping[str, str]) -> bool:
    """Return True if the receiver forgets a problem unless it is sent again and again."""
    return parameters.get(FORMAT) == "alertmanager"


def _json(notice: Notice) -> Request:
    fields = msgspec.structs.asdict(notice)
    return _encoded({name: value for name, value in fields.items() if name not in ("severity", "began_ms")})


def _slack(notice: Notice) -> Request:
    text = _clipped(html.escape(notice.text, quote=False), SLACK_BYTES)
    return _encoded({"text": text, "mrkdwn": False, "unfurl_links": False, "unfurl_media": False})


def _teams(notice: Notice) -> Request:
    """Return an Adaptive Card, as a workflow expects it. Unlike a TextBlock, a TextRun has no Markdown."""
    text = re.sub(r"(?<=\{)(?=\{)", _ZERO_WIDTH_SPACE, notice.text)  # {{DATE(...)}} would be evaluated
    subject, *lines = filter(None, _clipped(text, TEAMS_BYTES).split("\n"))
    runs = [{"text": subject, "weight": "Bolder"}, *({"text": line} for line in lines)]
    body = [{"type": "RichTextBlock", "inlines": [{"type": "TextRun", **run}]} for run in runs]
    card = {"type": "AdaptiveCard", "version": "1.2", "body": body, "msteams": {"width": "Full"}}
    attachment = {"contentType": "application/vnd.microsoft.card.adaptive", "contentUrl": None, "content": card}
    return _encoded({"type": "message", "attachments": [attachment]})


def _discord(notice: Notice) -> Request:
    """Without `wait`, Discord answers with success before it has saved the message, and never reports its loss."""
    content = _code_block(notice.text, DISCORD_BYTES)
    request = _encoded({"content": content, "allowed_mentions": {"parse": []}, "flags": _SUPPRESS_EMBEDS})
    return msgspec.structs.replace(request, query={"wait": "true"})


def _google_chat(notice: Notice) -> Request:
    """Google Chat has no escape for `<users/all>` and `<URL|label>`, so an invisible character breaks them."""
    return _encoded({"text": _code_block(notice.text.replace("<", f"<{_ZERO_WIDTH_SPACE}"), GOOGLE_CHAT_BYTES)})


def _pagerduty(notice: Notice, routing_key: str) -> list[Request]:
    """Return events of the Events API v2. A sample is resolved at once, so that it leaves no incident open."""
    event = {"routing_key": routing_key, "dedup_key": notice.incident}
    payload = {
        "summary": notice.subject, "source": notice.cluster or notice.node, "severity": _severity(notice),
        "timestamp": _time(notice.at_ms), "custom_details": {"message": notice.text, "node": notice.node},
    }  # fmt: skip
    trigger = _encoded({**event, "event_action": "trigger", "payload": payload, "client": "Heartbeat"})
    resolve = _encoded({**event, "event_action": "resolve"})
    return {"over": [resolve], "test": [trigger, resolve]}.get(notice.state, [trigger])


def _alertmanager(notice: Notice) -> Request:
    """Return an alert for the API v2. The labels identify it, so they are the same in all messages of an incident."""
    name = {"critical": "HaIncident", "warning": "HaNotReady", "info": "HaTest"}[severity := _severity(notice)]
    starts_ms = min(notice.began_ms or notice.at_ms, notice.at_ms - CLOCK_MARGIN_MS)
    lasts_ms = {"over": -CLOCK_MARGIN_MS, "test": LEAST_FIRING_MS}.get(notice.state, FIRING_MS)
    alert = {
        "labels": {"alertname": name, "cluster": notice.cluster, "incident": notice.incident, "severity": severity},
        "annotations": {"summary": notice.subject, "description": notice.text},
        "startsAt": _time(starts_ms),
        "endsAt": _time(notice.at_ms + lasts_ms),
    }
    return _encoded([alert])


def _ntfy(notice: Notice) -> Request:
    title = notice.subject
    if not title.isascii() or "=?" in title:  # ntfy decodes the words of RFC 2047
        title = f"=?UTF-8?B?{base64.b64encode(title.encode()).decode()}?="
    priority, tag = {"critical": ("high", "rotating_light"), "warning": ("default", "warning")}.get(
        _severity(notice), ("default", "information_source")
    )
    if notice.state == "over":
        priority, tag = "default", "white_check_mark"
    headers = {"Content-Type": "text/plain; charset=utf-8", "Title": title, "Priority": priority, "Tags": tag}
    return Request(_clipped(notice.text.partition("\n")[2].strip(), NTFY_BYTES).encode(), headers)


_SINGLE: Mapping[str, Callable[[Notice], Request]] = {
    "json": _json, "slack": _slack, "teams": _teams, "discord": _discord, "google-chat": _google_chat,
    "alertmanager": _alertmanager, "ntfy": _ntfy,
}  # fmt: skip


def _encoded(body: object) -> Request:
    return Request(msgspec.json.encode(body), {"Content-Type": "application/json"})


def _severity(notice: Notice) -> str:
    return "info" if notice.state == "test" else "critical" if notice.severity == "error" else "warning"


def _time(at_ms: int) -> str:
    return datetime.datetime.fromtimestamp(at_ms / 1000, datetime.UTC).isoformat(timespec="milliseconds")


def _code_block(text: str, max_bytes: int) -> str:
    """Return the text between fences, in which there is no markup. The text itself cannot close the block."""
    inner = re.sub("(?<=`)(?=`)", _ZERO_WIDTH_SPACE, text)
    return f"{_FENCE}\n{_clipped(inner, max_bytes - 2 * len(_FENCE) - 2)}\n{_FENCE}"


def _clipped(text: str, max_bytes: int) -> str:
    """Return the whole lines that fit. A text has at least as many bytes as a service counts characters."""
    data = text.encode()
    if len(data) <= max_bytes:
        return text
    start = data[: max_bytes - len(_CUT)].decode(errors="ignore")
    return (start.rpartition("\n")[0] or start) + _CUT
