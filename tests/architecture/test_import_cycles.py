# SPDX-License-Identifier: GPL-2.0-or-later
"""The contract against import cycles finds one."""

import pytest


def test_a_cycle_is_found_only_once_it_is_closed():
    reason = "`make minimum` does not install import-linter"
    graph = pytest.importorskip("grimp", reason=reason).ImportGraph()
    find_cycle = pytest.importorskip("tests.architecture.import_cycles", reason=reason).find_cycle
    graph.add_import(importer="a", imported="b")
    graph.add_import(importer="b", imported="c")
    assert find_cycle(graph) == []
    graph.add_import(importer="c", imported="a")
    assert find_cycle(graph) == ["a", "b", "c", "a"]
