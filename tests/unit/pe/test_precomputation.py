# SPDX-License-Identifier: GPL-2.0-or-later
"""Precomputed decisions are used while they are valid, and discarded when their inputs change."""

from __future__ import annotations

from collections.abc import Callable

import pytest
from lxml import etree
from lxml.etree import _Element as Element

from ha.pe.incremental.maintenance_switch import MaintenanceSwitch
from ha.pe.incremental.probes import ProbePlanner
from tests.unit.pe.following import Follower
from tests.unit.pe.small_cib import NOW
from tests.unit.pe.test_components import alter_mode, calm, come_back, lose


@pytest.fixture
def follower() -> Follower:
    """Return a follower for eight stable resources on two nodes, with all precomputation done."""
    follower = Follower(calm())
    follower.model.share, follower.model.many = 1.0, 0
    follower.check_graph(NOW)
    look_ahead(follower)
    return follower


def look_ahead(follower: Follower) -> None:
    while follower.model.look_ahead(NOW):
        pass


def change(follower: Follower, *changes: Callable[[Element], None]) -> None:
    root = etree.fromstring(follower.text())
    for make in changes:
        make(root)
    follower.follow(etree.tostring(root))
    follower.check_graph(NOW)


def forget_all(root: Element) -> None:
    """Delete the history of n2."""
    for entry in root.findall(".//node_state[@id='n2']/lrm/lrm_resources/lrm_resource"):
        entry.getparent().remove(entry)  # type: ignore[union-attr]


def fails(*_: object) -> None:
    raise AssertionError("this was to be known")


def test_maintenance_mode_is_precomputed(follower: Follower, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(MaintenanceSwitch, "_decide", fails)
    follower.follow(alter_mode(follower.text(), "true"))
    follower.check_graph(NOW)
    assert follower.model.schedule(NOW).graph_xml.count(b'operation="cancel"') == 8


def test_probes_for_a_joining_node_are_precomputed(follower: Follower, monkeypatch: pytest.MonkeyPatch) -> None:
    change(follower, lose, forget_all)
    look_ahead(follower)
    monkeypatch.setattr(ProbePlanner, "_compute_probes", lambda self, wanted, *_: fails() if wanted else None)
    change(follower, come_back)
    assert follower.model.schedule(NOW).graph_xml.count(b'operation="monitor"') >= 8


def test_a_change_invalidates_the_precomputed_result(follower: Follower) -> None:
    def prefer(root: Element) -> None:
        """Raise the priority of A. It stays in place, but its actions come first."""
        meta = root.find(".//primitive[@id='A']/meta_attributes")
        assert meta is not None
        etree.SubElement(meta, "nvpair", id="A-priority", name="priority", value="5")

    change(follower, prefer)
    follower.follow(alter_mode(follower.text(), "true"))
    follower.check_graph(NOW)
    assert follower.model.schedule(NOW).graph_xml.count(b'priority="5"') == 1
