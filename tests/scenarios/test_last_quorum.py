# SPDX-License-Identifier: GPL-2.0-or-later
"""The quick case of test_stops_that_end_quorum.py, which `make test` runs."""

from tests.scenarios.test_stops_that_end_quorum import STOP_S, SlowToStop
from tests.scenarios.watchdog_cluster import WAIT_S


def test_two_shutdowns_of_one_transition_both_wait_for_the_node_that_stays():
    cluster = SlowToStop(3, "n1")
    for name in ("n2", "n3"):
        cluster.shut_down(name)
    cluster.run(5)
    assert len(cluster.running()) > 1 and "n1" in cluster.armed("n1")
    cluster.run(STOP_S + WAIT_S)
    assert (cluster.resets(), cluster.running(), cluster.places()) == ([], ["n1"], {})
    assert not cluster.logged("withdrawing the watchdog")
