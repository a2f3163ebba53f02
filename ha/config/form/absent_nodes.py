# SPDX-License-Identifier: GPL-2.0-or-later
"""Skips the entries of nodes that a file lists and the cluster does not have, as in an export from before a deletion.

A file cannot add a cluster node. If it lists every member too, a further name is not a misspelt member, and the rest
of the file can be applied. Otherwise validation refuses the name.
"""

from __future__ import annotations

from collections.abc import Sequence

from msgspec.structs import replace

from ha.cib.language.node_names import node_key
from ha.config.form.fields import Element
from ha.config.form.merging import Merged
from ha.config.form.mistakes import Mistake, quoted


def skip_absent_nodes(merged: Merged, members: Sequence[str]) -> tuple[Merged, list[str]]:
    """Remove those entries from the merged configuration. Return it with a warning for each, and their names.

    `members` names the cluster nodes that the CIB does not list yet.
    """
    known = set(map(node_key, members))
    absent = {name: place for name, place in merged.new_nodes.items() if node_key(name) not in known}
    entries = [each for each in merged.configuration.iterfind("nodes/node") if each.get("type") != "remote"]
    known |= {node_key(each.get("uname", "")) for each in entries if each.get("uname") not in absent}
    if not absent or not known or not known <= merged.listed_nodes:
        return merged, []
    skipped = [each for each in entries if each.get("uname") in absent]
    if any(_is_referred_to(each, merged.configuration) for each in skipped):
        return merged, []
    for entry in skipped:
        merged.configuration.findall("nodes")[0].remove(entry)
    warnings = [
        Mistake(
            place,
            f"the cluster has no node {quoted(name)}, so this entry is skipped, and constraints that name the node "
            f"have no effect. Remove it from the file, or run: ha node add {name}",
        )
        for name, place in absent.items()
    ]
    return replace(merged, warnings=(*merged.warnings, *warnings)), list(absent)


def _is_referred_to(entry: Element, configuration: Element) -> bool:
    inner = {each.get("id") for each in entry.iterdescendants("*")} - {None}
    return any(each.get("id-ref") in inner for each in configuration.iter("*"))
