# SPDX-License-Identifier: GPL-2.0-or-later
"""An import-linter contract that forbids import cycles between modules.

import-linter's own `acyclic_siblings` compares whole packages, so it rejects packages that import each other's `msg`.
"""

from graphlib import CycleError, TopologicalSorter

from importlinter import Contract, ContractCheck, output


def find_cycle(graph):
    """Return the modules of one cycle in a grimp import graph, each importing the next, or an empty list."""
    importers = {module: graph.find_modules_that_directly_import(module) for module in sorted(graph.modules)}
    try:
        TopologicalSorter(importers).prepare()
    except CycleError as error:
        return error.args[1]
    return []


class NoCycles(Contract):
    def check(self, graph, verbose):
        cycle = find_cycle(graph)
        return ContractCheck(kept=not cycle, metadata={"cycle": cycle})

    def render_broken_contract(self, check):
        output.print_error(" -> ".join(check.metadata["cycle"]))
