# SPDX-License-Identifier: GPL-2.0-or-later
"""An offer is a key in corosync's key file that corosync has not loaded yet.

Problem. A node with an offer would boot with a key that the cluster does not use, and a reload would split the cluster
unless all members have the same offer. The coordinator, which is to end that state, may lose its power.

Rule. A coordinator may begin a reload only within WINDOW_S of its first request. When that time has passed and the
reload cannot be in flight any more, each node restores the former key by itself, unless corosync has loaded the new
one. corosync delivers a reload to all remaining members or to none, so they all decide alike.

The record is in /run, because after a boot corosync has loaded the file and there is nothing to decide.
"""

from __future__ import annotations

import time

from msgspec import Struct

from ha.admin.kit.server import FOLDER, load_record, store_record
from ha.admin.rotation.corosync import MESSAGES_PER_CHANGE, Corosync, Status
from ha.client.errors import ClientError
from ha.client.exit_codes import Exit
from ha.client.process.clock import wait_while
from ha.root import Root

WINDOW_S = 30
LOAD_TIMEOUT_S = 30
POLL_S = 0.1


class Offer(Struct, frozen=True):
    former_key: bytes
    before: Status
    expires_s: float
    """By the monotonic clock."""

    def is_loaded(self, now: Status) -> bool:
        return now.pid != self.before.pid or now.sent > self.before.sent

    def is_only_key(self, now: Status) -> bool:
        """Return True if corosync has also dropped the former key, as have the other members."""
        expected = MESSAGES_PER_CHANGE * len(self.before.members & now.members)
        has_sent = now.sent - self.before.sent >= MESSAGES_PER_CHANGE
        return now.pid != self.before.pid or (has_sent and now.received - self.before.received >= expected)


class Offers:
    """This node's offer, of which there is at most one. Changes need the lock under which requests are served."""

    def __init__(self, root: Root, corosync: Corosync) -> None:
        self._record, self._corosync = root.path(f"{FOLDER}/key-offer.json"), corosync

    def pending(self) -> Offer | None:
        return load_record(self._record, Offer)

    def require_none(self) -> None:
        if self.pending():
            raise ClientError(Exit.TRY_AGAIN, "another key rotation has not ended yet: ", "wait a minute")

    def make(self, key: bytes, deadline_s: float) -> None:
        self.require_none()
        _require_time(deadline_s)
        before = self._corosync.status()
        expires_s = time.monotonic() + WINDOW_S + 2 * before.stall_s
        store_record(self._record, Offer(self._corosync.stored_key(), before, expires_s))
        self._corosync.start_guard()
        self._corosync.store_key(key)

    def load(self, deadline_s: float) -> None:
        _require_time(deadline_s)
        self._corosync.reload()

    def await_use(self, key: bytes) -> None:
        if offer := self.pending():
            timeout_s = LOAD_TIMEOUT_S + offer.before.stall_s
            if wait_while(lambda: not offer.is_only_key(self._corosync.status()), timeout_s, POLL_S):
                raise ClientError(Exit.TIMEOUT, "corosync has not loaded the new key: ", "see corosync's log")
            self.end()
        if self._corosync.stored_key() != key:
            raise ClientError(Exit.TRY_AGAIN, "corosync's key file does not have the new key any more")

    def end(self) -> None:
        """Make the key file have the key that corosync has loaded."""
        if offer := self.pending():
            if not offer.is_loaded(self._corosync.status()):
                self._corosync.store_key(offer.former_key)
            self._record.unlink()


def _require_time(deadline_s: float) -> None:
    if time.monotonic() > deadline_s:
        raise ClientError(Exit.TIMEOUT, f"the nodes have not stored the new key within {WINDOW_S} s")
