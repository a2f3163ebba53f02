# SPDX-License-Identifier: GPL-2.0-or-later
"""The readiness findings that come with the members' reports: links, votes, absent nodes and failing checks."""

import pytest
from msgspec.structs import replace

from ha.ccm.msg import DeviceVote, TieBreakerTested, Voting
from ha.client.problems import error
from ha.client.source.arbiter import Arbiter, arbiter_of
from ha.client.status.corosync import Corosync
from ha.client.status.newcomers import configured_nodes, isolation_problems
from ha.corosync.model.links import addresses_of_others
from ha.heartbeat.model import tie_breaker
from ha.heartbeat.msg import MediumLine, NodeLine, Nodes
from ha.lrm.msg import FailingCheck
from tests.unit.cli.test_verdict import MONITOR, NODES, member, status, texts

VOTING = Voting(votes=dict.fromkeys(NODES, 1), members=("n1", "n2", "n3"))
BOTH = {"eth0": True, "eth1": True}
SHARED = (MediumLine("eth0", "bcast"), MediumLine("eth1", "bcast"))
VOTES = DeviceVote(is_registered=True, is_alive=True, is_cast=True)


def line(node, links=BOTH, state="active", kind="normal", **more):
    return NodeLine(node=node, kind=kind, state=state, links=links, **more)


def seeing(node, *lines, usual=BOTH, media=SHARED, failing_checks=(), **voting):
    """Return a member's report. Unless `lines` differ, it receives from every node on the `usual` links."""
    peers = {each.node: each for each in (*(line(name, usual) for name in NODES), line(node, {}), *lines)}
    voting = replace(VOTING, **voting)
    return member(node, peers=tuple(peers.values()), media=media, voting=voting, failing_checks=failing_checks)


def on_all(*reports, **observed):
    """Return the status on n1, after checking that the other nodes find the same problems."""
    first, *others = (status(None, *map(seeing, NODES), *reports, node=node, **observed) for node in NODES)
    assert [each.problems for each in others] == [first.problems] * 2
    return first


def only_warning(found):
    (problem,) = found.problems
    assert (problem.severity, problem.check, found.readiness) == ("warning", "readiness", "not-ready")
    assert found.passes_check
    return problem


def test_a_cluster_with_all_links_and_votes_is_ready():
    found = on_all()
    assert (found.verdict, found.readiness) == ("well", "ready")


# Links

DEAD, UNSEEN = {"eth0": True, "eth1": False}, {"eth0": True}


def unicast(count):
    return (SHARED[0], MediumLine("eth1", "ucast", tuple(f"192.0.2.{number}:694" for number in range(count))))


@pytest.mark.parametrize(
    ("reports", "where", "suspects"),
    [
        ([seeing("n2", line("n3", DEAD)), seeing("n3", line("n2", DEAD))], "between n2 and n3,", "n2, n3"),
        ([seeing("n2", line("n3", DEAD))], "from n3 to n2,", "n2, n3"),
        ([seeing("n3", usual=DEAD), seeing("n1", line("n3", DEAD)), seeing("n2", line("n3", DEAD))],
         "between n1 and n3, between n2 and n3,", "n3"),
        ([seeing("n3", usual=UNSEEN), seeing("n1", line("n3", UNSEEN)), seeing("n2", line("n3", UNSEEN))],
         "between n1 and n3, between n2 and n3,", "n3"),
        ([seeing("n1", line("n3", UNSEEN)), seeing("n2", line("n3", UNSEEN))], "from n3 to n1, from n3 to n2,", "n3"),
        ([seeing("n2", line("n3", UNSEEN), media=unicast(2)), seeing("n3", line("n2", UNSEEN), media=unicast(2))],
         "between n2 and n3,", "n2, n3"),
    ],
    ids=["between two", "one way", "one node", "never up", "never up one way", "never up with ucast"],
)  # fmt: skip
def test_a_dead_link_is_one_warning_on_every_node(reports, where, suspects):
    problem = only_warning(on_all(*reports))
    assert problem.id == "link-down:eth1"
    assert problem.text.startswith(f"link eth1 is down {where} so ")
    assert f"on {suspects}, and" in problem.remedy


