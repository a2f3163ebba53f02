# SPDX-License-Identifier: GPL-2.0-or-later
"""`name++` in a modify, and queries for attributes, as in Pacemaker."""

import pytest

from ha.cib.model.document import Document
from ha.cib.model.operations import perform
from ha.cib.model.query import answer
from ha.cib.msg import Version, Write

PAIR = '<nvpair id="p" name="n" value="{}"/>'


def modified(xml, inside=""):
    document = Document.from_bytes(f'<cib admin_epoch="2" epoch="2000000" num_updates="4"><a>{inside}</a></cib>')
    perform(document, Write(request_id="r", operation="modify", xml=xml))
    return document


@pytest.mark.parametrize(
    ("attribute", "version"),
    [('admin_epoch="admin_epoch++"', Version(3, 2000000, 4)), ('epoch="epoch+=5"', Version(2, 2000005, 4))],
)
def test_a_version_counter_is_incremented(attribute, version):
    assert modified(f"<cib {attribute}/>").version == version


@pytest.mark.parametrize(("old", "new"), [(None, "2"), ("-5", "-3"), ("999999", "INFINITY"), ("word", "2")])
def test_a_value_is_incremented_as_a_score(old, new):
    document = modified(f"<a>{PAIR.format('value+=2')}</a>", "" if old is None else PAIR.format(old))
    assert document.root.find("a/nvpair").get("value") == new


def test_an_attribute_query_returns_the_element_once():
    root = modified("<a/>", PAIR.format(1)).root
    assert answer(root, xpath="//nvpair/@*") is root.find("a/nvpair")
