# SPDX-License-Identifier: GPL-2.0-or-later
"""Caches agent metadata, which the crmd and the tools request often. It is read once for each version of an agent."""

from __future__ import annotations

from collections import OrderedDict

from msgspec import Struct

from ha.lib.machine import Client, Local
from ha.lrm.model.execution import MetadataRead, ReadMetadata
from ha.lrm.msg import GetMetadata

MAX_CACHED_AGENTS = 256
"""The size of the cache. The least recently used entry is dropped first."""

Requester = Local | Client
AgentKey = tuple[str, str, str]


class Reading(Struct):
    """A read of one agent's metadata that is in progress."""

    key: AgentKey
    known: tuple[str, str]
    """The cached (checksum, XML) at the start of the read, or two empty strings."""
    waiting: list[tuple[Requester, str]] = []
    """The requesters, with their request ids."""


class MetadataCache:
    """Holds each agent's metadata with the checksum of its file, and merges concurrent requests for one agent."""

    def __init__(self) -> None:
        self._known: OrderedDict[AgentKey, tuple[str, str]] = OrderedDict()
        self._readings: dict[int, Reading] = {}
        self._serial = 0

    def ask(self, request: GetMetadata, requester: Requester) -> tuple[int, ReadMetadata] | None:
        """Register a request.

        Return the serial number and the read to execute, or None if that read is already running.
        """
        key = (request.agent_class, request.provider, request.agent_type)
        for reading in self._readings.values():
            if reading.key == key:
                reading.waiting.append((requester, request.request_id))
                return None
        self._serial += 1
        reading = Reading(key, self._known.get(key, ("", "")), [(requester, request.request_id)])
        self._readings[self._serial] = reading
        return self._serial, ReadMetadata(
            agent_class=request.agent_class,
            agent_type=request.agent_type,
            provider=request.provider,
            known=reading.known[0],
        )

    def on_read(self, serial: int, read: MetadataRead) -> tuple[list[tuple[Requester, str]], int, str, str]:
        """Cache the outcome of a read. Return the waiting requesters and their answer: exit code, XML and reason."""
        reading = self._readings.pop(serial)
        self._known.pop(reading.key, None)
        entry = reading.known if read.unchanged else (read.checksum, read.xml)
        if read.rc == 0 and entry[0]:
            self._known[reading.key] = entry
            if len(self._known) > MAX_CACHED_AGENTS:
                self._known.popitem(last=False)
        return reading.waiting, read.rc, entry[1] if read.rc == 0 else "", read.reason
