# SPDX-License-Identifier: GPL-2.0-or-later
"""The table of all nodes' attributes. Tables that have merged the same entries are equal, whatever the order."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping

import msgspec
from msgspec.structs import replace

from ha.attrd.model import UTILIZATION, as_id, is_of_agents
from ha.attrd.msg import ENTRIES_LIMIT, Entry, Spread, Stamp
from ha.ccm.msg import MAX_MULTICAST_BYTES

Key = tuple[str, str]
"""A node name and an attribute name."""

LENGTH_LIMIT = 4 * 1024 * 1024
"""The limit on the total length of all values. The table must fit into one message, and into the CIB."""
SHORT_LENGTH = 64
"""Values up to this length are accepted beyond LENGTH_LIMIT, so that fail counts and shutdown requests keep working."""
SPREAD_BYTES = MAX_MULTICAST_BYTES - 1024
"""The most bytes of entries in one multicast. The remainder is reserved for the message's other fields."""


def spreads(entries: Iterable[Entry]) -> Iterator[Spread]:
    """Yield the entries in as few multicast messages as possible.

    The limits in `ha.attrd.model` let any one entry fit.
    """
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
    """One attrd's replica of all attributes. For each attribute, the entry with the greatest stamp wins."""

    def __init__(self, writer: str) -> None:
        self.entries: dict[Key, Entry] = {}
        self.cleared: dict[str, Stamp] = {}
        """The stamp at which each node's attributes were last cleared. Older entries are ignored."""
        self._writer = writer
        self._counter = 0
        self._names: dict[Key, str] = {}
        """The name of each attribute that has a value, by node and by its id in the CIB."""
        self._holders: dict[str, set[str]] = {}
        """The nodes that have a value, by the attribute's name."""
        self._length = 0

    def next_stamp(self, above: int = 0) -> Stamp:
        """Return a new stamp, greater than any that this table has seen, and with a counter greater than `above`."""
        self._counter = max(self._counter, above) + 1
        return Stamp(self._counter, self._writer)

    def value(self, key: Key) -> str | None:
        entry = self.entries.get(key)
        return None if entry is None else entry.value

    def resolve(self, node: str, name: str, *, utilization: bool) -> str:
        """Return the table's name for the attribute that a request names. An existing ordinary one comes first."""
        is_implied = self.value((node, name)) is None and self.value((node, UTILIZATION + name)) is not None
        return UTILIZATION + name if utilization or is_implied else name

    def is_full(self) -> bool:
        return len(self.entries) >= ENTRIES_LIMIT

    def reason_to_refuse(self, key: Key, value: str | None) -> str:
        """Return why the attribute cannot take this value, an id clash or the length limit, or "" if it can."""
        node, name = key
        rival = self._names.get((node, as_id(name)), name)
        if value is not None and rival != name and is_of_agents(name):
            return f"{name} would overwrite {rival} in the CIB: both have the id {as_id(name)}"
        more = len(value or "") - len(self.value(key) or "")
        if more > 0 and len(value or "") > SHORT_LENGTH and self._length + more > LENGTH_LIMIT:
            return f"the total length of all attribute values would exceed {LENGTH_LIMIT} characters"
        return ""

    def _put(self, key: Key, entry: Entry | None) -> None:
        place = key[0], as_id(key[1])
        self._length -= len(self.value(key) or "")
        if self._names.get(place) == key[1]:
            del self._names[place]
        self._holders.get(key[1], set()).discard(key[0])
        if not self._holders.get(key[1], True):
            del self._holders[key[1]]
        if entry is None:
            del self.entries[key]
            return
        self.entries[key] = entry
        if entry.value is not None:
            self._names[place] = entry.name
            self._holders.setdefault(entry.name, set()).add(entry.node)
            self._length += len(entry.value)

    def merge(self, entries: Iterable[Entry], cleared: Mapping[str, Stamp]) -> set[Key]:
        """Merge received entries and clearings, keeping the newer ones, and return the keys of the attributes that
        changed.
        """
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
        """Remove a node's attributes with stamps up to `stamp`, and return their keys."""
        self._see(stamp)
        if self.cleared.get(node, Stamp()) >= stamp:
            return set()
        self.cleared[node] = stamp
        gone = {key for key, entry in self.entries.items() if key[0] == node and entry.stamp <= stamp}
        for key in gone:
            self._put(key, None)
        return gone

    def override_stale(self, entries: Iterable[Entry]) -> list[Entry]:
        """Return newer entries that override those of `entries` which this node wrote in an earlier incarnation.

        Call it only if attrd has not restarted in this incarnation. It then knows all that it wrote about its own node,
        so an unknown entry is stale whatever its stamp.
        """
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
        key = entry.node, entry.name
        if key not in self.entries:
            self._put(key, entry)

    def nodes(self) -> set[str]:
        """Return the nodes that have an entry."""
        return {node for node, _ in self.entries}

    def keys_of(self, node: str) -> list[Key]:
        return [key for key in self.entries if key[0] == node]

    def values_named(self, name: str) -> list[Entry]:
        """Return the entries of all nodes that have a value for this attribute."""
        return [self.entries[node, name] for node in sorted(self._holders.get(name, ()))]

    def private_of(self, node: str) -> list[Entry]:
        """Return a node's private attributes that have a value."""
        entries = (self.entries[key] for key in sorted(self.keys_of(node)))
        return [entry for entry in entries if entry.private and entry.value is not None]

    def public(self, keys: Iterable[Key]) -> list[Key]:
        """Return, sorted, those of `keys` that are in the table and not private."""
        return [key for key in sorted(keys) if key in self.entries and not self.entries[key].private]

    def _see(self, stamp: Stamp) -> None:
        self._counter = max(self._counter, stamp.counter)
