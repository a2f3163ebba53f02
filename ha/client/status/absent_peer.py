# SPDX-License-Identifier: GPL-2.0-or-later
"""One of two nodes that has started alone and waits, and a newer configuration that a returning node had."""

from __future__ import annotations

import os
from collections.abc import Iterator, Mapping
from pathlib import Path

from ha.cib.language.options import ClusterOptions
from ha.cib.model.store import NEWER
from ha.client.problems import Problem, error, warning
from ha.pe.model.cluster import Cluster

OPTION = ClusterOptions.fence_absent_peer.name


def waiting_for_proof(cluster: Cluster, missing_proof: Mapping[str, str], *, has_arbiter: bool) -> Problem | None:
    """Return the problem of a node that ran last and does not know whether its peer is off, or None for any other."""
    if not cluster.fencing_enabled or cluster.no_quorum_policy == "ignore":
        return None
    for peer, reason in missing_proof.items():
        if (node := cluster.node(peer)) is not None and node.unclean:
            text = f"there is no quorum: this node waits for {peer}, which may have gone on while this node was stopped"
            remedy = _remedy(peer)
            if has_arbiter and cluster.options.fence_absent_peer and cluster.options.maintenance_mode:
                text += f"; {OPTION} does not fence {peer} in maintenance mode"
            elif has_arbiter and cluster.options.fence_absent_peer:
                text += f"; with {OPTION} it goes on once a fence device has fenced {peer}: a watchdog does not count"
            elif has_arbiter:
                remedy += f"; to let a fence device fence it next time, run with quorum: ha option set {OPTION}=true"
            return error("no-quorum", (), f"{text}; {reason}" if reason else text, remedy)
    return None


def waiting_with_device(cluster: Cluster, peer: str) -> Problem:
    """Return the problem of a node without quorum that has the quorum device's vote."""
    text = f"there is no quorum: the quorum device votes for this node, but it waits for {peer}"
    return _waiting(cluster, peer, f"{text}, which may have a newer configuration", f"until {peer} is fenced")


def waiting_with_tie_breaker(cluster: Cluster, peer: str) -> Problem:
    """Return the problem of a node without quorum on the built-in layer."""
    text = f"there is no quorum: this node waits for {peer}, which may have a newer configuration"
    condition = f"for the tie-breaker, which must not be a ping node and must not have chosen {peer}"
    return _waiting(cluster, peer, text, condition)


def _waiting(cluster: Cluster, peer: str, text: str, condition: str) -> Problem:
    remedy = _remedy(peer)
    if not cluster.options.fence_absent_peer:
        remedy += f"; to fence it and go on next time, run with quorum: ha option set {OPTION}=true"
    elif not cluster.fencing_enabled:
        text += f"; {OPTION} has no effect while fencing is disabled"
    else:
        text += f"; with {OPTION} it waits only {condition}"
    return error("no-quorum", (), text, remedy)


def _remedy(peer: str) -> str:
    return f"start {peer} or repair the network; if it is off and stays off: ha membership go-on-without {peer}"


def newer_configurations(node: str, cib_dir: Path) -> Iterator[Problem]:
    """Yield a warning for each newer CIB that this node has saved, until the operator removes its file."""
    if not os.access(cib_dir, os.R_OK):  # the folder is closed while ACLs are enabled
        return
    for path in sorted(cib_dir.glob(f"{NEWER}-*.xml")):
        text = f"the cluster went on without a node that had a newer configuration, which is saved in {path}"
        remedy = "compare it with `cibadmin --query`, and repeat the changes that you need; then remove the file"
        yield warning("configuration-discarded", [node, path.name], text, remedy)
