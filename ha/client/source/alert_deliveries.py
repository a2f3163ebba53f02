# SPDX-License-Identifier: GPL-2.0-or-later
"""The last outcome of a delivery to each recipient of an alert, as shared records.

A record's name comes from `ha.lrm.model.alerts.settings_of`, so it no longer applies when the alert is changed.
"""

from __future__ import annotations

import hashlib
from collections.abc import Mapping

from msgspec import Struct

from ha.client.source import shared_records
from ha.config.alert_parameters import ROUTING_KEY
from ha.root import Root

NODE = "#deliveries"


class Delivery(Struct, frozen=True, omit_defaults=True):
    node: str
    """The node that has tried."""
    at_ms: int
    error: str = ""
    """The reason of a failure, with its secrets masked."""
    retry_at_ms: int = 0
    """The receiver has asked for no further message before this time."""
    address: str = ""
    """A result of `address_digest`."""


def address_digest(environment: Mapping[str, str]) -> str:
    """Return a word that shows a change of an agent's stored secrets. It is too short to confirm a guess."""
    address = environment.get("CRM_alert_recipient", ""), environment.get(ROUTING_KEY, "")
    return hashlib.sha256(repr(address).encode()).hexdigest()[:3]


def load(root: Root, timeout_ms: int) -> dict[str, Delivery]:
    """Return the records by their names. A damaged one counts as a failure. Raises ClientError."""
    found = shared_records.load_all(root, NODE, "", Delivery, timeout_ms)
    damaged = Delivery("a node", 0, "the record of the last delivery is damaged")
    return {name: record or damaged for (_, name), record in found.items()}


def store(root: Root, settings: str, delivery: Delivery, timeout_ms: int) -> None:
    """Replace the record of an alert's recipient. Raises ClientError."""
    shared_records.store(root, NODE, settings, delivery, timeout_ms)
