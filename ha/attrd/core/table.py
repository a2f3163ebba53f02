# SPDX-License-Identifier: GPL-2.0-or-later
"""Every attribute of every node, as far as this attrd knows. Tables that have seen the same entries are equal."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping

import msgspec
from msgspec.structs import replace

from ha.attrd.model import as_id, is_of_agents
from ha.attrd.msg import ENTRIES_LIMIT, Entry, Spread, Stamp
from ha.ccm.msg import MAX_MULTICAST_BYTES

Key = tuple[str, str]
"""Node and name."""

LENGTH_LIMIT = 4 * 1024 * 1024
"""Of all values together: the table has to fit into one message, and into the CIB."""
SHORT_LENGTH = 64
"""Such values are taken beyond that: failures are still counted, and nodes can still leave."""
SPREAD_BYTES = MAX_MULTICAST_BYTES - 1024
"""Of the entries of one multicast; the rest is for what is around them."""


def spreads(entries: Iterable[Entry]) -> Iterator[Spread]:
    """The entries in as few messages as can be multicast. One always fits, by the limits of `ha.attrd.model`."""
    batch: list[Entry] = []
    batch_bytes = 0
    for entry in entries:
        size_bytes = len(msgspec.msgpack.encode(entry))
        if batch and batch_bytes + size_bytes > SPREAD_BYTES:
            yield Spread(entries=batch)
            batch, batch_bytes = [], 0
        batch.append(entry)
        batch_bytes += size_bytes
    if batch:
        yield Spread(entries=batch)


class AttributeTable:
    def __init__(self, writer: str) -> None:
        self.entries: dict[Key, Entry] = {}
        self.cleared: dict[str, Stamp] = {}
        self._writer = writer
        self._counter = 0
        self._names: dict[Key, str] = {}
        """Of the attributes that have a value, by node and their id in the CIB."""
        self._length = 0

    def next_stamp(self) -> Stamp:
        """A new one, greater than any seen."""
        self._counter += 1
        return Stamp(self._counter, self._writer)

    def value(self, key: Key) -> str | None:
        entry = self.entries.get(key)
        return None if entry is None else entry.value

    def is_full(self) -> bool:
        return len(self.entries) >= ENTRIES_LIMIT

    def reason_to_refuse(self, key: Key, value: str | None) -> str:
        """Why its owner must not give the attribute this value; "" if it may."""
        node, name = key
        twin = self._names.get((node, as_id(name)), name)
        if value is not None and twin != name and is_of_agents(name):
            return f"{name} would overwrite {twin} in the CIB: both have the id {as_id(name)}"
        more = len(value or "") - len(self.value(key) or "")
        if more > 0 and len(value or "") > SHORT_LENGTH and self._length + more > LENGTH_LIMIT:
            return f"the total length of all attribute values would exceed {LENGTH_LIMIT} characters"
        return ""

    def _put(self, key: Key, entry: Entry | None) -> None:
        place = key[0], as_id(key[1])
        self._length -= len(self.value(key) or "")
        if self._names.get(place) == key[1]:
            del self._names[place]
        if entry is None:
            del self.entries[key]
            return
        self.entries[key] = entry
        if entry.value is not None:
            self._names[place] = entry.name
            self._length += len(entry.value)

    def merge(self, entries: Iterable[Entry], cleared: Mapping[str, Stamp]) -> set[Key]:
        """Take in what is newer; which attributes have changed."""
        changed: set[Key] = set()
        for node, stamp in cleared.items():
            changed |= self.clear(node, stamp)
        for entry in entries:
            self._see(entry.stamp)
            key = entry.node, entry.name
            known = self.entries.get(key)
            if known is not None and known.stamp >= entry.stamp:
                continue
            gone = self.cleared.get(entry.node)
            if (gone is not None and gone >= entry.stamp) or (known is None and self.is_full()):
                continue
            self._put(key, entry)
            changed.add(key)
        return changed

    def clear(self, node: str, stamp: Stamp) -> set[Key]:
        """Drop what the node had until then; what was dropped."""
        self._see(stamp)
        if self.cleared.get(node, Stamp()) >= stamp:
            return set()
        self.cleared[node] = stamp
        gone = {key for key, entry in self.entries.items() if key[0] == node and entry.stamp <= stamp}
        for key in gone:
            self._put(key, None)
        return gone

    def override_stale(self, entries: Iterable[Entry]) -> list[Entry]:
        """For a writer that has forgotten nothing of its node's life: a word of its own about that node which is news
        to it is of a former life, whatever its stamp. Newer entries that say what holds now."""
        newer = []
        for entry in entries:
            if entry.node == entry.stamp.writer == self._writer:
                known = self.entries.get((entry.node, entry.name))
                if known is None or (known != entry and known.stamp <= entry.stamp):
                    self._see(entry.stamp)
                    newer.append(replace(known or replace(entry, value=None, dampen_ms=0), stamp=self.next_stamp()))
        return newer

    def sorted_entries(self) -> list[Entry]:
        return [self.entries[key] for key in sorted(self.entries)]

    def add_if_absent(self, entry: Entry) -> None:
        self.entries.setdefault((entry.node, entry.name), entry)

    def nodes(self) -> set[str]:
        """Return the nodes that have an entry."""
        return {node for node, _ in self.entries}

    def keys_of(self, node: str) -> list[Key]:
        return [key for key in self.entries if key[0] == node]

    def public(self, keys: Iterable[Key]) -> list[Key]:
        """Return, sorted, those of `keys` that are in the table and not private."""
        return [key for key in sorted(keys) if key in self.entries and not self.entries[key].private]

    def _see(self, stamp: Stamp) -> None:
        self._counter = max(self._counter, stamp.counter)
