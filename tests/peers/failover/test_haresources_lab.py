# SPDX-License-Identifier: GPL-2.0-or-later
"""haresources mode on lab hosts behaves as it does in Heartbeat 3.0.6."""

from __future__ import annotations

from tests.real.support.migration_lab import ALPHA, BETA, NODES, PATIENCE_S, started_pair
from tests.real.support.waiting import wait_for

IPFAIL = "ping 10.77.0.3\ndeadping 5\nrespawn hacluster /usr/libexec/heartbeat/ipfail\n"


def test_debians_ipfail_moves_the_page_to_the_node_that_reaches_more_ping_nodes() -> None:
    with started_pair("off", ours=NODES, extra=IPFAIL) as move:
        move.lab.cut(["n3"], [ALPHA])
        wait_for(lambda: move.holders("web") == [BETA], "the page runs on the other node", PATIENCE_S)
        move.lab.heal()
        move.at_rest()


def test_a_node_is_reset_when_a_stop_fails() -> None:
    """A peer that runs Heartbeat 3.0.6 relies on the reset, and takes over."""
    with started_pair("off", ours=(ALPHA,)) as move:
        alpha = move.lab[ALPHA]
        script = alpha.read("/etc/ha.d/resource.d/page")
        alpha.write("/etc/ha.d/resource.d/page", script.replace("stop)", "stop) exit 1 ;; never)"), 0o755)
        move.type(ALPHA, "ha status")
        alpha.run("hb_standby all")
        wait_for(lambda: alpha._unshare.poll() is not None, "the machine is reset", PATIENCE_S)
        wait_for(lambda: move.hold(move.lab[BETA]) == "all", "the other node has taken over", PATIENCE_S)
