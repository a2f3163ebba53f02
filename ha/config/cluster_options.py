# SPDX-License-Identifier: GPL-2.0-or-later
"""All cluster options in one table, whichever daemon reads them."""

from __future__ import annotations

from msgspec import Struct

from ha.cib.language.daemon_options import BASE, CONTROLLER, SCHEDULER
from ha.cib.language.invalid_values import cluster_option_types
from ha.cib.language.options import OPTIONS

SET_BY_TOOLS = ("last-lrm-refresh",)
"""Written by pcs and crmsh to trigger the scheduler."""


class ClusterOption(Struct, frozen=True):
    name: str
    """The name that Pacemaker 2.1 and its tools know."""
    other_names: tuple[str, ...]
    """Names that Pacemaker 3 introduced. If both are set, such a name wins."""
    default: str
    expected: str
    """The valid values, in words."""
    description: str


def _table() -> dict[str, ClusterOption]:
    rows = [
        (each.older_name or each.name, (each.name,) if each.older_name else (), each.default, each.meaning)
        for each in OPTIONS.values()
    ]
    rows += [(each.name, (), each.default, each.meaning) for each in (*CONTROLLER, *SCHEDULER, *BASE)]
    types = cluster_option_types()
    return {
        name: ClusterOption(
            name, others, default, types[name].expected if name in types else "any text", text[:1].upper() + text[1:]
        )
        for name, others, default, text in sorted(rows)
    }


CLUSTER_OPTIONS = _table()
BY_ANY_NAME = {name: option for option in CLUSTER_OPTIONS.values() for name in (option.name, *option.other_names)}
KNOWN_NAMES = frozenset({*BY_ANY_NAME, *SET_BY_TOOLS})