@pytest.mark.parametrize(
    "reports",
    [
        [seeing("n1", line("n3", DEAD, is_new=True))],
        [seeing("n1", line("n3", DEAD, state="dead"))],
        [seeing("n1", line("n3", dict.fromkeys(BOTH, False)))],
        *(
            [seeing("n1", line("n3", UNSEEN), media=media), seeing("n2", line("n3", UNSEEN), media=media),
             seeing("n3", usual=UNSEEN, media=SHARED[:1])]
            for media in (SHARED, unicast(1))
        ),
        [seeing("n1", line("n2", UNSEEN, state="dead"), line("n3", UNSEEN)),
         seeing("n3", usual=UNSEEN, media=SHARED[:1])],
        [seeing("n1", line("n2", UNSEEN), line("n3", {"eth1": True})),
         seeing("n2", line("n3", UNSEEN), line("n1", {"eth1": True})),
         seeing("n3", line("n1", UNSEEN), line("n2", {"eth1": True}))],
    ],
    ids=["just joined", "dead", "dying", "cable for two", "with ucast", "its other end is off", "ring of cables"],
)  # fmt: skip
def test_a_link_that_is_not_expected_to_work_is_no_warning(reports):
    assert on_all(*reports).problems == ()


def test_a_corosync_link_keeps_its_id():
    report = seeing("n2", line("n3", {"0": True, "1": False}), usual={"0": True, "1": True}, media=())
    problem = only_warning(on_all(report, corosync=Corosync()))
    assert problem.id == "link-down:1"
    assert problem.text.startswith("corosync's link 1 is down between n2 and n3")


def test_a_user_who_gets_no_reports_still_sees_this_nodes_links():
    found = status(reports={}, is_cib_partial=True, peers=Nodes(nodes=[line("n2", DEAD), line("n4", state="dead")]))
    assert [each.id for each in found.problems] == ["link-down:eth1"]


@pytest.mark.parametrize(("state", "ids"), [("dead", ["ping-node-down:router"]), ("init", []), ("active", [])])
def test_a_silent_ping_node_is_a_warning(state, ids):
    assert [each.id for each in on_all(seeing("n2", line("router", {}, state, "ping"))).problems] == ids


# Votes


def with_device(device):
    return [seeing("n1", device=VOTES), seeing("n2", device=device), seeing("n3", device=VOTES)]


def arbiter(*reports):
    return arbiter_of({each.node: each for each in reports})


@pytest.mark.parametrize(
    ("device", "cause"),
    [
        (DeviceVote(), "corosync-qdevice does not run there"),
        (DeviceVote(is_registered=True), "has not reached corosync-qnetd, or has crashed"),
        (DeviceVote(is_registered=True, is_alive=True), "corosync-qnetd is unreachable from there"),
    ],
)
def test_a_node_without_the_quorum_devices_vote_is_named(device, cause):
    problem = only_warning(on_all(*with_device(device), corosync=Corosync()))
    assert problem.id == "no-device-vote:n2"
    assert cause in problem.text
    facts = arbiter(*with_device(device))
    assert (facts.refusal(["n1"]), facts.refusal(["N2"]), facts.remedy(["n2"])) == ("", problem.text, problem.remedy)


@pytest.mark.parametrize(
    ("reports", "code", "part"),
    [
        ([seeing("n3", votes={"n1": 1, "n2": 1, "n3": 2})], "votes-differ", "on n1, n2: n1=1 n2=1 n3=1; on n3: n1=1"),
        ([seeing("n3", two_node=True)], "votes-differ", "n3=1 with two_node"),
        ([seeing("n3", tie_breaker="lease /a")], "arbiter-differs", "on n1, n2: none; on n3: lease /a"),
        (with_device(None), "arbiter-differs", "on n1, n3: a quorum device; on n2: none"),
        ([seeing(node, surplus_votes=2) for node in NODES], "votes-missing", "expects 2 more"),
    ],
)
def test_nodes_that_count_differently_are_a_warning(reports, code, part):
    problem = only_warning(on_all(*reports))
    assert problem.id == code
    assert part in problem.text


def test_a_changing_node_list_and_different_ping_nodes_are_no_difference():
    assert on_all(seeing("n3", votes={"n1": 1, "n3": 1}, node_list=1)).problems == ()
    assert on_all(*(seeing(node, tie_breaker=f"ping r{node}", ping=f"r{node}") for node in NODES)).problems == ()


def test_a_tie_breakers_name_has_no_secret_and_no_order():
    def name(text):
        return tie_breaker.parse(text.split()).public_name

    assert name("http https://a/b?token=s3cret") == "http https://a/b"
    assert name("etcd http://a:1,http://b:1 key=k") == name("etcd http://b:1,http://a:1 key=k 5")
    assert name("etcd http://a:1 key=k") != name("etcd http://a:1 key=other")


def test_another_nodes_tie_breaker_is_a_warning_and_this_nodes_stays_an_error():
    failed = TieBreakerTested(verdict="proven", problem="the tie-breaker failed its last test", remedy="mount it")
    reports = [seeing(node, tie_breaker="lease /a", test=failed if node == "n2" else None) for node in NODES]
    problem = only_warning(on_all(*reports))
    assert (problem.id, problem.text) == ("tie-breaker:n2,proven", "on n2, the tie-breaker failed its last test")
    own = error("tie-breaker", ["n2", "proven"], failed.problem)
    assert status(None, *reports, node="n2", other_findings=(own,)).problems == (own,)
    facts = arbiter(*reports)
    assert [facts.refusal(half) for half in (["n1", "n2"], ["n2", "n3"])] == ["", problem.text]


