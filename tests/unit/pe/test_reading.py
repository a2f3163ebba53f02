# SPDX-License-Identifier: GPL-2.0-or-later
"""A cluster that is read to be looked at, and one that is decided for; trees of two libraries, and the same answer."""

from __future__ import annotations

import subprocess
import sys

import pytest
from lxml import etree

from ha.pe.core import engine, reading
from ha.pe.model import small_cib
from ha.pe.model.document import CibError, Document, lxml_tree
from tests.unit.pe.small_cib import NOW, cib, primitive

CIB = cib(nodes=["n1", "n2"], resources=primitive("A") + primitive("B"))


def test_whoever_only_looks_at_a_cluster_does_not_load_what_decides_for_it() -> None:
    look = """if True:
        import sys
        from ha.pe.core.reading import read
        read(sys.stdin.buffer.read(), 0)
        print(*(name for name, module in sys.modules.items() if "__file__" in vars(module)))
        from ha.pe.core.placement import assignment
        assignment.assign_best_node
        print(*(name for name, module in sys.modules.items() if "__file__" in vars(module)))
    """
    run = subprocess.run([sys.executable, "-c", look], input=CIB, capture_output=True, check=True, timeout=60)
    looking, deciding = (set(line.decode().split()) for line in run.stdout.splitlines())
    assert "ha.pe.core.kinds.primitive" in looking and "ha.pe.core.kinds.group" not in looking
    assert "ha.pe.core.placement.assignment" in deciding - looking


def test_the_same_is_decided_on_either_tree() -> None:
    assert type(Document.read(CIB).root) is not type(lxml_tree(CIB))
    assert engine.schedule(CIB, NOW).graph_xml == engine.schedule(lxml_tree(CIB), NOW).graph_xml


@pytest.mark.parametrize(
    ("text", "complaint"),
    [
        (b"<cib", "not well-formed"),
        (b"<!DOCTYPE cib [<!ENTITY a 'b'>]><cib><configuration/></cib>", "document type"),
        (b"<cib><configuration>" + b"<a>" * 300 + b"</a>" * 300 + b"</configuration></cib>", "not well-formed.*depth"),
        (b"<?xml version='1.0' encoding='no-such'?><cib a='\xfc'/>", "unknown encoding 'no-such'"),
    ],
)
def test_what_the_small_parser_will_not_take_is_judged_by_lxml(text: bytes, complaint: str) -> None:
    assert small_cib.parse(text) is None
    with pytest.raises(CibError, match=complaint):
        reading.read(text, NOW)


@pytest.mark.parametrize(
    "path",
    [
        "configuration", "none", "*", "configuration/resources/primitive", "configuration//*", ".//primitive",
        "configuration/resources//nvpair", "configuration/*/*", "configuration/resources/nvpair",
        "configuration/resources/*[@id='B']",
    ],
)  # fmt: skip
def test_a_path_leads_to_the_same_elements_of_either_tree(path: str) -> None:
    text = cib(nodes=["n1", "n2"], resources=primitive("A", meta={"a": "b"}) + primitive("B"))
    small, by_lxml = Document.read(text).root, lxml_tree(text)
    found = [(element.tag, dict(element.items())) for element in small.findall(path)]
    assert found == [(element.tag, dict(element.items())) for element in by_lxml.findall(path)]
    first = small.find(path)
    assert (first is None) == (not found) and (first is None or (first.tag, dict(first.items())) == found[0])


def test_names_of_other_languages_are_left_to_lxml() -> None:
    for text in (b'<cib xmlns="urn:a"/>', b'<cib xml:space="preserve"/>', b"<a:cib/>"):
        assert small_cib.parse(text) is None


def test_comments_are_no_elements() -> None:
    text = CIB.replace(b"<resources>", b"<!-- what runs --><resources><!-- A --><?and B?>")
    assert text != CIB
    for tree in (text, etree.fromstring(text)):
        assert [resource.id for resource in reading.read(tree, NOW).resources] == ["A", "B"]
