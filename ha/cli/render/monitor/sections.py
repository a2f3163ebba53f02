# SPDX-License-Identifier: GPL-2.0-or-later
"""Select the sections of crm_mon's report, as --include and --exclude do."""

from __future__ import annotations

from collections.abc import Iterable

from msgspec import Struct, field

from ha.cli.render.status_style import Style

SUMMARY = frozenset({"stack", "dc", "times", "counts", "maint-mode"})
FENCING = frozenset({"fencing-failed", "fencing-pending", "fencing-succeeded"})
ALL = SUMMARY | FENCING | {
    "options", "nodes", "resources", "attributes", "operations", "failcounts", "failures", "tickets", "bans",
}  # fmt: skip
DEFAULT = SUMMARY | {"nodes", "resources", "failures", "fencing-failed", "fencing-pending"}


class SectionError(ValueError):
    """A section name is unknown. The message lists the valid names."""


class Sections(Struct):
    """The sections that a report includes, and how they are formatted."""

    parts: frozenset[str] = DEFAULT
    """Section names, a subset of ALL."""
    style: Style = field(default_factory=lambda: Style(inactive=False))
    group_by_node: bool = False
    brief: bool = False
    timing: bool = False
    bans: str = ""
    """Only negative constraints whose id has this prefix are shown."""


def chosen(default: frozenset[str], changes: Iterable[tuple[bool, str]]) -> tuple[frozenset[str], str]:
    """Apply --include and --exclude to the default sections. Return (section names, id prefix for bans).

    `changes` are (is included, comma-separated names), in command-line order. Raises SectionError.
    """
    groups = {"all": ALL, "default": default, "defaults": default, "summary": SUMMARY, "fencing": FENCING}
    parts, prefix = default, ""
    for is_included, names in changes:
        for name in filter(None, names.split(",")):
            word, _, rest = name.partition(":")
            word = word.lower()
            if word == "none":
                parts = frozenset() if is_included else ALL
                continue
            if word not in ALL and word not in groups:
                known = ", ".join(sorted([*ALL, *groups, "none", "bans:PREFIX"]))
                raise SectionError(f"invalid section {name!r}: expected one of {known}")
            if word == "bans":
                prefix = rest
            found = groups.get(word, frozenset({word}))
            parts = parts | found if is_included else parts - found
    return parts, prefix
