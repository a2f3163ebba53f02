# SPDX-License-Identifier: GPL-2.0-or-later
"""Reading a CIB for the scheduler: invalid XML is rejected with its cause, and comments are ignored."""

from __future__ import annotations

import pytest
from lxml import etree

from ha.pe.core import reading
from ha.pe.model.document import CibError
from tests.unit.pe.small_cib import NOW, cib, primitive

CIB = cib(nodes=["n1", "n2"], resources=primitive("A") + primitive("B"))


@pytest.mark.parametrize(
    ("text", "complaint"),
    [
        (b"<cib", "not well-formed"),
        (b"<!DOCTYPE cib [<!ENTITY a 'b'>]><cib><configuration/></cib>", "document type"),
        (b"<cib><configuration>" + b"<a>" * 300 + b"</a>" * 300 + b"</configuration></cib>", "not well-formed.*depth"),
        (b"<?xml version='1.0' encoding='no-such'?><cib a='\xfc'/>", "unknown encoding 'no-such'"),
    ],
)
def test_invalid_xml_is_rejected_with_its_cause(text: bytes, complaint: str) -> None:
    with pytest.raises(CibError, match=complaint):
        reading.read(text, NOW)


def test_comments_are_ignored() -> None:
    text = CIB.replace(b"<resources>", b"<!-- what runs --><resources><!-- A --><?and B?>")
    assert text != CIB
    for tree in (text, etree.fromstring(text)):
        assert [resource.id for resource in reading.read(tree, NOW).resources] == ["A", "B"]
