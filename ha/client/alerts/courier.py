# SPDX-License-Identifier: GPL-2.0-or-later
"""Sends the messages of a review to one recipient, and records for the status whether that works."""

from __future__ import annotations

import time
from collections.abc import Callable

from ha.client.alerts.model import DeliveryError, Notice
from ha.client.process.clock import Clock
from ha.client.source import alert_deliveries
from ha.client.source.alert_deliveries import Delivery
from ha.config.alert_addresses import AddressError
from ha.root import Root

ATTRD_TIMEOUT_MS = 20_000
MAX_PAUSE_MS = 1_800_000
"""The longest Retry-After that is honoured. It leaves a message time for further attempts."""


class Courier:
    """`settings` and `address` are as in `alert_deliveries`. All methods raise ClientError."""

    def __init__(
        self, root: Root, send: Callable[[Notice], None], settings: str, address: str, clock: Clock = time
    ) -> None:
        self._root, self._send, self._settings, self._address, self._clock = root, send, settings, address, clock
        self._has_failed = False

    def is_ready(self) -> bool:
        """Return False while the receiver wants a pause. Call it first. A new stored secret ends a recorded failure."""
        last = alert_deliveries.load(self._root, ATTRD_TIMEOUT_MS).get(self._settings)
        self._has_failed = last is not None and bool(last.error)
        if last is None or not last.error:
            return True
        if last.address != self._address and last.node == self._root.node_name():  # nodes may differ in secrets
            self._record("")
            return True
        return not 0 < last.retry_at_ms - self._now_ms() <= MAX_PAUSE_MS

    def send(self, notice: Notice) -> None:
        """Raises DeliveryError and AddressError too."""
        try:
            self._send(notice)
        except (DeliveryError, AddressError) as error:
            self._record(" ".join(str(error).split()), error.pause_s if isinstance(error, DeliveryError) else 0)
            raise
        if self._has_failed:
            self._record("")

    def _record(self, error: str, pause_s: float = 0) -> None:
        now_ms = self._now_ms()
        retry_at_ms = now_ms + int(min(pause_s * 1000, MAX_PAUSE_MS)) if pause_s else 0
        delivery = Delivery(self._root.node_name(), now_ms, error, retry_at_ms, self._address)
        alert_deliveries.store(self._root, self._settings, delivery, ATTRD_TIMEOUT_MS)
        self._has_failed = bool(error)

    def _now_ms(self) -> int:
        return int(self._clock.time() * 1000)
