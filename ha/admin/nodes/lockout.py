# SPDX-License-Identifier: GPL-2.0-or-later
"""The key rotation that keeps a node's former machine from joining again."""

from __future__ import annotations

from ha.admin.kit.progress import Report
from ha.admin.kit.shell import Shell
from ha.admin.nodes.cluster import LiveCluster
from ha.admin.nodes.situation import Situation, find_situation, try_login
from ha.admin.rotation.steps import rotate
from ha.client.errors import ClientError
from ha.client.process.clock import wait_while

REJOIN_S = 60


def lock_out(shell: Shell, situation: Situation, report: Report) -> None:
    """Give the other nodes new keys. The node must be down."""
    rotate(shell, list(situation.others), lambda _: None, without=[situation.node])
    report(f"the other nodes have new keys, so the former machine of {situation.node} cannot join")


def repair_keys(shell: Shell, cluster: LiveCluster, node: str, report: Report) -> None:
    """Repeat the rotation of an interrupted command, if other nodes are missing on corosync.

    A node that has lost its power in it may have booted with the wrong key. `ha keys rotate` cannot repair that,
    because it needs all nodes.
    """
    facts = cluster.facts()
    missing = facts.votes.keys() - facts.online - {node}
    if not missing or node in facts.online or facts.why_no_rotation:
        return
    if not find_situation(shell, facts, node).is_corosync:
        return
    try:
        for name in sorted(missing):
            try_login(shell, name)
        rotate(shell, sorted(facts.votes.keys() - {node}), report, without=[node])
    except ClientError as error:
        report(f"the keys of {', '.join(sorted(missing))} stay as they are: {error}")
    else:
        wait_while(lambda: missing - cluster.facts().online, REJOIN_S, poll_s=1)
