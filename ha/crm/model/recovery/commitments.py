# SPDX-License-Identifier: GPL-2.0-or-later
"""Stop commitments: what each node will stop if it loses quorum while fencing is disabled.

Problem. A configuration change, such as entering maintenance, can reach only one side of a network partition. Neither
side can drop it, because it may have been acknowledged. The minority might then keep a resource running that the
majority assumes is stopped. A failure with on-fail=block is such a change too.

Rule. While it has quorum, the DC records each member's commitment in the CIB status, from committed changes only.

* The minority keeps a resource running only if both its commitment and its CIB allow it (`ha.pe.model.commitments`).
* The majority assumes that a resource still runs if either the commitment or its own CIB allows it (`verdict`).

The first set is always a subset of the second, so no resource runs twice. Commitments are also recorded while fencing
is enabled, and take effect only when it is disabled.
"""

from __future__ import annotations

from collections.abc import Sequence

from ha.crm.model.configuration import Configuration
from ha.crm.model.status import NodeRecord
from ha.crm.model.two_nodes import committed_policy
from ha.pe.model.commitments import StopCommitment


def commitments_for(
    members: Sequence[NodeRecord], configuration: Configuration, *, with_new_failures: bool, is_pair: bool = False
) -> dict[str, StopCommitment]:
    """Return the stop commitment that the configuration and the status imply for each member.

    Pass `with_new_failures` only if the status is committed. An uncommitted failure may exist on one side of a
    partition only, together with the commitment that follows from it.
    """
    assert all(node.in_cluster for node in members), "a node outside the cluster cannot learn of a new commitment"
    unmanaged = configuration.left_running | _removed_but_active(members, configuration)
    return {
        node.name: StopCommitment(
            committed_policy(configuration, is_pair=is_pair),
            configuration.may_manage_nothing or configuration.is_in_maintenance(node.name) or bool(node.maintenance),
            unmanaged | _blocked_on(node, configuration, with_new_failures),
            # Most changes of resources change the chain of stops. With fencing, that is not worth a write.
            stops_ms=0 if configuration.stonith_enabled else configuration.stop_chain_ms,
            with_fencing=configuration.stonith_enabled,
        )
        for node in members
    }


def _removed_but_active(members: Sequence[NodeRecord], configuration: Configuration) -> set[str]:
    """Return the primitives that keep running although they were deleted (stop-removed-resources=false)."""
    return {
        primitive
        for node in members
        if configuration.keeps_removed and node.is_history_parsed
        for name in node.resources
        if not configuration.has(primitive := name.partition(":")[0]) and node.is_active(name)
    }


def _blocked_on(node: NodeRecord, configuration: Configuration, with_new_failures: bool) -> frozenset[str]:
    committed = (node.commitment or StopCommitment()).unmanaged
    if not node.is_history_parsed:
        return committed  # it is parsed when the node joins; parsing all histories at once would take too long
    blocked = configuration.blocked_by(node.failures())
    return blocked if with_new_failures else blocked & committed
