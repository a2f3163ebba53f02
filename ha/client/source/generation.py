# SPDX-License-Identifier: GPL-2.0-or-later
"""Notices changes of the CIB without contacting a worker."""

from __future__ import annotations

import contextlib

from ha.cib.io.layout import SharedMemoryError
from ha.cib.io.reader import CibReader
from ha.root import Root


def cib_generation(root: Root) -> int:
    """Return a number that changes with the node's CIB, or 0 if there is none that this user may read.

    The segment is mapped for each call, because a restart of the node replaces it.
    """
    with contextlib.closing(CibReader(root)) as reader:
        try:
            return reader.generation()
        except SharedMemoryError:
            return 0
