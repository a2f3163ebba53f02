# SPDX-License-Identifier: GPL-2.0-or-later
"""Reads from a webhook's answer how long to wait before the next attempt.

A pause that is read as too short costs one more refused request. One that is read as too long holds up an alert.
"""

from __future__ import annotations

import datetime
import email.utils
import re
from email.message import Message

_DISCORD_WEBHOOK = re.compile(r"/api(/v\d+)?/webhooks/\d+/")
"""It also takes the format `slack`, under a longer path."""
_API_VERSION = re.compile(r"/api/v(\d{1,3})/")
_DISCORD_DEFAULT_VERSION, _DISCORD_FIRST_VERSION_IN_SECONDS = 6, 8
_LEAST_UNIX_TIME_S = 1_000_000_000


def pause_s(headers: Message, path: str, format_name: str, now_s: float) -> float:
    """Return the pause that the headers of an answer ask for. An invalid header asks for none.

    `path` is that of the webhook's URL. A point in time is compared with the receiver's clock, if the answer has that.
    """
    retry_after = headers.get("Retry-After", "")
    answered_s = _date_s(headers.get("Date", "")) or now_s
    number = _number(retry_after)
    if number is None:
        asked_s = (_date_s(retry_after) or answered_s) - answered_s
    elif number >= _LEAST_UNIX_TIME_S:
        asked_s = number - answered_s
    else:
        asked_s = number / 1000 if _counts_milliseconds(path, format_name) else number
    # Discord's own header is always in seconds, but covers only the limit of the webhook, and not that of its channel.
    return max(asked_s, _number(headers.get("X-RateLimit-Reset-After", "")) or 0)


def _counts_milliseconds(path: str, format_name: str) -> bool:
    """Return True for Discord's earlier API, which also answers the URLs without a version that it gives its users."""
    named = _API_VERSION.search(path)
    version = int(named[1]) if named else _DISCORD_DEFAULT_VERSION
    is_discord = format_name == "discord" or _DISCORD_WEBHOOK.match(path) is not None
    return is_discord and version < _DISCORD_FIRST_VERSION_IN_SECONDS


def _number(text: str) -> float | None:
    return float(text) if re.fullmatch(r"\s*(\d+\.?\d*|\.\d+)\s*", text, re.ASCII) else None


def _date_s(text: str) -> float | None:
    try:
        date = email.utils.parsedate_to_datetime(text)
    except (ValueError, OverflowError):
        return None
    return date.replace(tzinfo=date.tzinfo or datetime.UTC).timestamp()
