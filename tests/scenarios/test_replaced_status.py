# SPDX-License-Identifier: GPL-2.0-or-later
"""A saved status does not bring back old promotion scores."""

from lxml import etree

from ha.attrd.msg import UpdateAttribute, Updated
from ha.cib.msg import Write
from ha.sim.cluster import Cluster
from ha.sim.configuration import to_xml
from ha.sim.stack import make_world


def test_the_present_attributes_return_after_an_old_status_is_loaded():
    names = ["n1", "n2", "n3"]
    cluster = Cluster(make_world(names, {}, seed=1))
    cluster.start(names)
    cluster.world.run_for(8_000)

    def set_score(node, value):
        cluster.ask(
            node, "attrd", UpdateAttribute(request_id=cluster.request_id(), name="master-db", value=value), Updated
        )
        cluster.run_until_idle()

    def scores():
        status = etree.fromstring(cluster.query("n1", "/cib/status").xml)
        return [each.xpath("string(.//nvpair[@name='master-db']/@value)") for each in status]

    set_score("n2", "100")
    old = cluster.query("n1", "/cib/status").xml
    cluster.configure("n1", to_xml(["property stonith-enabled=false", "primitive web ocf:heartbeat:Dummy"]))
    set_score("n2", "-1")
    set_score("n3", "100")
    written = cluster.write("n1", Write(request_id=cluster.request_id(), operation="replace", scope="status", xml=old))
    cluster.run_until_idle()
    assert written.outcome == "committed" and scores() == ["", "-1", "100"]
