# SPDX-License-Identifier: GPL-2.0-or-later
"""The record by which the CIB tells a survivor from a partition with quorum."""

import pytest
from lxml import etree

from ha.cib.language.survivor import Survivor, has_quorum, parse_survivor, read_survivor, set_quorum


def cib(dc):
    states = '<node_state id="1" peer-fence-result="pending db:0=promoted vip"/><node_state id="2"/>'
    return etree.fromstring(f'<cib have-quorum="1" dc-uuid="{dc}"><status>{states}</status></cib>')


def test_the_record_of_the_dc_withholds_quorum():
    survivor = read_survivor(cib("1"))
    assert survivor == Survivor(frozenset({"db:0", "vip"}), frozenset({"db:0"}))
    assert survivor.text() == "pending db:0=promoted vip"
    assert not has_quorum(cib("1"))


def test_the_view_is_no_resource():
    survivor = Survivor(frozenset({"db", "web"}), frozenset({"db"}), "7/n1-a")
    assert parse_survivor(survivor.text()) == survivor


def test_a_record_that_a_dc_of_an_earlier_release_has_left_on_its_peer_does_not_count():
    assert has_quorum(cib("2"))


@pytest.mark.parametrize("text", [None, "", "success", "vip pending"])
def test_other_values_are_no_record(text):
    assert parse_survivor(text) is None


@pytest.mark.parametrize("is_quorate", [True, False])
def test_setting_quorum_deletes_the_record(is_quorate):
    root = cib("1")
    set_quorum(root, is_quorate)
    assert (has_quorum(root), read_survivor(root)) == (is_quorate, None)
