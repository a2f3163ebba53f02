# SPDX-License-Identifier: GPL-2.0-or-later
"""Compares the output of a crm_simulate with the output that Pacemaker recorded for the same CIB.

    python -m tests.conformance.checker CASES --simulate COMMAND    check any crm_simulate, as a process
    python -m tests.conformance.checker CASES --self-test           check the checker

A case passes these levels independently. White space never counts.

ran     both runs exit with status 0
status  "Current cluster status" is the same
L1      "Transition Summary" and "Revised Cluster Status" are the same
L2      the transition graph has the same actions
L3      the graph is the same, with all attributes and orderings; numbering and element order may differ
L4      the scores and the dot file are the same
exact   all output is the same, including execution order and action numbers
"""

from tests.conformance.checker.case_set import DIALECTS, Case, CaseSet
from tests.conformance.checker.graphs import Graph
from tests.conformance.checker.verdicts import ASPECTS, Output, Verdict, judge, norm_dot, norm_scores, sections, squeeze

__all__ = [
    "ASPECTS",
    "DIALECTS",
    "Case",
    "CaseSet",
    "Graph",
    "Output",
    "Verdict",
    "judge",
    "norm_dot",
    "norm_scores",
    "sections",
    "squeeze",
]
