# SPDX-License-Identifier: GPL-2.0-or-later
"""Reads the text of a CIB, which may be Pacemaker's or another node's."""

from __future__ import annotations

import time
from collections.abc import Iterable

from lxml.etree import _Element as Element

from ha.client.errors import ClientError
from ha.client.exit_codes import Exit
from ha.config.convert.cib_text import read
from ha.config.convert.model import ConversionError
from ha.pe.model.cluster import Cluster
from ha.pe.model.document import CibError
from ha.pe.view import is_there, view_of


def parsed(data: bytes, name: str = "the CIB") -> Element:
    """Return the tree of a CIB."""
    with ClientError.wrapping(ConversionError, Exit.DATA_ERROR):
        return read((name, data))


def view(data: bytes) -> Cluster:
    """Return the cluster that a CIB describes now."""
    with ClientError.wrapping(CibError, Exit.DATA_ERROR, "the CIB cannot be used: "):
        return view_of(data, int(time.time()))


def absent_nodes(cluster: Cluster, names: Iterable[str]) -> list[str]:
    """Return those of the nodes that are not online, or have not finished joining."""
    found = ((name, cluster.node(name)) for name in names)
    return [name for name, node in found if node is None or not is_there(node) or node.pending or node.unclean]
