# SPDX-License-Identifier: GPL-2.0-or-later
"""The promotion score of our own database agents is a permission, which no constraint replaces."""

import pytest

from ha.pe.core.engine import schedule
from ha.pe.core.instances.databases import RESCORE_S, SWITCHOVER_S
from tests.unit.pe.following import Follower
from tests.unit.pe.small_cib import NOW, absent, cib, operation, plan, primitive

NODES = ("n1", "n2", "n3")
RESOURCES = (
    '<clone id="C"><meta_attributes id="C-m"><nvpair id="C-p" name="promotable" value="true"/></meta_attributes>'
    f"{primitive('db', monitor_s=0)}</clone>{primitive('ip', monitor_s=0)}{primitive('other', monitor_s=0)}"
)
FOLLOWS = '<rsc_colocation id="with" rsc="ip" with-rsc="C" with-rsc-role="Promoted" score="INFINITY"/>'
SWITCHOVER = {"demote n1", "promote n2"}


def prefers(node, score="INFINITY"):
    return f'<rsc_location id="on-{node}" rsc="C" role="Promoted" node="{node}" score="{score}"/>'


PREFERENCES = [prefers("n2"), prefers("n2", 5000), '<rsc_location id="pin" rsc="ip" node="n2" score="INFINITY"/>']


def history_of(state, node):
    if state == "stopped":
        return operation("db", "monitor", node, rc=7, wanted=7)
    if state == "refused":
        return operation("db", "promote", node, rc=1) + operation("db", "promote", node, rc=1, name="db_last_failure_0")
    task = {"primary": "promote", "replica": "start", "demoted": "demote"}[state]
    return operation("db", task, node).replace('last-rc-change="1600000000"', f'last-rc-change="{NOW}"')


def failed_at(moment_s):
    return {"fail-count-db#promote_0": "1", "last-failure-db#promote_0": str(moment_s)}


def database(constraints="", agent="PostgreSQL", **servers):
    """Return a CIB. Each server is its state, its score and further attributes. The other nodes are down."""
    history = [{node: {"db": history_of(state, node)}} for node, (state, *_) in servers.items()]
    transient = {
        node: ({} if score is None else {"master-db": str(score)}) | dict(*more)
        for node, (_, score, *more) in servers.items()
    }
    text = cib(
        nodes=NODES,
        down=[node for node in NODES if node not in servers],
        resources=RESOURCES,
        constraints=FOLLOWS + constraints,
        history=[*history, absent("ip", list(servers)), absent("other", list(servers))],
        transient=transient,
    )
    dummy = 'id="db" class="ocf" provider="heartbeat" type="Dummy"'
    return text.replace(dummy.encode(), dummy.replace("Dummy", agent).encode())


def role_changes(text, now_s=NOW):
    actions = (name.replace("@", "_").split("_") for name in plan(text, now_s).executed())
    return {f"{task} {node}" for _, task, *_, node in actions if task in ("promote", "demote")}


@pytest.mark.parametrize("agent", ["PostgreSQL", "MariaDBReplication"])
@pytest.mark.parametrize("preference", PREFERENCES)
@pytest.mark.parametrize(
    "unfit", [("stopped", None), ("stopped", 100), ("replica", None), ("replica", -2), ("refused", 100)]
)
def test_no_preference_promotes_an_unfit_server(agent, preference, unfit):
    assert role_changes(database(preference, agent, n1=("primary", 1000), n2=unfit)) <= {"demote n2"}
    assert "promote n2" not in role_changes(database(preference, agent, n2=unfit))


@pytest.mark.parametrize("preference", PREFERENCES)
def test_a_preference_chooses_a_fit_server(preference):
    assert role_changes(database(preference, n1=("primary", 1000), n2=("replica", 100))) == SWITCHOVER


def test_a_constraint_still_promotes_another_agent_without_a_score():
    assert role_changes(database(prefers("n2"), "Stateful", n1=("primary", 1000), n2=("stopped", None))) == SWITCHOVER


