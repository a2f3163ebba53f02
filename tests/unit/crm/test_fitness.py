# SPDX-License-Identifier: GPL-2.0-or-later
"""Whether one of two nodes could take over the other's services, by what the CIB shows."""

import pytest
from lxml import etree

from ha.crm.model.configuration import read_configuration
from ha.crm.model.fitness import is_unfit
from ha.sim.configuration import to_xml

SERVICES = [
    "primitive vip ocf:heartbeat:Dummy meta requires-link=eth1",
    "primitive db ocf:heartbeat:Dummy meta migration-threshold=3",
    "primitive mail ocf:heartbeat:Dummy",
    "colocation together inf: vip db",
]
PING_RULE = """<rsc_location id="ping" rsc="vip"><rule id="r" score="-INFINITY">
<expression id="e" attribute="pingd" operation="eq" value="0"/></rule></rsc_location>"""


def unfit(*lines, services=("vip", "db"), **attributes):
    configuration = etree.fromstring(to_xml([*SERVICES, *lines]))
    configuration.find("constraints").append(etree.fromstring(PING_RULE))
    pairs = "".join(f'<nvpair id="a{len(name)}" name="{name}" value="{value}"/>' for name, value in attributes.items())
    transient = (
        f'<transient_attributes><instance_attributes id="t">{pairs}</instance_attributes></transient_attributes>'
    )
    cib = etree.fromstring(f'<cib><status><node_state uname="n1">{transient}</node_state></status></cib>')
    cib.insert(0, configuration)
    return is_unfit(cib, read_configuration(configuration), "n1", services, 0)


@pytest.mark.parametrize(
    ("lines", "attributes", "expected"),
    [
        ([], {}, False),
        ([], {"standby": "on"}, True),
        ([], {"standby": "off", "shutdown": "0"}, False),
        ([], {"shutdown": "1700000000"}, True),
        ([], {"maintenance": "true"}, True),
        ([], {"#health-disk": "red"}, False),
        (["property node-health-strategy=migrate-on-red"], {"#health-disk": "red"}, True),
        (["location l db -inf: n1"], {}, True),
        (["location l db -inf: n2"], {}, False),
        (["location l db -100: n1"], {}, False),
        (["location l mail -inf: n1"], {}, False),
        ([], {"pingd": "0"}, True),
        ([], {"pingd": "1"}, False),
        ([], {"fail-count-db#monitor_10000": "2"}, False),
        ([], {"fail-count-db#monitor_10000": "3"}, True),
        ([], {"fail-count-vip#monitor_10000": "3"}, False),
        ([], {"fail-count-vip#start_0": "INFINITY"}, True),
        ([], {"#carriers": "eth1/no-carrier/eth1"}, True),
        ([], {"#carriers": "eth1/up/eth1"}, False),
    ],
)
def test_what_keeps_a_node_from_taking_over(lines, attributes, expected):
    assert unfit(*lines, **attributes) is expected


def test_a_node_that_could_run_one_of_the_services_is_fit():
    assert not unfit("location l db -inf: n1", services=("db", "mail"))
    assert not unfit("location l db -inf: n1", services=())
