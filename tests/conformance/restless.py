# SPDX-License-Identifier: GPL-2.0-or-later
"""Classifies the actions that the scheduler repeats in every transition of a cluster that does not converge."""

from __future__ import annotations

import re

from lxml import etree


def work_in(graph: bytes) -> list[str]:
    """Return the actions of a graph, by key and node. Pseudo actions alone do not count as work."""
    actions = etree.fromstring(graph).iterfind("synapse/action_set/*")
    return [f"{a.get('operation_key')}@{a.get('on_node', '')}" for a in actions if a.tag != "pseudo_event"]


def kind_of(turns: list[list[str]]) -> str:
    """Return a short classification, based on the actions of the last three transitions."""
    before, swing, last = (set(work) for work in turns[-3:])
    tasks = {
        re.sub(r".*?_((?:pre|post)_notify|[a-z]+(?:_to|_from)?)(?:_[a-z]+)?_\d+@.*", r"\1", action) for action in last
    }
    if last == swing:
        if tasks <= {"pre_notify", "post_notify"}:
            return "only notifications, again and again"
        if tasks == {"monitor"}:
            return "a monitor is begun anew again and again"
        if all(action.startswith("stonith-") for action in last):
            return "a node is fenced again and again"
        return "what runs is stopped and started again and again"
    if last == before:
        return "swings between two placements"
    return "goes round"
