# SPDX-License-Identifier: GPL-2.0-or-later
"""A node without a stored watchdog lease takes its first one only with quorum."""

from tests.scenarios.watchdog_cluster import WAIT_S, WithWatchdogs

ACTIVE = "watchdog self-fencing is active"


def test_a_node_that_starts_alone_takes_no_lease_until_it_has_quorum():
    cluster = WithWatchdogs(3, "n3", "property maintenance-mode=true")
    for name in ("n3", "n2", "n1"):
        cluster.shut_down(name)
        cluster.run(15)
    announced = len(cluster.logged(ACTIVE))
    cluster.start_workers("n2")
    cluster.run(WAIT_S + 10)
    assert "n2" not in cluster.armed("n2") and len(cluster.logged(ACTIVE)) == announced
    assert "n2 does not fence itself until it has quorum" in [
        each.what for each in cluster.fencing_status("n2").findings
    ]
    cluster.start_workers("n3")
    cluster.run(15)
    assert {"n2", "n3"} <= set(cluster.armed("n2")) and len(cluster.logged(ACTIVE)) == announced + 2
    assert cluster.resets() == []
