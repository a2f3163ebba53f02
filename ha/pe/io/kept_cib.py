# SPDX-License-Identifier: GPL-2.0-or-later
"""The CIB and what is known of it, kept from one decision to the next and brought up to date by diffs."""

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


class KeptCib:
    """One worker's. Without a `root` nothing is kept. Used by one thread at a time."""

    def __init__(self, root: Root | None) -> None:
        self._reader = None if root is None else CibReader(root, self._touch)
        self._model: IncrementalScheduler | None = None
        self.fault = ""
        """The trace of the last call's fault in what is kept, "" for none."""

    def schedule(self, request: Decide) -> Decision:
        """What is to be done. Raises CibError.

        What is kept saves time and nothing else. A fault in it would come again in every successor of this worker, on
        every node, and no cluster may stand still for that: it is told, and the text is decided on.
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
            self._give_up()
            return schedule(request.cib_xml, request.now_s)

    @property
    def can_look_ahead(self) -> bool:
        return self._model is not None and self._model.can_look_ahead

    def look_ahead(self, now_s: int) -> bool:
        """Works out a little of what may be asked next. Returns whether there is more to do."""
        self.fault = ""
        try:
            return self._model is not None and self._model.look_ahead(now_s)
        except Exception:
            self._give_up()
            return False

    def _give_up(self) -> None:
        self.fault = traceback.format_exc()
        self._model = None

    def close(self) -> None:
        if self._reader is not None:
            self._reader.close()

    def _tree(self, request: Decide) -> Element | None:
        if self._reader is None or request.generation == 0:
            return None
        try:
            return self._reader.tree_of(request.generation, request.cib_xml)
        except Refusal:
            # The engine says in its own words what is wrong with it.
            return None

    def _touch(self, transaction: Transaction) -> None:
        if self._model is not None:
            self._model.touch(transaction.parts(), transaction.altered())
