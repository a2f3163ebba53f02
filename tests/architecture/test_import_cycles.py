# SPDX-License-Identifier: GPL-2.0-or-later
"""The contract against import cycles finds one."""

from grimp import ImportGraph

from tests.architecture.import_cycles import find_cycle


def test_a_cycle_is_found_only_once_it_is_closed():
    graph = ImportGraph()
    graph.add_import(importer="a", imported="b")
    graph.add_import(importer="b", imported="c")
    assert find_cycle(graph) == []
    graph.add_import(importer="c", imported="a")
    assert find_cycle(graph) == ["a", "b", "c", "a"]
