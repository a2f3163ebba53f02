# SPDX-License-Identifier: GPL-2.0-or-later
"""Parses the recipients of the shipped alert agents. No error repeats the address of a webhook, which is a secret."""

from __future__ import annotations

import re
from typing import NamedTuple
from urllib.parse import SplitResult, urlsplit

from ha.lib.masking import MASK, RECIPIENT, STORED, mask_value

_MAILBOX = r"\w[\w.!#$%&'*+=?^`{}~-]*(?:@[\w-]+(?:\.[\w-]+)*)?"
"""sendmail would take a leading `-` for an option, `|` for a command, and `/` for a file."""
_MAIL = re.compile(rf'(?P<bare>{_MAILBOX})|(?P<name>"[^"]*"|[^<>@"]*?) *<(?P<enclosed>{_MAILBOX})>')


class AddressError(ValueError):
    """A recipient is invalid. The message says what is expected."""


class Mailbox(NamedTuple):
    name: str
    address: str


def mailbox(text: str) -> Mailbox:
    """Parse `ops@example.org`, `Operations <ops@example.org>` or the name of a local user. Raises AddressError."""
    found = _MAIL.fullmatch(text) if text.isprintable() else None
    if found is None:
        raise AddressError(
            f"invalid mail address {mask_value(RECIPIENT, text)!r}: expected one address such as ops@example.org"
        )
    return Mailbox((found["name"] or "").strip('"'), found["bare"] or found["enclosed"])


def webhook_url(text: str) -> SplitResult:
    """Parse an HTTP or HTTPS URL. Raises AddressError."""
    if not text.isprintable() or re.search(r'[ "<>]', text):
        raise AddressError("invalid webhook address: it has a space, a quote, <, > or an invisible character")
    try:
        url = urlsplit(text)
        is_valid = url.scheme in ("http", "https") and bool((url.hostname or "").encode("idna")) and url.port != 0
    except ValueError:
        is_valid = False
    if not is_valid:
        raise AddressError("invalid webhook address: expected http:// or https://, a host, and perhaps a port and path")
    return url


def address_fault(agent: str, text: str) -> str:
    """Return what is wrong with a recipient of the agent `mail` or `webhook`, or "".

    A masked address passes, because the plans of remote users are made with masks. So does a stored webhook.
    """
    try:
        if MASK not in text and (agent, text) != ("webhook", STORED):
            (mailbox if agent == "mail" else webhook_url)(text)
    except AddressError as error:
        return str(error)
    return ""
