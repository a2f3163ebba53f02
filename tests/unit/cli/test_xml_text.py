# SPDX-License-Identifier: GPL-2.0-or-later
"""XML that is indented as text looks as lxml prints it, or is left to lxml."""

from __future__ import annotations

import pytest
from hypothesis import given
from hypothesis import strategies as st
from lxml import etree

from ha.cib.language.xml_text import indented

names = st.sampled_from(["a", "b", "ab", "nvpair"])
texts = st.text(st.characters(exclude_categories=("Cs", "Cc", "Cn", "Co")) | st.sampled_from("<>&\"'\n\t"))
trees = st.recursive(
    st.tuples(names, st.dictionaries(names, texts), st.just(())),
    lambda inner: st.tuples(names, st.dictionaries(names, texts), st.lists(inner)),
)


def built(tree: tuple[str, dict[str, str], list[object]]) -> etree._Element:
    tag, attributes, children = tree
    element = etree.Element(tag, attributes)
    element.extend([built(child) for child in children])  # type: ignore[arg-type]
    return element


@given(trees)
def test_it_is_what_lxml_prints(tree: tuple[str, dict[str, str], list[object]]) -> None:
    element = built(tree)
    assert indented(etree.tostring(element, encoding="unicode")) == etree.tostring(
        element, encoding="unicode", pretty_print=True
    )


@pytest.mark.parametrize("xml", [
    "", "<a>text</a>", "<a> <b/></a>", "<a></a>", "<a><b></b></a>", "<a><!-- > --></a>", "<?xml version='1.0'?><a/>",
    "<a/>\n", "<a>\n  <b/>\n</a>", "</a>", '<a b=">"/>', "text",
])  # fmt: skip
def test_the_rest_is_left_to_lxml(xml: str) -> None:
    assert indented(xml) is None
