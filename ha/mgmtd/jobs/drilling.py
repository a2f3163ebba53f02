# SPDX-License-Identifier: GPL-2.0-or-later
"""The readers that run a drill, and return its result with the secrets masked."""

from __future__ import annotations

from lxml.etree import _Element as Element
from msgspec import Raw

from ha.client.drill.running import drill
from ha.client.fencing import requests
from ha.mgmtd import documents
from ha.root import Root

TIMEOUT_S = 100
"""Shorter than mgmtd's wait for a job, so that the error names the nodes that have not answered."""


def devices(root: Root, _cib: Element) -> Raw:
    """Test all fence devices, and return the document of /v1/fencing."""
    requests.drill(root, timeout_s=TIMEOUT_S)
    return Raw(documents.fencing(root))


def resource(root: Root, _cib: Element, name: str) -> Raw:
    """Drill a resource, and return the result of each node."""
    return Raw(documents.encoded(root, drill(root, name, timeout_s=TIMEOUT_S)))
