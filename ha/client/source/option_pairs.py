# SPDX-License-Identifier: GPL-2.0-or-later
"""Writes cluster options so that the new value is the one in effect, under whichever names they are set already."""

from __future__ import annotations

from ha.cib.language.ids import derive_id
from ha.cib.language.option_sets import BOOTSTRAP_SET
from ha.cib.language.options import BY_NAME
from ha.client.source.cib import CibSource
from ha.client.source.nodes import query_elements
from ha.client.source.pairs import Pair, Pairs

_SETS_WITH_RULES = "/cib/configuration/crm_config/cluster_property_set[rule]"


class OptionPairs:
    """The nvpairs in the option sets without a rule. All methods raise SourceError."""

    def __init__(self, cib: CibSource) -> None:
        self._pairs = Pairs(cib, "crm_config")
        found = query_elements(cib, xpath=_SETS_WITH_RULES, no_children=True)
        self._sets_with_rules = {attributes.get("id") for _, attributes in found}

    def names(self) -> list[str]:
        return [pair.name for pair in self._pairs.find()]

    def find(self, name: str) -> list[Pair]:
        """Return the option's pairs, under any of its names."""
        names = BY_NAME[name].names if name in BY_NAME else (name,)
        return [pair for pair in self._pairs.find() if pair.name in names and pair.set_id not in self._sets_with_rules]

    def set(self, name: str, value: str) -> None:
        """Update all pairs of the option. If it has none, create one under the name that every release knows."""
        found = self.find(name)
        for pair in found:
            self._pairs.update(pair, value)
        if not found:
            set_id = derive_id(BOOTSTRAP_SET, "always") if BOOTSTRAP_SET in self._sets_with_rules else BOOTSTRAP_SET
            self._pairs.create(BY_NAME[name].name if name in BY_NAME else name, value, set_id)

    def unset(self, name: str) -> None:
        for pair in self.find(name):
            self._pairs.delete(pair)
