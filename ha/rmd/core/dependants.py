# SPDX-License-Identifier: GPL-2.0-or-later
"""Finds the workers that restart together with one that died: those that name it in HA_RESTART_WITH, transitively.

This resembles Erlang's strategies one_for_all and rest_for_one, but works by name.
"""

from __future__ import annotations

from collections.abc import Mapping


def dependants_of(worker: str, restart_with: Mapping[str, frozenset[str]]) -> tuple[str, ...]:
    """Return the workers that must restart together with `worker`, in reverse start order.

    `restart_with` maps every worker, in start order, to the names in its HA_RESTART_WITH.
    """
    found = {worker}
    grown = True
    while grown:
        more = {name for name, others in restart_with.items() if name not in found and others & found}
        found |= more
        grown = bool(more)
    return tuple(name for name in reversed(list(restart_with)) if name in found and name != worker)
