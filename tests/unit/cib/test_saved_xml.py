# SPDX-License-Identifier: GPL-2.0-or-later
"""XML in every form that people save it in, and the messages for their mistakes."""

import bz2
import gzip
import re

import pytest

from ha.cib.language import saved_xml
from ha.cib.language.parse import parse, parse_metadata
from ha.cib.language.refusal import Rc, Refusal
from ha.cib.language.saved_xml import to_utf8
from ha.cib.model.document import Document
from ha.cib.schema import load

CIB = """<cib admin_epoch="0" epoch="1" num_updates="0">
 <configuration>
  <crm_config><cluster_property_set id="o"><nvpair id="o1" name="n" value="v"/></cluster_property_set></crm_config>
  <resources>
   <primitive id="a" class="lsb" type="a">
    <operations><op id="m" name="monitor" interval="10s"/></operations>
   </primitive>
   <clone id="c"><primitive id="b" class="lsb" type="b"/></clone>
  </resources>
  <constraints>
   <rsc_location id="l" rsc="a" node="n1" score="100"/>
   <rsc_order id="or" first="a" then="c"/>
  </constraints>
 </configuration>
 <status/>
</cib>"""


def fault_of(text):
    try:
        return load().check(Document.from_bytes(text.encode()))
    except Refusal as refusal:
        return refusal


@pytest.mark.parametrize("pack", [bytes, bz2.compress, gzip.compress])
@pytest.mark.parametrize(("declared", "encoding", "word"), [
    ("GBK", "gbk", "状态"),  # these bytes are valid UTF-8 too
    ("GB2312", "gbk", "镕"),  # only in GBK
    ("ISO-8859-1", "latin-1", "Größe"),
    ("UTF-16", "utf-16", "状态"),
    ("UTF-16", "utf-16-be", "状态"),
    ("UTF-16", "utf-8", "状态"),  # converted, with the old declaration
    ("GBK", "utf-8-sig", "状态"),
    ("UTF-8", "utf-8", "状态"),
])  # fmt: skip
def test_every_saved_form_gives_the_same_tree_and_lines(pack, declared, encoding, word):
    data = pack(f'<?xml version="1.0"\n encoding="{declared}"?>\r\n<a b="{word}"/>'.encode(encoding))
    root = parse(data)
    assert (root.get("b"), root.sourceline) == (word, 3)
    assert to_utf8(to_utf8(data)) == to_utf8(data)


def test_blank_lines_before_the_declaration_count_as_lines():
    assert parse(b'\n\n<?xml version="1.0"?>\n<a/>').sourceline == 4


@pytest.mark.parametrize("pack", [bz2.compress, gzip.compress])
def test_compressed_input_is_read_completely_up_to_the_size_limit(pack, monkeypatch):
    assert to_utf8(pack(b"<a>") + pack(b"</a>")) == b"<a></a>"
    with pytest.raises(Refusal, match="truncated"):
        to_utf8(pack(b"<a/>")[:-3])
    with pytest.raises(Refusal, match="damaged"):
        to_utf8(pack(b"<a/>")[:3] + b"\xff" * 40)
    monkeypatch.setattr(saved_xml, "MAX_DOCUMENT_BYTES", 1000)
    assert len(to_utf8(pack(b" " * 1000))) == 1000
    with pytest.raises(Refusal, match="the limit is 1000"):
        to_utf8(pack(b" " * 1001))


def test_undeclared_bytes_are_kept_in_a_comment_and_refused_in_a_value():
    assert parse(b"<a><!-- f\xfcr --></a>")[0].text == " f\\xfcr "
    with pytest.raises(Refusal, match="line 2: byte 0xfc is invalid in UTF-8"):
        parse(b'<a><!-- \xfc -->\n<b c="f\xfcr"/></a>')


@pytest.mark.parametrize("name", ["no-such", "hex", "punycode", ""])
def test_an_unknown_encoding_is_reported(name):
    with pytest.raises(Refusal, match=f"unknown encoding '{name}'"):
        parse(f'<?xml version="1.0" encoding="{name}"?><a b="ü"/>'.encode())


def test_metadata_keeps_its_text():
    assert parse_metadata(b'\n<?xml version="1.0"?><!DOCTYPE a SYSTEM "ra.dtd"><a>words</a>').text == "words"


@pytest.mark.parametrize(("good", "bad", "line", "expected"), [
    ("   <clone", "\xa0<clone", 8, "U+00A0 (NO-BREAK SPACE)"),
    (' score="100"', '\xa0score="100"', 11, "found U+00A0"),
    ('"100"', "\u201c100\u201d", 11, "the value of 'score' in <rsc_location>, found U+201C"),
    ('"100"', '"100\u201d', 11, "no closing quote"),
    ('"100"', '"\u2013100"', 11, "score='\u2013100' is not allowed"),
    ('"10s"', '"10\xa0s"', 6, "interval='10\\xa0s' is not allowed"),
    ('"v"', '"a&b"', 3, "the value of 'value' in <nvpair> contains '&'"),
    ('"v"', '"\x1b"', 3, "U+001B is not allowed"),
    ('id="m"', 'id="m\u200b"', 6, "U+200B (ZERO WIDTH SPACE)"),
    ('id="o1"', 'id="o1" id-ref="x"', 3, "cannot have both 'id-ref' and 'id'"),
    ("</clone>", '<primitive id="z" class="lsb" type="z"/></clone>', 8, "may contain only one <primitive>"),
    ("</resources>", "\n# note\n</resources>", 10, "text '# note'"),
    ("</operations>", "", 7, "operations line 6"),
])  # fmt: skip
def test_a_mistake_is_reported_with_its_line(good, bad, line, expected):
    fault = fault_of(CIB.replace(good, bad))
    assert expected in fault.rule and fault.line == line


def test_each_missing_attribute_is_reported_by_name():
    for found in re.finditer(r' (?!value)([\w-]+)="[^"]*"', CIB):
        fault = fault_of(CIB[: found.start()] + CIB[found.end() :])
        assert fault.rule.removeprefix("lacks ").removeprefix("the attribute ").startswith(repr(found[1]))
        assert fault.line == CIB.count("\n", 0, found.start()) + 1


def test_children_in_the_wrong_order_are_reported():
    swapped = CIB.replace("<status/>", "").replace("<configuration>", "<status/><configuration>")
    assert str(fault_of(swapped)) == "line 2, <configuration>: must come before <status> in <cib>"


@pytest.mark.parametrize(("good", "other"), [('"100"', '" 100"'), ('"10s"', '"10 Seconds"'), ('"10s"', '".5H"')])
def test_the_grammar_accepts_the_same_forms_as_the_value_parsers(good, other):
    assert fault_of(CIB.replace(good, other)) is None


def test_a_whole_document_has_the_same_limits_as_a_write():
    def with_resources(xml):
        return fault_of(f'<cib validate-with="none"><configuration><resources>{xml}</resources></configuration></cib>')

    assert with_resources("<a>" * 64 + "</a>" * 64) is None
    assert "deeper than 64" in with_resources("<a>" * 65 + "</a>" * 65).rule
    assert with_resources(f'<a b="{"x" * 5_000_000}"/>').rc == Rc.DATA
