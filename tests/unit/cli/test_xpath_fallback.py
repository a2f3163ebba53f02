# SPDX-License-Identifier: GPL-2.0-or-later
"""For an XPath that the cib does not support, the tools resolve it and address each match by its path."""

from __future__ import annotations

from ha.cib.model.document import Document
from ha.cib.model.query import is_direct, select
from ha.client.source.cib import places

CIB = b"""<cib><configuration><resources><primitive id="db"><instance_attributes id="own"/>
<instance_attributes id-ref="shared"/></primitive></resources></configuration></cib>"""


def test_a_reference_is_not_confused_with_its_preceding_sibling() -> None:
    """Regression test: `cibadmin --delete` deleted the resource's own parameters."""
    (place,) = places(CIB, "//primitive/instance_attributes[not(@id)]")
    assert is_direct(place)
    assert [found.get("id-ref") for found in select(Document.from_bytes(CIB).root, place)] == ["shared"]