def test_a_ping_node_decides_only_for_the_oldest_member_that_reaches_it():
    def facts(state):
        return arbiter(*(seeing(n, line("r", {}, state, "ping"), tie_breaker="ping r", ping="r") for n in NODES))

    assert facts("active").refusal(["n1"]) == ""
    assert "oldest member, n1" in facts("active").refusal(["n2"])
    assert facts("dead").refusal(["n1"]) == "the tie-breaker r does not answer the pings of n1"


def test_nothing_is_known_against_an_arbiter_that_no_node_reports():
    assert arbiter(seeing("n1"), member("n2")) == Arbiter()
    assert arbiter(seeing("n1", device=VOTES), seeing("n2")).refusal(["n2"]) == "n2 runs without the quorum device"


# Nodes that have never joined


@pytest.mark.parametrize(
    ("sighting", "votes", "start"),
    [
        (line("n4", {}, "dead"), {"n4": 1}, "n4 is configured and has never joined"),
        (line("n4"), {"n4": 1}, "n4 is running, but has not joined"),
    ],
)
def test_a_node_that_the_cib_lacks_is_a_warning(sighting, votes, start):
    problem = only_warning(on_all(*(seeing(node, sighting, votes=VOTING.votes | votes) for node in NODES)))
    assert problem.id == "node-never-joined:n4"
    assert problem.text.startswith(start)


def test_a_deleted_node_that_ha_cf_still_names_gives_no_warning():
    assert not on_all(*(seeing(node, line("n4", {}, "dead")) for node in NODES)).problems


def test_a_node_that_is_about_to_join_is_no_warning():
    assert on_all(seeing("n1", line("n4", is_new=True)), seeing("n2", line("n4", {}, "dead"))).problems == ()


def test_a_new_node_that_receives_nothing_names_its_peers_and_their_addresses():
    keys = {"nodelist.node.0.name": "n1", "nodelist.node.0.ring0_addr": "192.0.2.1", "nodelist.node.1.name": "n2"}
    keys |= {"nodelist.node.1.ring0_addr": "192.0.2.2", "nodelist.node.1.ring1_addr": "198.51.100.2"}
    lines = [line("n1", {}), line("n2", {"0": False}, "init")]
    (problem,) = isolation_problems("n1", lines, addresses_of_others(keys, "n1"))
    assert problem.text.endswith("nothing from n2; it sends to 192.0.2.2 port 5405, 198.51.100.2 port 5406")
    assert [(each.name, each.state) for each in configured_nodes("n1", lines)] == [("n1", "pending"), ("n2", "offline")]
    assert not list(isolation_problems("n1", lines[:1], ()))
    assert not list(isolation_problems("n1", [lines[0], line("n2", {"0": True}, "init")], ()))


# Checks


def test_a_monitor_close_to_its_timeout_is_a_warning():
    def after_a_run_of(took_ms):
        return status(None, member("n2", recurring=(replace(MONITOR, took_ms=took_ms),)))

    assert after_a_run_of(14_999).problems == ()
    problem = only_warning(after_a_run_of(15_000))
    assert problem.id == "monitor-slow:a,n2" and "has taken 15.0 s of 20 s" in problem.text


def test_a_tolerated_timeout_is_a_warning_until_the_next_result():
    def after(timeouts):
        return status(None, member("n2", recurring=(replace(MONITOR, timeouts=timeouts, tolerated_timeouts=2),)))

    problem = only_warning(after(1))
    assert problem.id == "monitor-timed-out:a,n2" and "has timed out 1 of the 3 times in a row" in problem.text
    assert after(0).problems == ()


def test_a_monitor_that_is_tried_again_is_a_warning_and_not_overdue():
    retried = replace(MONITOR, late_ms=100_000, obstacle="cannot execute the agent: Cannot allocate memory")
    problem = only_warning(status(None, member("n2", recurring=(retried,))))
    assert problem.id == "operation-retried:a,n2" and "Cannot allocate memory" in problem.text


def test_a_failing_check_is_a_warning_without_secrets():
    failing = FailingCheck(resource_id="a:1", check="check probe", failures=1, limit=3, reason="password=s3cret")
    found = on_all(seeing("n2", failing_checks=(failing,)))
    assert only_warning(found).id == "check-failing:a,n2"
    assert texts(found)[0].startswith("the check probe on n2 has failed 1 of the 3 times in a row that make a fail: ")
    assert "s3cret" not in repr(found)
