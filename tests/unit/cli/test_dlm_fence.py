# SPDX-License-Identifier: GPL-2.0-or-later
"""DLM's fence program: its input, which fencing counts, and when it leaves the decision to the cluster."""

from __future__ import annotations

import os
import subprocess
import sys

import pytest

from ha.cli.dlm_fence import MAX_INPUT_BYTES, parse_request
from ha.client.errors import ClientError
from ha.client.fencing.dlm import confirmation, name_of, race_with, reason_to_wait
from ha.heartbeat.msg import NodeLine, Nodes
from ha.pe.view import view_of
from ha.root import shipped
from ha.stonith.model.fence_race import DEVICE_MS, Delays, race_wait_ms
from ha.stonith.msg import FenceEvent

MEMBER = 'in_ccm="true" crmd="online" join="member" expected="member"'
LOST = 'in_ccm="false" crmd="offline" join="down" expected="member"'
DOWN = 'in_ccm="false" crmd="offline" join="down" expected="down"'


@pytest.mark.parametrize(
    ("data", "expected"),
    [
        (b"fail_time=1700000000\nnode=2\n", (2, 1_700_000_000)),
        (b"\xef\xbb\xbfnode = 2\r\nother=x\r\n\r\nfail_time=5", (2, 5)),
        (b"node=-1062731775\nfail_time=5\n", (0xC0A80001, 5)),
    ],
)
def test_the_request_is_read(data, expected):
    assert parse_request(data) == expected


@pytest.mark.parametrize(
    ("data", "message"),
    [
        (b"", "expected one line node=NUMBER"),
        (b"node=2\n", "expected one line fail_time=NUMBER"),
        (b"node=2\nnode=3\nfail_time=5\n", "expected one line node=NUMBER"),
        (b"node=n2\nfail_time=5\n", "invalid node 'n2'"),
        (b"node=0\nfail_time=5\n", "invalid node '0'"),
        (b"node=2\nfail_time=0\n", "invalid fail_time '0'"),
        (b"node=2\nfail_time=-5\n", "invalid fail_time '-5'"),
        (b"node=2\nfail_time=" + b"9" * 5000, "invalid fail_time"),
        (b"node=\xff\nfail_time=5\n", "standard input"),
        (b"\n" * (MAX_INPUT_BYTES + 1), "standard input"),
    ],
    ids=range(10),
)
def test_an_invalid_request_is_refused(data, message):
    with pytest.raises(ClientError, match=message):
        parse_request(data)


def test_the_id_is_mapped_to_the_name_on_corosync_only():
    lines = [NodeLine(node=name, kind="normal", state="dead", links={}, node_id=n) for name, n in (("a", 7), ("b", 1))]
    assert name_of(Nodes(nodes=lines, cluster_layer="corosync"), 1) == "b"
    with pytest.raises(ClientError, match="has the id 2"):
        name_of(Nodes(nodes=lines, cluster_layer="corosync"), 2)
    with pytest.raises(ClientError, match="needs the cluster on corosync"):
        name_of(Nodes(nodes=lines), 1)


@pytest.mark.parametrize(
    ("action", "state", "at_s", "counts"),
    [
        ("reboot", "success", 100, True),
        ("off", "success", 101, True),
        ("reboot", "success", 99, False),
        ("on", "success", 101, False),
        ("reboot", "pending", 101, False),
        ("reboot", "failed", 101, False),
    ],
)
def test_only_a_successful_fencing_since_the_failure_counts(action, state, at_s, counts):
    event = FenceEvent("n2", action, "crmd", "n1", "power", "n1", state, at_s)
    assert confirmation([event], 100) == (event if counts else None)


def reason(state, *, quorum=True, option="cluster-name", value="x", reachable=False, pending=False, disarmed=False):
    cib = f"""<cib validate-with="pacemaker-3.0" epoch="1" num_updates="0" admin_epoch="0" have-quorum="{quorum:d}">
      <configuration>
        <crm_config><cluster_property_set id="o"><nvpair id="v" name="{option}" value="{value}"/>
        </cluster_property_set></crm_config>
        <nodes><node id="1" uname="n1"/><node id="2" uname="n2"/></nodes>
        <resources><primitive id="power" class="stonith" type="fence_ipmilan"/></resources><constraints/>
      </configuration>
      <status><node_state id="1" uname="n1" {MEMBER}/><node_state id="2" uname="n2" {state}/></status></cib>"""
    cluster = view_of(cib.encode(), 100)
    return reason_to_wait(cluster, "n2", is_reachable=reachable, is_pending=pending, is_disarmed=disarmed)


def test_a_node_that_the_cluster_has_lost_is_left_to_the_cluster():
    assert reason(MEMBER) == "the cluster has not recorded its loss yet"
    assert reason(LOST, quorum=False) == "this partition has no quorum"
    assert reason(LOST) == "the cluster has not fenced it yet"


def test_no_request_bypasses_a_delay_or_disarmed_fencing():
    assert reason(MEMBER, reachable=True, pending=True) == "its fencing is pending"
    assert reason(DOWN, disarmed=True) == "fencing is disarmed"


def test_a_node_that_the_cluster_will_not_fence_needs_a_request():
    assert reason(MEMBER, reachable=True) == ""
    assert reason(DOWN) == ""
    assert reason(LOST, option="maintenance-mode", value="true") == ""


def nodes_in(**states):
    return Nodes(nodes=[NodeLine(node=name, kind="normal", state=state, links={}) for name, state in states.items()])


@pytest.mark.parametrize("delay_ms", [0, 2_000, 15_000])
def test_the_halves_of_a_split_pair_make_their_requests_in_turn(delay_ms):
    for_n1, for_n2 = Delays(delay_ms, delay_ms, delay_ms), Delays()
    call_of_n1 = race_wait_ms(race_with(nodes_in(n1="active", n2="dead"), "n2"), for_n2, for_n1)
    call_of_n2 = race_wait_ms(race_with(nodes_in(n1="dead", n2="active"), "n1"), for_n1, for_n2) + delay_ms
    assert call_of_n2 - call_of_n1 > DEVICE_MS


def test_no_race_delays_the_fencing_of_a_member_or_of_one_of_three():
    assert race_with(nodes_in(n1="active", n2="active"), "n2") is None
    assert race_with(nodes_in(n1="active", n2="dead", n3="active"), "n2") is None


def test_the_script_fails_if_the_cluster_does_not_run(short_path):
    done = subprocess.run(
        [shipped("resource.d") / "lib/dlm-fence"], input="node=2\nfail_time=5\n", text=True, capture_output=True,
        env={**os.environ, "HA_PYTHON": sys.executable, "HA_ROOT": str(short_path)}, check=False,
    )  # fmt: skip
    assert done.returncode == 102
    assert done.stderr.startswith("ha-dlm-fence: ")
