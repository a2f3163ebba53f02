# SPDX-License-Identifier: GPL-2.0-or-later
"""The header of a CIB generation in shared memory."""

from __future__ import annotations

from msgspec import Struct

from ha.cib.io.layout import HEADER, HEADER_BYTES, SEGMENT_MAGIC
from ha.cib.msg import Version


class Header(Struct, frozen=True):
    """The version of a generation, and the length and checksum of each of its parts. `term` is described in
    `PublishCib`.
    """

    generation: int
    version: Version
    length: int
    checksum: int
    diff_length: int
    diff_checksum: int
    digest: str
    term: int
    requests_length: int
    requests_checksum: int

    def pack(self) -> bytes:
        version = self.version
        return HEADER.pack(
            SEGMENT_MAGIC, self.generation, version.admin_epoch, version.epoch, version.num_updates, self.length,
            self.checksum, self.diff_length, self.diff_checksum, self.digest.encode("ascii"), self.term,
            self.requests_length, self.requests_checksum,
        )  # fmt: skip

    @classmethod
    def unpack(cls, data: bytes | memoryview, size: int) -> Header | None:
        """Decode the header of a segment of `size` bytes. Return None if it is invalid or the segment is incomplete."""
        if len(data) < HEADER.size:
            return None
        fields = HEADER.unpack_from(data)
        magic, generation, admin_epoch, epoch, num_updates, length, checksum, diff_length, diff_checksum = fields[:9]
        digest, term, requests_length, requests_checksum = fields[9:]
        digest = digest.rstrip(b"\0")
        if (
            magic != SEGMENT_MAGIC
            or HEADER_BYTES + length + diff_length + requests_length > size
            or not digest.isalnum()
        ):
            return None
        return cls(
            generation, Version(admin_epoch, epoch, num_updates), length, checksum, diff_length, diff_checksum,
            digest.decode("ascii"), term, requests_length, requests_checksum,
        )  # fmt: skip
