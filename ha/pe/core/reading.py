# SPDX-License-Identifier: GPL-2.0-or-later
"""Stage 1 of a decision, everything that the CIB says: all there is to do for whoever only looks at a cluster.

Nothing here imports what decides (`core.engine`), which takes a command longer than its whole answer.
"""

from __future__ import annotations

import sys

from ha.cib.language.element import Element
from ha.pe.core.configuration.sections import read_configuration
from ha.pe.core.kinds import kind_of
from ha.pe.core.status.nodes import read_status
from ha.pe.model.cluster import Cluster
from ha.pe.model.document import CibError, Document
from ha.pe.model.history import ResourceHistory
from ha.pe.model.reporter import Reporter

RECURSION_LIMIT = 100_000
"""Depth of the walks along chains of orderings and colocations; each resource of a chain takes up to three frames.

None of these walks may lead through a call from C (`any` of a generator that calls itself, say): such frames lie on the
thread's own stack, which is far too small for so many."""


def read(
    cib: bytes | Element | Document,
    now_s: int,
    reporter: Reporter | None = None,
    *,
    sanitized: bool = False,
    histories: dict[Element, list[ResourceHistory]] | None = None,
) -> Cluster:
    """What a whole cib element (text or tree, with status) says: to be looked at, or to `core.engine.decide_on`.

    `now_s` is the wall clock in seconds since the epoch. `reporter` is told every score, and its cause. With
    `sanitized` private parameters may have been blotted out, so their digests are not compared. `histories` is what
    is known of node states from an earlier reading of the same tree, and is added to. Raises CibError.
    """
    cluster = Cluster(Document.read(cib), now_s, reporter or Reporter(), kind_of)
    cluster.sanitized = sanitized
    if histories is not None and cluster.document.root is cib:
        cluster.histories = histories
    cluster.wants_tables = reporter is not None
    with DeepWalks("elements are nested too deeply to evaluate"):
        read_configuration(cluster)
        read_status(cluster)
    return cluster


class DeepWalks:
    """`with DeepWalks(trouble):` raises CibError, with these words, for what is too deep even so."""

    def __init__(self, trouble: str) -> None:
        self.trouble = trouble

    def __enter__(self) -> None:
        if sys.getrecursionlimit() < RECURSION_LIMIT:
            sys.setrecursionlimit(RECURSION_LIMIT)

    def __exit__(self, kind: object, error: object, trace: object) -> None:
        if isinstance(error, RecursionError):
            raise CibError(self.trouble) from None
