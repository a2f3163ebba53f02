# SPDX-License-Identifier: GPL-2.0-or-later
"""The CRM feature set of each peer, which decides who may be the DC during a rolling upgrade."""

from __future__ import annotations

from ha.cib.language.values import compare_versions
from ha.crm.core.member.context import Context
from ha.crm.msg import FeatureSetIs


class FeatureSets:
    """Remembers the feature set that each peer has reported. A peer that has not reported one counts as equal."""

    def __init__(self, context: Context) -> None:
        self._context = context
        self.own = context.settings.feature_set
        self._reported: dict[str, str] = {}

    def of(self, node: str) -> str:
        return self.own if node == self._context.node else self._reported.get(node, self.own)

    def record(self, node: str, feature_set: str) -> bool:
        """Store a peer's feature set, unless it is empty. Return True if it differs from the stored one."""
        is_new = self._reported.get(node) != feature_set
        if feature_set:
            self._reported[node] = feature_set
        return is_new

    def exchange(self, node: str, feature_set: str) -> None:
        """Store a peer's feature set, and reply with our own if it differs. Otherwise each might wait for the other."""
        self.record(node, feature_set)
        if feature_set not in ("", self.own):
            self._context.send_to_peer(node, FeatureSetIs(feature_set=self.own))

    def is_older(self, node: str, other: str) -> bool:
        """Return True if `node` has a lower feature set than `other`."""
        return compare_versions(self.of(node), self.of(other)) < 0
