# SPDX-License-Identifier: GPL-2.0-or-later
"""A command that waits for the DC sees the start that follows when the scheduler forgets a failure."""

from ha.sim.agents import Misbehaviour
from ha.sim.cluster import Cluster
from ha.sim.configuration import to_xml
from ha.sim.stack import make_world


def test_the_dc_is_not_idle_until_attrd_has_cleared_the_fail_count():
    cluster = Cluster(make_world(["n1"], {}, 1))
    cluster.start(["n1"])
    cluster.run_until_idle()

    def configure(value):
        lines = ["property stonith-enabled=false", f"primitive web ocf:heartbeat:Dummy params state={value}"]
        assert cluster.configure("n1", to_xml(lines, cluster.node_ids("n1"))).rc == 0

    cluster.misbehave(Misbehaviour("fails", "web", "start", "n1"))
    configure("wrong")
    cluster.run_until_idle()
    cluster.behave()

    cluster.freeze("n1", "attrd")
    configure("right")
    cluster.world.run_for(200)
    assert not cluster.state("n1").idle
    cluster.thaw("n1", "attrd")
    cluster.run_until_idle()
    assert cluster.places()["web"] == ["n1"]
