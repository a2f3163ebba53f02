# SPDX-License-Identifier: GPL-2.0-or-later
"""The state that the haresources worker saves, so that a restarted worker continues where it stopped."""

from __future__ import annotations

from collections.abc import Mapping

import msgspec

from ha.machine import Outbox, Persist

RECORD = "holding"


class Record(msgspec.Struct, frozen=True):
    """What survives a restart of the worker: valid in the same boot only. Under another pair of supervisors the other
    node may have taken over meanwhile: then only what still runs is held."""

    boot_id: str
    owned: str
    transfer: tuple[str, str] = ("", "none")
    """Phase and subject, with a Heartbeat 3.0.6: what it says of what it holds is not true before `done`, and it waits
    for ours. One of ours is asked again."""
    lent: bool = False
    pair_id: str = ""
    peer_file: str = ""
    """The mark of the other node's haresources, as far as we know: what is local by it may run there."""


class RecordFile:
    def __init__(self, outbox: Outbox) -> None:
        self._outbox = outbox
        self._saved = b""

    def load(self, persisted: Mapping[str, bytes]) -> Record | None:
        """Return the saved record, or None if there is none or it is unreadable."""
        try:
            record: Record | None = msgspec.json.decode(persisted.get(RECORD, b"null"), type=Record | None)
        except msgspec.MsgspecError as error:
            self._outbox.log("error", f"discarding the saved state: cannot read {RECORD}: {error}")
            return None
        return record

    def save(self, record: Record) -> None:
        """Write the record durably, unless it equals the last one written."""
        data = msgspec.json.encode(record)
        if data != self._saved:
            self._saved = data
            self._outbox.emit(Persist(RECORD, data))
