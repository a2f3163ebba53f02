# SPDX-License-Identifier: GPL-2.0-or-later
"""What the status, the metrics, the time line and `ha config check` report about the survivor of two nodes."""

from itertools import islice

import pytest

from ha.cli.render.fencing import _survival_lines
from ha.cli.render.timeline import _print_incident
from ha.client.check.cib import warnings
from ha.client.check.two_nodes import slow_fencing
from ha.client.fencing.dlm import reason_to_wait
from ha.client.metrics.status_families import families_of
from ha.client.rehearsal.model import Survival
from ha.client.source.log_lines import LogLine
from ha.client.status.model import UnfencedPeer
from ha.client.status.observations import Observations
from ha.client.status.verdict import judge
from ha.client.timeline.incidents import incidents_in
from ha.config.agents import installed_catalog
from ha.crm.msg import State
from ha.lib import log_events as logged
from ha.pe.view import view_of
from ha.stonith.msg import FenceEvent
from tests.unit.cli.survivor import AWAITED, MEMBER, NO_FENCING, survivor_cib
from tests.unit.cli.test_for_people import node
from tests.unit.cli.two_nodes import pairs

FAILURE = "the fencing of n2 has failed: no route to host"


def status(cib, *, is_cib_partial=False, is_survivor=True, **fencing):
    dc = State(request_id="", node="n1", fsm="S_IDLE", dc="n1", is_survivor=is_survivor, **fencing)
    return judge(view_of(cib.encode(), 1), Observations(node="n1", dc=dc, is_cib_partial=is_cib_partial))


def texts(found):
    return "\n".join(each.text for each in found.problems)


@pytest.mark.parametrize(
    ("fencing", "state", "changes"),
    [
        ({"is_fencing_peer": True}, "pending", "wait"),
        ({"peer_failure": FAILURE}, "failed", "are refused"),
        ({"is_fencing_peer": True, "peer_failure": FAILURE}, "pending", "wait"),
    ],
)
def test_the_status_follows_the_fencing_of_the_peer(fencing, state, changes):
    found = status(survivor_cib(), **fencing)
    assert (found.quorum, found.verdict) == (False, "error")
    assert found.unfenced_peer == UnfencedPeer("n2", True, ("theirs",), state, fencing.get("peer_failure", ""))
    first = found.problems[0]
    assert first.text == (
        "n2 is lost and not fenced yet: this node has no quorum, but keeps its resources; the recovery of theirs waits"
    )
    assert "ha fencing confirm n2" in first.remedy
    assert (FAILURE in texts(found)) == ("peer_failure" in fencing)
    assert f"changes of the configuration {changes} until n2 is fenced" in texts(found)
    assert not any(word in texts(found) for word in ("stops", "freeze", "managed", "maintenance", "blocked"))


def test_without_fencing_the_peer_is_not_confirmed():
    found = status(survivor_cib(NO_FENCING, peer=AWAITED))
    assert found.unfenced_peer == UnfencedPeer("n2", True, ("theirs",), "disabled")
    assert "not confirmed as off" in found.problems[0].text and "keeps its resources" in found.problems[0].text
    assert sum("ha fencing confirm n2" in each.remedy for each in found.problems) == 1


def test_a_survivor_that_ignores_quorum_lets_nothing_wait():
    found = status(survivor_cib(NO_FENCING | {"no-quorum-policy": "ignore"}))
    assert found.unfenced_peer.waiting == ()
    assert "n2 may be running them too" in texts(found)


@pytest.mark.parametrize(("policy", "words"), [("stop", "and stops"), ("demote", "demotes or"), ("freeze", "keeps")])
def test_without_the_record_the_policy_applies(policy, words):
    found = status(survivor_cib({"no-quorum-policy": policy}, keeps=False), peer_failure=FAILURE)
    assert words in found.problems[0].text
    assert found.unfenced_peer.keeps_resources == (policy == "freeze")


def test_a_node_that_has_booted_alone_is_no_survivor():
    assert status(survivor_cib(keeps=False), is_survivor=False).unfenced_peer is None


def test_a_user_who_may_not_read_the_record_sees_no_quorum():
    hidden = survivor_cib().partition("<status>")[0] + "</cib>"
    assert not status(hidden, is_cib_partial=True).quorum


