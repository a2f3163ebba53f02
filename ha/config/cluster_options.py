# SPDX-License-Identifier: GPL-2.0-or-later
"""The cluster options as `ha option` and the Python API describe them."""

from __future__ import annotations

from collections.abc import Iterator

from msgspec import Struct

from ha.cib.language.options import BY_NAME, OPTIONS, REFRESH_STAMP, description


class ClusterOption(Struct, frozen=True):
    name: str
    """The name that Pacemaker 2.1 and its tools know."""
    other_names: tuple[str, ...]
    """Names that Pacemaker 3 introduced. If both are set, such a name wins."""
    default: str
    expected: str
    """The valid values, in words."""
    description: str


def _rows() -> Iterator[ClusterOption]:
    for option in OPTIONS:
        newer, expected = (option.newer,) if option.newer else (), option.kind.valid.expected
        yield ClusterOption(option.name, newer, option.default, expected, description(option))
        if option.older:
            yield ClusterOption(option.older, (), option.default, expected, f"Older name of {option.name}")


CLUSTER_OPTIONS = {row.name: row for row in sorted(_rows(), key=lambda row: row.name)}
BY_ANY_NAME = {name: option for option in CLUSTER_OPTIONS.values() for name in (option.name, *option.other_names)}
KNOWN_NAMES = frozenset({*BY_NAME, REFRESH_STAMP})
