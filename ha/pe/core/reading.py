# SPDX-License-Identifier: GPL-2.0-or-later
"""Stage 1 of a scheduler run: reads the configuration and status of a CIB. Status displays need only this stage."""

from __future__ import annotations

import sys

from ha.cib.language.element import Element
from ha.pe.core.configuration.sections import read_configuration
from ha.pe.core.kinds.table import kind_of
from ha.pe.core.status.nodes import read_status
from ha.pe.model.cluster import Cluster
from ha.pe.model.document import CibError, Document
from ha.pe.model.history import ResourceHistory
from ha.pe.model.reporter import Reporter

RECURSION_LIMIT = 100_000
"""The recursion depth allowed along chains of orderings and colocations, which take up to three frames per resource.

These recursions must not pass through C code, such as `any` over a recursive generator. Such frames use the thread's C
stack, which is far too small.
"""


def read(
    cib: bytes | Element | Document,
    now_s: int,
    reporter: Reporter | None = None,
    *,
    sanitized: bool = False,
    histories: dict[Element, list[ResourceHistory]] | None = None,
) -> Cluster:
    """Return the cluster that a whole CIB describes, for display or for `core.engine.decide_on`. May raise CibError.

    `now_s` is the Unix time. `reporter` receives every score with its cause. `sanitized` means that private parameters
    may have been masked, so changes to them are ignored. `histories` caches the parsed operation history between
    readings of the same tree, and is updated.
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
    """A context manager that raises the recursion limit, and turns a RecursionError into a CibError with `message`."""

    def __init__(self, message: str) -> None:
        self.message = message

    def __enter__(self) -> None:
        if sys.getrecursionlimit() < RECURSION_LIMIT:
            sys.setrecursionlimit(RECURSION_LIMIT)

    def __exit__(self, kind: object, error: object, trace: object) -> None:
        if isinstance(error, RecursionError):
            raise CibError(self.message) from None
