# SPDX-License-Identifier: GPL-2.0-or-later
"""`ha status` on one of two nodes that waits for the other, and after a newer configuration was discarded."""

import pytest

from ha.ccm.msg import Member, RingStatus, View, ViewId
from ha.cib.io.files import CibFiles
from ha.cib.model.store import NEWER
from ha.cib.msg import Version
from ha.client.status.absent_peer import newer_configurations
from ha.client.status.corosync import Corosync
from ha.client.status.from_cib import status_of
from ha.pe.view import view_of

ALONE = View(ViewId(1, "n1"), (Member("n1", 1),), False, votes={"n1": 1, "n2": 1})


def with_ring(*nodes):
    return {"corosync": Corosync(RingStatus(nodes=nodes, quorate=True, has_device_vote=True), ALONE)}


def quorum_problem(options, **layer):
    pairs = "".join(f'<nvpair id="{name}" name="{name}" value="{value}"/>' for name, value in options.items())
    cib = (
        '<cib crm_feature_set="3.16.1" epoch="1" validate-with="pacemaker-3.9" have-quorum="0" dc-uuid="n1">'
        f'<configuration><crm_config><cluster_property_set id="o">{pairs}</cluster_property_set></crm_config><nodes>'
        '<node id="n1" uname="n1"/><node id="n2" uname="n2"/></nodes><resources/><constraints/></configuration><status>'
        '<node_state id="n1" uname="n1" in_ccm="true" crmd="online" join="member" expected="member"/></status></cib>'
    )
    (found,) = (each for each in status_of(view_of(cib.encode(), 1), **layer).problems if "no quorum" in each.text)
    return found


@pytest.mark.parametrize("layer", [with_ring("n1"), {"has_tie_breaker": True}])
def test_the_status_names_the_awaited_node_the_reason_and_the_ways_to_go_on(layer):
    default = quorum_problem({}, **layer)
    assert "waits for n2, which may have a newer configuration" in default.text
    assert "go-on-without n2" in default.remedy and "ha option set fence-absent-peer=true" in default.remedy
    with_option = quorum_problem({"fence-absent-peer": "true"}, **layer)
    assert "with fence-absent-peer it waits only" in with_option.text and "option set" not in with_option.remedy
    without_fencing = quorum_problem({"fence-absent-peer": "true", "stonith-enabled": "false"}, **layer)
    assert "no effect while fencing is disabled" in without_fencing.text


@pytest.mark.parametrize("layer", [with_ring("n1", "n2"), {}])
def test_the_option_is_not_offered_where_it_would_not_help(layer):
    assert "fence-absent-peer" not in quorum_problem({}, **layer).remedy


def test_a_newer_configuration_is_reported_and_an_older_one_is_not(tmp_path):
    files = CibFiles(tmp_path)
    files.keep_dropped(Version(0, 1, 0), b"<cib/>")
    path = files.keep_dropped(Version(0, 2, 0), b"<cib/>", NEWER)
    (problem,) = newer_configurations("n1", tmp_path)
    assert problem.text.endswith(path)
