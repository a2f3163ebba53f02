# SPDX-License-Identifier: GPL-2.0-or-later
"""Reads and sets keys of the running corosync in cmap, its key-value store. Every function here can block.

Source: cmap_keys(7), cmap_overview(3).
"""

from __future__ import annotations

import sys
from ctypes import byref, c_int, c_size_t, c_uint32, c_uint64, create_string_buffer
from typing import Any

from ha.corosync.io.host import ThisHost
from ha.corosync.io.libraries import CMAP, NO_MORE, NOT_FOUND, CorosyncError, Handle
from ha.corosync.model.keys import InvalidKey, settings_of
from ha.corosync.model.settings import Settings
from ha.corosync.model.values import is_number_key

PREFIXES = (b"nodelist.", b"quorum.", b"totem.", b"runtime.config.totem.")
"""The keys that Settings are made of."""
TRACKED_PREFIXES = (
    *(prefix for prefix in PREFIXES if prefix != b"quorum."),
    b"quorum.device.", b"quorum.two_node", b"quorum.auto_tie_breaker",
)  # fmt: skip
"""Those that can change. corosync 3.1.7 crashes if quorum.cancel_wait_for_all is set while a client tracks that key."""

MAX_KEY_BYTES = 256
MAX_VALUE_BYTES = 16 * 1024
SIGNED_TYPES = (1, 3, 5, 7)
UNSIGNED_TYPES = (2, 4, 6, 8)
STRING_TYPE = 11
TRACK_ALL_CHANGES_BY_PREFIX = 15


class Cmap:
    def __init__(self) -> None:
        self.handle = Handle(CMAP, "initialize")

    def close(self) -> None:
        self.handle.close()

    def track(self, on_key: Any) -> None:
        """Have the C callback called for each change of a key that Settings are made of."""
        for prefix in TRACKED_PREFIXES:
            self.handle.request("track_add", prefix, TRACK_ALL_CHANGES_BY_PREFIX, on_key, None, byref(c_uint64()))

    def admit(self, uid: int) -> None:
        """Let this user connect to corosync, until corosync ends."""
        self.handle.request("set_uint8", f"uidgid.uid.{uid}".encode(), 1)

    def cancel_wait_for_all(self) -> None:
        self.handle.request("set_uint8", b"quorum.cancel_wait_for_all", 1)

    def keys(self) -> dict[str, str]:
        """Return the keys. They are read until two readings agree, because a reload can fall between two keys."""
        previous, keys = None, self._read_keys()
        while keys != previous:
            previous, keys = keys, self._read_keys()
        return keys

    def settings(self) -> Settings:
        """Return the settings, in which a node without a name has a placeholder."""
        keys = self.keys()
        if keys.get("quorum.provider") != "corosync_votequorum":
            raise CorosyncError(
                "corosync runs without votequorum, so it cannot decide on quorum. Put `provider: corosync_votequorum` "
                "into the quorum section of corosync.conf on all nodes, and restart corosync"
            )
        try:
            return settings_of(keys, ThisHost())
        except InvalidKey as error:
            raise CorosyncError(f"the configuration of the running corosync is unusable: {error}") from error

    def _read_keys(self) -> dict[str, str]:
        values = {key.decode(errors="replace"): self._get(key) for prefix in PREFIXES for key in self._list(prefix)}
        return {key: value for key, value in values.items() if value is not None}

    def _list(self, prefix: bytes) -> list[bytes]:
        cursor, key, keys = c_uint64(), create_string_buffer(MAX_KEY_BYTES), []
        self.handle.request("iter_init", prefix, byref(cursor))
        while self.handle.request("iter_next", cursor, key, None, None, unless=NO_MORE):
            keys.append(key.value)
        self.handle.request("iter_finalize", cursor)
        return keys

    def _get(self, key: bytes) -> str | None:
        """Return an integer or a string as text. Return None for a deleted key, or a type that corosync ignores."""
        value, length, kind = create_string_buffer(MAX_VALUE_BYTES), c_size_t(MAX_VALUE_BYTES), c_int()
        if not self.handle.request("get", key, value, byref(length), byref(kind), unless=NOT_FOUND):
            return None
        if kind.value == STRING_TYPE and not is_number_key(key.decode(errors="replace")):
            return value.value.decode(errors="replace")
        if kind.value in SIGNED_TYPES + UNSIGNED_TYPES:
            return str(int.from_bytes(value.raw[: length.value], sys.byteorder, signed=kind.value in SIGNED_TYPES))
        return None


def local_node_id(handle: Handle) -> int:
    """Return corosync's id of this node. The handle is one of CPG or cfg."""
    node_id = c_uint32()
    handle.request("local_get", byref(node_id))
    return node_id.value
