# SPDX-License-Identifier: GPL-2.0-or-later
"""The cached operation history of a node follows changes of its node_state."""

from __future__ import annotations

import copy

from lxml import etree

from ha.pe.core.engine import schedule
from ha.pe.incremental.components import Components, find_components
from ha.pe.incremental.node_history import NodeHistory
from tests.unit.pe.small_cib import NOW, cib, primitive, running

TEXT = cib(resources="".join(map(primitive, "ABC")), history=[running(name, "n1") for name in "ABC"])


def node_and_components() -> tuple[etree._Element, Components]:
    root = etree.fromstring(TEXT)
    components = find_components(schedule(root, NOW).cluster)
    state = root.find("status/node_state")
    assert components is not None
    assert state is not None
    return state, components


def test_only_entries_changed_in_place_are_read_again() -> None:
    state, components = node_and_components()
    history = NodeHistory(state, components)
    everyone = [components.number_of[name] for name in "CAB"]
    before = history.of(everyone)
    operation = state.findall(".//lrm_resource[@id='B']/lrm_rsc_op")[-1]
    operation.set("rc-code", "1")
    assert history.update({operation, *operation.iterancestors()}, components) == {"B"}
    after = history.of(everyone)
    assert [one.id for one in after] == ["A", "B", "C"]
    assert [new is old for new, old in zip(after, before, strict=True)] == [True, False, True]
    assert after[1].operations[-1].exit_code == 1


def test_a_replaced_history_reports_only_the_resources_that_differ() -> None:
    state, components = node_and_components()
    history = NodeHistory(state, components)
    old = state.find("lrm")
    assert old is not None
    new = copy.deepcopy(old)
    entries = new[0]
    entries.remove(entries[0])
    entries[0][0].set("rc-code", "1")
    state.replace(old, new)
    assert history.update({state}, components) == {"A", "B"}
    numbers = [components.number_of[name] for name in "ABC"]
    assert [one.element for one in history.of(numbers)] == list(entries)
