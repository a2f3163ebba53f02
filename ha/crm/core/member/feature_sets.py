# SPDX-License-Identifier: GPL-2.0-or-later
"""The feature set of each peer, which is its PROTOCOL_VERSION. It decides who may be the DC during an upgrade."""

from __future__ import annotations

from ha.cib.language.values import compare_versions
from ha.crm.core.member.context import Context
from ha.crm.msg import FeatureSetIs

PRECEDENCE = "3.19.4.1"
"""Just below the feature set of release 0.1.0, whose nodes therefore leave the DC role to a node that reports this."""


class FeatureSets:
    """Remembers the feature set that each peer has reported. A peer that has not reported one counts as equal."""

    def __init__(self, context: Context) -> None:
        self._context = context
        self.own = context.settings.feature_set
        self._reported: dict[str, str] = {}
        self._without_remote_nodes: set[str] = set()
        """The peers that run release 0.1.0."""

    def set_knows_remote_nodes(self, node: str, knows: bool) -> None:
        if knows:
            self._without_remote_nodes.discard(node)
        else:
            self._without_remote_nodes.add(node)

    def claim_precedence(self) -> bool:
        """Report an older feature set from now on if a peer runs release 0.1.0. Return True if that is a change.

        Only for a cluster with remote nodes. A DC of that release would fence them, never record it, and restart their
        resources on cluster nodes without end. The claim outlasts the upgrade, because its end would change the DC.
        """
        if not self._without_remote_nodes or compare_versions(self.own, PRECEDENCE) <= 0:
            return False
        self.own = PRECEDENCE
        return True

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
