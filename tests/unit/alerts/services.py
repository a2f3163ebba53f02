# SPDX-License-Identifier: GPL-2.0-or-later
"""Mocks of the hosted services. Each refuses what its service documents as invalid, and keeps what a reader would see.

Sources: Slack's "Formatting text" and "Incoming webhooks", the trigger "When a Teams webhook request is received" with
the schema of Adaptive Cards, Discord's "Execute Webhook", Google Chat's text messages, and PagerDuty's Events API v2.
"""

import datetime
import html
import http.server
import json
import re


class Service(http.server.BaseHTTPRequestHandler):
    """`read` returns what is shown, and raises for an invalid request, markup or a mention."""

    max_bytes = 512_000

    def do_POST(self):
        data = self.rfile.read(int(self.headers["Content-Length"]))
        try:
            assert self.headers["Content-Type"] == "application/json" and len(data) <= self.max_bytes
            self.server.messages.append(self.read(json.loads(data)))
        except (AssertionError, KeyError, ValueError) as error:
            print(f"{type(self).__name__} refuses {data!r}: {error!r}")
            self.send_response_only(400)
        else:
            self.send_response_only(202)
        self.end_headers()


class Slack(Service):
    def read(self, body):
        text = body["text"]
        assert 0 < len(text) <= 4_000
        assert body.get("mrkdwn") is False and not body.get("link_names")
        assert not re.search("[<>]|&(?!amp;|lt;|gt;)", text)
        return html.unescape(text)


class Teams(Service):
    max_bytes = 28_000

    def read(self, body):
        (attachment,) = body["attachments"]
        card = attachment["content"]
        assert (body["type"], card["type"]) == ("message", "AdaptiveCard")
        assert attachment["contentType"] == "application/vnd.microsoft.card.adaptive"
        assert "1.2" <= card["version"] <= "1.5" and "entities" not in card.get("msteams", {})
        assert {block["type"] for block in card["body"]} == {"RichTextBlock"}, "a TextBlock has Markdown"
        runs = [run for block in card["body"] for run in block["inlines"]]
        assert all(run["type"] == "TextRun" and run["text"] and "{{" not in run["text"] for run in runs)
        return "\n".join(run["text"] for run in runs)


class Discord(Service):
    def read(self, body):
        assert 0 < len(body["content"].encode("utf-16-le")) <= 2 * 2_000
        assert body["allowed_mentions"] == {"parse": []} and body.get("flags", 0) in (0, 4)
        return code_block(body["content"])


class GoogleChat(Service):
    max_bytes = 32_000

    def read(self, body):
        assert set(body) == {"text"} and len(body["text"]) <= 4_096
        assert not re.search("<(users/|https?:)", body["text"])
        return code_block(body["text"])


class PagerDuty(Service):
    """Keeps the action, the key of the incident and the payload of each event."""

    def read(self, body):
        assert len(body["routing_key"]) == 32 and 0 < len(body["dedup_key"]) <= 255
        assert body["event_action"] in ("trigger", "acknowledge", "resolve")
        if body["event_action"] == "trigger":
            payload = body["payload"]
            assert 0 < len(payload["summary"]) <= 1_024 and payload["source"]
            assert payload["severity"] in ("critical", "error", "warning", "info")
            datetime.datetime.fromisoformat(payload["timestamp"])
        return body["event_action"], body["dedup_key"], body.get("payload")


def code_block(text):
    before, inner, after = text.split("```")
    assert before == after == ""
    return inner.strip("\n")
