# SPDX-License-Identifier: GPL-2.0-or-later
"""Reads the CIB from shared memory, without a lock and without needing a running cib worker."""

from __future__ import annotations

import mmap
from collections.abc import Callable
from typing import TYPE_CHECKING

from lxml import etree

from ha.cib.io.header import Header
from ha.cib.io.layout import (
    CONTROL_BYTES,
    DIFF_END,
    HEADER_BYTES,
    MAGIC,
    MAGIC_INDEX,
    WORD_INDEX,
    SharedMemoryError,
    checksum,
    map_segment,
)
from ha.cib.language.parse import parse
from ha.cib.language.refusal import Refusal
from ha.cib.model.diff import apply_diff
from ha.cib.model.document import Document
from ha.cib.model.edit import Transaction
from ha.cib.msg import CibCopy, CibGone, ReadCib
from ha.root import Root

if TYPE_CHECKING:
    from ha.shell.loop import Loop

ATTEMPTS = 50
"""How often reading the newest generation is tried. An attempt fails if the generation is replaced meanwhile."""
MAX_STEPS_BY_DIFF = 16
"""If the cached tree is more generations behind than this, the CIB is parsed again instead of being patched."""


class CibReader:
    """Reads one node's CIB from shared memory, and caches the parsed tree, which it updates by diffs.

    It also serves as the I/O adapter for ReadCib requests.
    """

    requests: tuple[type, ...] = (ReadCib,)

    def __init__(self, root: Root, on_change: Callable[[Transaction], None] | None = None) -> None:
        """`on_change` is called with the transaction of each diff that is applied to the cached tree."""
        self._on_change = on_change
        self._name = root.shared_memory("cib")
        self._control: mmap.mmap | None = None
        self._words: memoryview | None = None
        self._tree: tuple[int, Document] | None = None
        self._loop: Loop | None = None

    # As an adapter ---------------------------------------------------------------------------------------------------

    def open(self, loop: Loop) -> None:
        self._loop = loop

    def execute(self, operation: str, request: object) -> None:
        assert isinstance(request, ReadCib), type(request)
        assert self._loop is not None, "open comes first"
        self._loop.finish(operation, self.read(request.generation))

    def close(self) -> None:
        words, self._words = self._words, None
        if words is not None:
            words.release()
        if self._control is not None:
            self._control.close()
            self._control = None

    # Reading ---------------------------------------------------------------------------------------------------------

    def generation(self) -> int:
        """Return the number of the newest generation, or 0 if no CIB has been published on this node since it booted.

        Raises SharedMemoryError, an OSError, if this user may not read it.
        """
        words = self._words if self._words is not None else self._attach()
        return words[WORD_INDEX] if words is not None else 0

    def _attach(self) -> memoryview | None:
        try:
            control = map_segment(self._name)
        except FileNotFoundError:
            return None
        words = memoryview(control).cast("Q")
        if len(control) != CONTROL_BYTES or words[MAGIC_INDEX] != MAGIC:
            words.release()
            control.close()
            return None
        self._control, self._words = control, words
        return words

    def read(self, generation: int = 0) -> CibCopy | CibGone:
        """Return the newest CIB, or that of `generation` if it is not 0. Return CibGone if it is not available."""
        for _ in range(ATTEMPTS if generation == 0 else 1):
            newest = self.generation()
            if newest == 0:
                return CibGone("no CIB in shared memory: the cluster is not running on this node")
            found = self._read_segment(generation or newest)
            if found is not None:
                return found[0]
        return CibGone(f"generation {generation or 'newest'} is not in shared memory (any more)")

    def _read_segment(self, generation: int) -> tuple[CibCopy, str] | None:
        """Return a generation's CIB and digest, or None if its segment is missing or damaged."""
        try:
            segment = map_segment(f"{self._name}.{generation}")
        except FileNotFoundError:
            return None
        with segment:
            header = Header.unpack(segment[:HEADER_BYTES], len(segment))
            if header is None or header.generation != generation:
                return None
            xml = segment[HEADER_BYTES : HEADER_BYTES + header.length]
        if checksum(xml) != header.checksum:
            return None
        return CibCopy(generation, header.version, xml, header.term), header.digest

    def _read_diffs(self, generation: int) -> tuple[list[bytes], str] | None:
        """Return the diffs from the previous generation and the digest of their result, or None if they are
        unavailable.
        """
        try:
            segment = map_segment(f"{self._name}.{generation}")
        except FileNotFoundError:
            return None
        with segment:
            header = Header.unpack(segment[:HEADER_BYTES], len(segment))
            if header is None or header.generation != generation or header.diff_length == 0:
                return None
            start = HEADER_BYTES + header.length
            diffs = segment[start : start + header.diff_length]
        return (diffs.split(DIFF_END), header.digest) if checksum(diffs) == header.diff_checksum else None

    def tree(self) -> etree._Element | None:
        """Return the newest CIB as a tree, or None if there is none. The caller must not modify the tree.

        Later calls usually return the same tree, updated in place by diffs.
        """
        newest = self.generation()
        if self._tree is not None and self._tree[0] == newest:
            return self._tree[1].root
        if newest == 0:
            return None
        if self._tree is not None and not self._follow(newest):
            self._tree = None
        if self._tree is None:
            self._tree = self._parse()
        return self._tree[1].root if self._tree is not None else None

    def tree_of(self, generation: int, xml: bytes) -> etree._Element:
        """Return the tree of the generation whose text is `xml`. As with `tree`, the caller must not modify it.

        The cached tree is updated by diffs if possible, and otherwise `xml` is parsed. Raises Refusal if it is not a
        CIB.
        """

        if self._tree is not None and self._tree[0] != generation and not self._follow(generation):
            self._tree = None
        if self._tree is None:
            self._tree = (generation, Document.from_bytes(xml))
        return self._tree[1].root

    def _follow(self, newest: int) -> bool:
        """Update the cached tree to generation `newest` by diffs. Return False if that fails, and the tree must be
        discarded.
        """

        assert self._tree is not None, "there is a tree to follow with"
        at, document = self._tree
        if not 0 < newest - at <= MAX_STEPS_BY_DIFF:
            return False
        digest = ""
        for generation in range(at + 1, newest + 1):
            step = self._read_diffs(generation)
            if step is None:
                return False
            diffs, digest = step
            for diff in diffs:
                transaction = Transaction(document)
                try:
                    apply_diff(transaction, parse(diff, is_own=True))
                except Refusal:
                    return False
                if self._on_change is not None:
                    self._on_change(transaction)
        self._tree = (newest, document)
        return document.snapshot().digest == digest

    def _parse(self) -> tuple[int, Document] | None:

        copy = self.read()
        return (copy.generation, Document.from_bytes(copy.xml)) if isinstance(copy, CibCopy) else None


__all__ = ["CibReader", "SharedMemoryError"]
