# SPDX-License-Identifier: GPL-2.0-or-later
"""Tells the state of tickets from the records that the cib keeps beside it. `ha.cib.model.tickets` describes those."""

from __future__ import annotations

from collections.abc import Mapping

from ha.cib.language.values import integer
from ha.cib.language.web_tokens import is_token

SET_ASIDE_PREFIX = "ha-ticket-before-boot."
"""Begins the id of a `ticket_state` that was read from disk, and is not in effect."""
STAMPS = {"granted": "ha-granted-written", "standby": "ha-standby-written"}
"""The attributes that decide whether a ticket's resources run, each with the one that records its last write."""
EXPIRY_STAMP = "ha-expires-written"
"""The Unix time in milliseconds at which `expires` was written. Release 0.5.0 recorded none."""
ALL_STAMPS = (*STAMPS.values(), EXPIRY_STAMP)
MAX_STAMP_DIGITS = 18
FORMER_EXPIRY_OPTION = "enforce-ticket-expiry"
"""The cluster option of release 0.5.0 without which no ticket ended at its expiry."""


def is_ticket(state_id: str | None) -> bool:
    """Return True for the id of a `ticket_state` that holds the state of a ticket."""
    return bool(state_id and not is_token(state_id) and not state_id.startswith(SET_ASIDE_PREFIX))


def visible_state(attributes: Mapping[str, str]) -> dict[str, str]:
    """Return the attributes of a `ticket_state` that tools show and booth loads, without the id."""
    return {name: value for name, value in attributes.items() if name != "id" and name not in ALL_STAMPS}


def binding_expiry(attributes: Mapping[str, str]) -> int | None:
    """Return the Unix time in a ticket's `expires` if that lay in the future when it was written, or else None.

    booth gives its manual tickets an expiry in the past.
    """
    expires_s, written_ms = integer(attributes.get("expires")), attributes.get(EXPIRY_STAMP, "")
    if expires_s is None or not is_stamp(written_ms):
        return None
    return expires_s if expires_s * 1000 > int(written_ms) else None


def is_stamp(text: str) -> bool:
    return text.isascii() and text.isdigit() and len(text) <= MAX_STAMP_DIGITS
