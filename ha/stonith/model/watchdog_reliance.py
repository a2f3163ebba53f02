# SPDX-License-Identifier: GPL-2.0-or-later
"""Whether any peer can rely on a node's watchdog. Elsewhere a lease would only get a healthy node reset.

The node asks here before it takes a lease, and its peers before they plan to wait for its reset. The two may have
different settings for a while, or different releases. That is safe, because a peer also needs the node's report of a
lease, and the node keeps a lease until a quorum has stored its withdrawal (`ha.stonith.core.withdrawal`).
"""

from __future__ import annotations

from collections.abc import Mapping

from ha.stonith.model.configuration import Configuration

NEEDS_QUORUM = "only a partition with quorum may rely on its watchdog"


def others_can_have_quorum(node: str, votes: Mapping[str, int], *, half_may_win: bool) -> bool:
    """Return True if the other nodes can have quorum while `node` may be running.

    `half_may_win` is True if something other than fencing can give quorum to exactly half of the votes. The only node
    of a cluster counts as its own peer, because it fences itself after a failed stop.
    """
    lead = sum(votes.values()) - 2 * votes.get(node, 0)
    return lead > 0 or (lead == 0 and half_may_win) or len(votes) == 1


def why_no_peer_relies(configuration: Configuration, node: str, *, peers_have_quorum: bool) -> str:
    """Return why no peer would ever wait for this node's watchdog, or "" if one may."""
    options, watchdog = configuration.options, configuration.watchdog
    if not options.watchdog_wait_ms:
        return "stonith-watchdog-timeout is not set"
    if watchdog.host_list and node not in watchdog.host_list:
        return f"pcmk_host_list of {watchdog.id} does not name it"
    # Without fencing, the takeover grace covers the watchdog's timeout.
    if not options.enabled and (options.ignores_quorum or configuration.starts_without_quorum):
        return ""
    if not peers_have_quorum:
        return NEEDS_QUORUM
    levels = configuration.levels_of(node) if options.enabled else []
    if levels and not any(watchdog.id in level for level in levels):
        return f"none of its fencing levels names {watchdog.id}"
    return ""