def test_the_metric_names_the_peer():
    [family] = (each for each in families_of(status(survivor_cib())) if each.name == "ha_peer_unfenced")
    assert family.samples == {(("node", "n1"),): 0, (("node", "n2"),): 1}


def test_dlm_leaves_the_fencing_to_a_survivor():
    cluster = view_of(survivor_cib().encode(), 1)
    assert "no quorum" in reason_to_wait(cluster, "n2", is_reachable=False, is_pending=False, is_disarmed=False)


@pytest.mark.parametrize(
    ("end", "is_open"),
    [
        (logged.FencingFailed("n2"), True),
        (logged.RecoveryDone(100_002, "idle", False, (), 0), True),
        (logged.NodeFenced("n2"), False),
    ],
)
def test_the_time_line_shows_that_the_resources_were_kept(capsys, end, is_open):
    events = [logged.RecoveryNodesLost(100_000, ("n2",)), logged.PeerUnfenced("n2"), end]
    [incident] = incidents_in(
        LogLine(100_000 + n, "n1", "crmd", 9, "notice", "", each) for n, each in enumerate(events)
    )
    _print_incident(incident)
    printed = " ".join(capsys.readouterr().out.split())
    assert ("resources kept" in printed, "n1 kept its resources" in printed) == (True, is_open)


def advice(*, took_ms=9_000, deadtime_ms=10_000, device="switch", state="success", options=None, more="", **parameters):
    cib = survivor_cib(options, peer=MEMBER, keeps=False)
    cib = cib.replace("</primitive>", f"{pairs('instance_attributes', 'more', parameters)}{more}</primitive>", 1)
    event = FenceEvent("n2", "reboot", "crmd", "n1", device, "n1", state, 1, exec_ms=took_ms)
    return list(slow_fencing(view_of(cib.encode(), 1), [event], deadtime_ms))


def test_a_slow_device_needs_a_fixed_delay():
    [found] = advice()
    assert "switch has needed 9.0 s" in found.what and "waits only 10 s" in found.what
    assert found.remedy.endswith("ha resource set switch pcmk_delay_base=n1:18s")
    assert advice(pcmk_delay_max="15s")[0].remedy.endswith("=n1:18s --unset pcmk_delay_max")
    assert advice(pcmk_delay_base="5s")[0].remedy.endswith("=n1:23s")
    assert advice(pcmk_delay_base="n2:2s")[0].remedy.endswith("=n2:20s")
    assert advice(options={"priority-fencing-delay": "30s"})


@pytest.mark.parametrize(
    "given",
    [
        {"took_ms": 8_000},
        {"pcmk_delay_base": "n1:18s"},
        {"delay": "5"},
        {"device": "deleted"},
        {"state": "failed"},
        {"options": {"priority-fencing-delay": "30s"}, "more": pairs("meta_attributes", "switch", {"priority": "1"})},
    ],
)
def test_no_delay_is_advised(given):
    assert advice(**given) == []


@pytest.mark.parametrize(
    ("nodes", "policy", "words"),
    [("n1 n2", "freeze", ["takes nothing over until"]), ("n1 n2", "ignore", ["takeover-grace"]),
     ("n1 n2 n3", "freeze", ["takeover-grace", "no-quorum-policy=freeze"])],
)  # fmt: skip
def test_a_pair_without_fencing_gets_its_own_advice(short_path, nodes, policy, words):
    root = node(short_path, ha_cf=f"ucast eth0 192.0.2.1\nnode {nodes}\n")
    data = survivor_cib(NO_FENCING | {"no-quorum-policy": policy}, peer=MEMBER, keeps=False).encode()
    found = [each.what for each in islice(warnings(root, data, view_of(data, 1), installed_catalog(root)), len(words))]
    assert all(word in what for word, what in zip(words, found, strict=True)), found


def test_the_fencing_status_says_which_node_would_keep_its_resources():
    keeps, stops, race = _survival_lines([Survival("n1", "n2", True, 8_000), Survival("n2", "n1", False, 8_000)])
    assert "If n1 loses n2, it keeps" in keeps and "no-quorum-policy applies" in stops and "8 s later" in race
