# SPDX-License-Identifier: GPL-2.0-or-later
"""Reading the newest CIB from shared memory once, without keeping a `CibReader` open."""

from __future__ import annotations

from contextlib import closing

from ha.cib.io.reader import CibReader
from ha.cib.msg import CibCopy
from ha.root import Root


def newest_xml(root: Root) -> bytes | None:
    """Return the text of the newest CIB, or None if there is none. Raises SharedMemoryError if access is denied."""
    with closing(CibReader(root)) as reader:
        found = reader.read()
    return found.xml if isinstance(found, CibCopy) else None
