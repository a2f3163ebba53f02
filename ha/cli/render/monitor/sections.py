# SPDX-License-Identifier: GPL-2.0-or-later
"""Which parts of the status are shown, and of what: --include and --exclude, as crm_mon's users know them."""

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
    """There is no such section; the text names those that there are."""


class Sections(Struct):
    """`parts` are names of ALL; `bans` begins the ids of those that are shown."""

    parts: frozenset[str] = DEFAULT
    style: Style = field(default_factory=lambda: Style(inactive=False))
    group_by_node: bool = False
    brief: bool = False
    timing: bool = False
    bans: str = ""


def chosen(default: frozenset[str], changes: Iterable[tuple[bool, str]]) -> tuple[frozenset[str], str]:
    """Apply `changes` to the default parts. Return the resulting parts and the prefix of bans.

    `changes` are (is included, names separated by commas), in the order of the command line. Raises SectionError.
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
