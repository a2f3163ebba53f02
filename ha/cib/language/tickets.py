# SPDX-License-Identifier: GPL-2.0-or-later
"""Tells the state of tickets from the records that the cib keeps beside it. `ha.cib.model.tickets` describes those."""

from __future__ import annotations

from collections.abc import Mapping

from ha.cib.language.web_tokens import is_token

SET_ASIDE_PREFIX = "ha-ticket-before-boot."
"""Begins the id of a `ticket_state` that was read from disk, and is not in effect."""
STAMPS = {"granted": "ha-granted-written", "standby": "ha-standby-written"}
"""The attributes that decide whether a ticket's resources run, each with the one that records its last write."""


def is_ticket(state_id: str | None) -> bool:
    """Return True for the id of a `ticket_state` that holds the state of a ticket."""
    return bool(state_id and not is_token(state_id) and not state_id.startswith(SET_ASIDE_PREFIX))


def visible_state(attributes: Mapping[str, str]) -> dict[str, str]:
    """Return the attributes of a `ticket_state` that tools show and booth loads, without the id."""
    return {name: value for name, value in attributes.items() if name != "id" and name not in STAMPS.values()}
