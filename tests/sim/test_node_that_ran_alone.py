# SPDX-License-Identifier: GPL-2.0-or-later
"""A node that first ran alone gets another id when it joins, and the DC still sees its attributes."""

from lxml import etree

from ha.attrd.msg import UpdateAttribute, Updated
from ha.sim.cluster import Cluster
from ha.sim.configuration import to_xml
from ha.sim.stack import make_world


def test_its_attributes_follow_its_id_and_it_can_shut_down():
    cluster = Cluster(make_world(["n1", "n2", "n3"], {}, 1))

    def set_attribute(name):
        request = UpdateAttribute(request_id=cluster.request_id(), name=name, value="1")
        assert cluster.ask("n2", "attrd", request, Updated).rc == 0

    def ids():
        state = etree.fromstring(cluster.query("n2", "/cib/status/node_state[@uname='n2']").xml)
        return state.xpath("@id | transient_attributes/@id")

    for other in ("n1", "n3"):
        cluster.cut("n2", other)
    cluster.start(["n1", "n2", "n3"])
    cluster.world.run_for(200_000)
    cluster.configure("n1", to_xml(["property stonith-enabled=false"]))
    set_attribute("alone")
    assert ids() == ["1", "1"]
    cluster.heal()
    cluster.run_until_idle()
    set_attribute("joined")
    assert ids() == ["3", "3"]
    cluster.shut_down("n2")
    assert cluster.world.run_while(lambda: bool(cluster.node("n2").processes), 30_000)
