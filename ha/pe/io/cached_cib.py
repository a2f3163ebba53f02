# SPDX-License-Identifier: GPL-2.0-or-later
"""Keeps the parsed CIB and the incremental scheduler between runs, and updates them from the CIB's diffs."""

from __future__ import annotations

import traceback

from lxml.etree import _Element as Element

from ha.cib.io.reader import CibReader
from ha.cib.language.refusal import Refusal
from ha.cib.model.edit import Transaction
from ha.pe.core.engine import Decision, schedule
from ha.pe.incremental.scheduler import IncrementalScheduler
from ha.pe.model.document import CibError
from ha.pe.model.requests import Decide
from ha.root import Root


class CachedCib:
    """One worker's cached CIB and incremental scheduler. Without a `root`, nothing is cached. Not thread-safe."""

    def __init__(self, root: Root | None) -> None:
        self._reader = None if root is None else CibReader(root, self._touch)
        self._model: IncrementalScheduler | None = None
        self.fault = ""
        """The traceback of the incremental scheduler's error during the last call, or "" if there was none."""

    def schedule(self, request: Decide) -> Decision:
        """Schedule the requested CIB, incrementally if possible. Raise CibError if the CIB is invalid.

        If the incremental scheduler fails, record the error in `fault` and schedule the whole CIB from its text. The
        cache only saves time, and a bug in it would recur in every replacement worker, so it must not halt the cluster.
        """
        self.fault = ""
        tree = self._tree(request)
        if tree is None:
            return schedule(request.cib_xml, request.now_s)
        if self._model is None or self._model.root is not tree:
            self._model = IncrementalScheduler(tree)
        try:
            return self._model.schedule(request.now_s)
        except CibError:
            raise
        except Exception:
            self.fault = traceback.format_exc()
            self._model = None
            return schedule(request.cib_xml, request.now_s)

    def close(self) -> None:
        if self._reader is not None:
            self._reader.close()

    def _tree(self, request: Decide) -> Element | None:
        if self._reader is None or request.generation == 0:
            return None
        try:
            return self._reader.tree_of(request.generation, request.cib_xml)
        except Refusal:
            # Scheduling from the text will report what is wrong with the CIB.
            return None

    def _touch(self, transaction: Transaction) -> None:
        if self._model is not None:
            self._model.touch(transaction.parts(), transaction.altered())