def test_only_a_ban_demotes_the_primary_without_a_successor():
    unfit = {"n1": ("primary", 1000), "n2": ("replica", None)}
    assert role_changes(database(prefers("n1", -5000), **unfit)) == set()
    assert role_changes(database(prefers("n1", "-INFINITY"), **unfit)) == {"demote n1"}
    assert role_changes(database(prefers("n1", -5000), n1=("primary", 1000), n2=("replica", 5))) == SWITCHOVER


def test_a_replica_that_needs_the_primary_takes_over_in_each_phase_of_a_switchover():
    assert role_changes(database(prefers("n2"), n1=("primary", 1000), n2=("replica", -1))) == SWITCHOVER
    for score in (1000, 10, None):
        assert role_changes(database(prefers("n2"), n1=("demoted", score), n2=("replica", -1))) == {"promote n2"}
    assert role_changes(database(prefers("n2"), n1=("demoted", 1000), n2=("primary", -1))) == set()


def test_a_replica_that_needs_the_primary_takes_over_in_no_failover():
    assert role_changes(database(prefers("n2"), n2=("replica", -1))) == set()
    assert role_changes(database(prefers("n2"), n2=("replica", -1), n3=("replica", 10))) == {"promote n3"}
    long_ago = database(prefers("n2"), n2=("replica", -1), n3=("demoted", 10))
    assert role_changes(long_ago, NOW + SWITCHOVER_S) == {"promote n3"}


@pytest.mark.parametrize("leaving", [{"standby": "on"}, {"shutdown": str(NOW)}])
def test_a_primary_that_stops_hands_over_only_to_a_replica_that_does_not_need_it(leaving):
    assert role_changes(database(prefers("n2"), n1=("primary", 1000, leaving), n2=("replica", -1))) == {"demote n1"}
    assert role_changes(database(prefers("n2"), n1=("primary", 1000, leaving), n2=("replica", 100))) == SWITCHOVER


def test_after_a_failed_promotion_the_former_primary_returns_and_stays():
    failed = failed_at(NOW)
    assert role_changes(database(prefers("n2"), n1=("demoted", 1000), n2=("refused", 100, failed))) == {
        "demote n2",
        "promote n1",
    }
    assert role_changes(database(prefers("n2"), n1=("demoted", 5), n2=("replica", 100, failed))) == {"promote n1"}
    for earlier in ({}, failed_at(NOW + 1)):
        assert (
            role_changes(database(prefers("n2"), n1=("primary", 1000, earlier), n2=("replica", 100, failed))) == set()
        )


def test_candidates_that_fail_take_turns_and_a_sole_one_is_retried():
    first, second = ("replica", 5, failed_at(NOW - 9)), ("replica", 100, failed_at(NOW))
    assert role_changes(database(prefers("n2"), n1=first, n2=second)) == {"promote n1"}
    assert role_changes(database(n1=("replica", None), n2=second)) == {"promote n2"}


def test_a_start_that_may_not_change_the_score_is_followed_by_a_run():
    assert schedule(database(n1=("stopped", 10)), NOW).recheck_at_s == NOW + RESCORE_S


def test_the_incremental_scheduler_agrees():
    phases = [
        {"n1": ("primary", 1000), "n2": ("stopped", None)},
        {"n1": ("primary", 1000), "n2": ("replica", None)},
        {"n1": ("primary", 1000), "n2": ("replica", -1)},
        {"n1": ("demoted", 1000), "n2": ("replica", -1)},
        {"n1": ("demoted", 1000), "n2": ("refused", -1, failed_at(NOW))},
        {"n1": ("primary", 1000), "n2": ("replica", 100, failed_at(NOW))},
        {"n1": ("primary", 1000), "n2": ("replica", 100)},
        {"n1": ("demoted", None), "n2": ("replica", -1)},
    ]
    follower = Follower(database(prefers("n2"), **phases[0]))
    for servers in phases:
        follower.follow(database(prefers("n2"), **servers))
        follower.check(NOW)
    follower.check(NOW + SWITCHOVER_S)
