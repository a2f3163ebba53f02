# SPDX-License-Identifier: GPL-2.0-or-later
"""What `ha cluster start` and `ha cluster stop --all` conclude from the cluster's state."""

from types import SimpleNamespace

import pytest

from ha.admin import starting, stopping_all
from ha.attrd.model import STOPPING, WAS_IN_STANDBY
from ha.ccm.msg import View
from ha.client.errors import ClientError
from ha.crm.msg import State
from ha.pe.view import view_of
from ha.root import Root

BY_STOP = {STOPPING: "true", "standby": "on"}
BY_OPERATOR = {"standby": "on"}


def cluster_of(resources="", constraints="", **attributes):
    """Return a cluster whose online nodes have these transient attributes."""
    nodes, states = "", ""
    for name, values in attributes.items():
        pairs = "".join(f'<nvpair id="{name}-{n}" name="{key}" value="{values[key]}"/>' for n, key in enumerate(values))
        nodes += f'<node id="{name}" uname="{name}"/>'
        states += (
            f'<node_state id="{name}" uname="{name}" in_ccm="true" crmd="online" join="member" expected="member">'
            f'<transient_attributes id="{name}"><instance_attributes id="status-{name}">{pairs}</instance_attributes>'
            "</transient_attributes></node_state>"
        )
    configuration = f"<crm_config/><nodes>{nodes}</nodes><resources>{resources}</resources>"
    configuration += f"<constraints>{constraints}</constraints>"
    cib = f'<cib have-quorum="1"><configuration>{configuration}</configuration><status>{states}</status></cib>'
    return view_of(cib.encode(), 0)


def view_with(*names, quorate=True):
    members = tuple(SimpleNamespace(node=name) for name in names)
    return View(id=7, members=members, quorate=quorate, votes=dict.fromkeys(("n1", "n2", "n3"), 1))


@pytest.mark.parametrize(
    ("n1", "n2", "quorate", "expected"),
    [
        (BY_STOP, BY_STOP, False, True),
        (BY_STOP, BY_STOP, True, False),
        (BY_STOP, {}, False, False),
        (BY_STOP, BY_OPERATOR, False, False),
        (BY_STOP, {STOPPING: "true"}, False, False),
    ],
)
def test_the_resources_count_as_stopped_only_if_all_members_are_in_the_stops_standby(
    monkeypatch, n1, n2, quorate, expected
):
    monkeypatch.setattr(stopping_all, "current_view", lambda root: view_with("n1", "n2", quorate=quorate))
    monkeypatch.setattr(stopping_all, "read_cluster", lambda root: cluster_of(n1=n1, n2=n2))
    assert stopping_all.is_rest_of_interrupted_stop(Root("")) == expected


def test_a_stop_records_the_operators_standby_and_a_second_stop_keeps_the_marks():
    cluster = cluster_of(n1={}, n2=BY_OPERATOR, n3=BY_STOP, n4={"standby": "off"})
    marks = stopping_all.stop_marks(cluster, ["n1", "n2", "n3", "n4"])
    assert marks == {"n1": "true", "n2": WAS_IN_STANDBY, "n4": "true"}


@pytest.mark.parametrize(
    ("meta", "constraints", "expected"),
    [
        (("priority", "1"), "", ["web"]),
        (("target-role", "Stopped"), "", []),
        (("is-managed", "false"), "", []),
        (("priority", "1"), '<rsc_ticket id="t" rsc="web" ticket="site"/>', []),
    ],
)
def test_which_stopped_resource_fails_the_start_of_all_nodes(meta, constraints, expected):
    pair = f'<meta_attributes id="m"><nvpair id="p" name="{meta[0]}" value="{meta[1]}"/></meta_attributes>'
    web = f'<primitive id="web" class="ocf" provider="heartbeat" type="Dummy">{pair}</primitive>'
    assert starting.stopped_resources(cluster_of(web, constraints, n1={})) == expected


@pytest.mark.parametrize(("fsm", "view_id"), [("", None), ("S_STOPPING", 7), ("S_NOT_DC", 6), ("S_NOT_DC", 7)])
def test_a_listed_node_is_online_only_if_it_answers_from_the_same_view(monkeypatch, fsm, view_id):
    def answer(root, worker, kind, request, timeout_ms):
        node = request("1").node
        own = {"fsm": fsm, "view": view_id} if node == "n3" else {"fsm": "S_IDLE", "view": 7}
        return State(request_id="1", node=node, **own)

    monkeypatch.setattr(starting, "current_view", lambda root: view_with("n1", "n2", "n3"))
    monkeypatch.setattr(starting, "haresources_mode", lambda root: False)
    monkeypatch.setattr(starting, "_online", lambda root: {"n1", "n2", "n3"})
    monkeypatch.setattr(starting, "await_idle", lambda *_, **__: True)
    monkeypatch.setattr(starting, "ask_if_running", answer)
    if (fsm, view_id) == ("S_NOT_DC", 7):
        assert starting.await_online(Root(""), ["n1", "n2", "n3"], 0)
    else:
        with pytest.raises(ClientError, match="n3 did not join"):
            starting.await_online(Root(""), ["n1", "n2", "n3"], 0)


def test_a_node_that_stays_absent_is_started_again_a_few_times(monkeypatch):
    started, now = [], SimpleNamespace(s=0)
    monkeypatch.setattr(starting, "time", SimpleNamespace(monotonic=lambda: now.s))
    restarts = starting._Restarts(SimpleNamespace(start=lambda node: started.append((now.s, node))))
    for now.s in range(100):
        restarts.on_absent(["n3", *["n2"] * (now.s < 5)])
    assert started == [(10, "n3"), (20, "n3"), (30, "n3")]
