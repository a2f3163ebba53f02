# SPDX-License-Identifier: GPL-2.0-or-later
"""The decisions by which the random runs of the databases pass or fail."""

import itertools
import random

import msgspec
import pytest

from ha.client.status.model import NodeStatus, Status
from tests.real.programs.database_chaos import rules
from tests.real.programs.database_chaos.rules import CLEANUP, SELF_HEALING_S, Remedy, Role, Vacancy, Write

COPY = Remedy("ha-postgresql copy", "n2")


def problem(code, *subjects, text="", remedy=""):
    return {"code": code, "subjects": subjects, "id": ":".join([code, *subjects]), "text": text, "remedy": remedy}


def status(verdict, *codes, second_node="online", planned=0):
    """Return the product's own document, so that a renamed key fails here and not in a long run."""
    nodes = NodeStatus("n1", "online"), NodeStatus("n2", second_node)
    document = msgspec.to_builtins(Status("lab", True, "n1", nodes, (), (), verdict=verdict, planned=planned))
    return document | {"problems": [problem(code) for code in codes]}


def test_each_item_is_drawn_before_any_is_repeated():
    drawn = list(itertools.islice(rules.shuffled_forever("abcdef", random.Random(1)), 12))
    assert sorted(drawn[:6]) == sorted(drawn[6:]) == list("abcdef")
    assert drawn[:6] != drawn[6:]
    assert not list(rules.shuffled_forever([], random.Random(1)))


def test_a_change_of_the_primary_is_no_split_brain():
    assert not rules.split_brain([Write(number, f"n{number % 2}", number, frozenset()) for number in range(4)])


def test_a_server_that_acknowledges_without_an_earlier_write_is_named():
    writes = [Write(1, "n1", 1, frozenset()), Write(2, "n2", 2, frozenset()), Write(3, "n1", 3, frozenset({2}))]
    assert rules.split_brain(writes) == "n1 acknowledged write 3 without write 2 of n2"


def test_a_partition_excuses_the_fencing_of_the_majority_only_in_a_pair():
    assert rules.harm_by_partition(["n1", "n2", "n3"], "n2") == ["n2"]
    assert rules.harm_by_partition(["n1", "n2"], "n2") == ["n1", "n2"]


@pytest.mark.parametrize(
    ("given", "with_failover", "without_failover"),
    [
        (status("well"), True, True),
        (status("busy", planned=1), False, False),
        (status("warning", "no-failover", "resource-degraded"), False, True),
        (status("warning", "no-failover", planned=1), False, False),
        (status("warning", "no-failover", "operation-failed"), False, False),
        (status("error", "node-offline", second_node="offline"), False, False),
    ],
)
def test_only_a_database_that_cannot_fail_over_may_keep_its_warnings(given, with_failover, without_failover):
    assert rules.has_recovered(given, can_fail_over=True) is with_failover
    assert rules.has_recovered(given, can_fail_over=False) is without_failover


@pytest.mark.parametrize(
    ("given", "expected"),
    [
        (status("warning", "operation-failed", "restart-loop"), True),
        (status("warning", "placed-by-hand"), True),
        (status("warning", "operation-failed", "resource-degraded"), False),
        (status("warning", "operation-failed", planned=2), False),
        (status("warning", "operation-failed", second_node="pending"), False),
        (status("unchecked"), False),
    ],
)
def test_records_are_removed_during_a_fault_only_if_nothing_else_is_wrong(given, expected):
    assert rules.has_only_records(given) is expected


def test_only_the_remedies_that_a_problem_names_are_used_and_on_its_node():
    problems = [
        problem("resource-degraded", "postgresql", "n2", text="it cannot follow n1; run there: ha-postgresql copy"),
        problem("resource-degraded", "postgresql", "n3", text="the archive lacks the files in main.unarchived"),
        problem("operation-failed", "postgresql", "start", "n1", remedy="then: ha resource cleanup postgresql"),
        problem("restart-loop", "postgresql", remedy="ha resource set postgresql --meta is-managed=false"),
        problem("not-promoted", "postgresql", remedy="crm_attribute --name postgresql-sole-copy --update true"),
    ]
    accept = Remedy("ha problem accept restart-loop:postgresql")
    assert rules.named_remedies(problems) == {COPY, Remedy(CLEANUP), accept}


@pytest.mark.parametrize(
    ("named_for_s", "is_healthy", "due"),
    [
        ({Remedy(CLEANUP): 0, COPY: 1000}, True, [Remedy(CLEANUP)]),
        ({Remedy(CLEANUP): SELF_HEALING_S - 1}, False, []),
        ({Remedy(CLEANUP): SELF_HEALING_S, COPY: 0}, False, [Remedy(CLEANUP)]),
        ({Remedy(CLEANUP): SELF_HEALING_S, COPY: SELF_HEALING_S}, False, [COPY]),
    ],
)
def test_the_cluster_gets_time_to_recover_without_a_remedy(named_for_s, is_healthy, due):
    assert rules.due_remedies(named_for_s, is_healthy=is_healthy) == due


@pytest.mark.parametrize(("seconds", "due"), [(SELF_HEALING_S, []), (rules.RECOVERY_S, [rules.OPEN_LAST_PRIMARY])])
def test_the_last_primary_is_opened_by_hand_only_if_the_servers_stay_in_their_recovery(seconds, due):
    text = "the replica cannot be promoted: the server is still recovering"
    assert not rules.named_remedies([problem("resource-degraded", "db", "n1", text=text)])
    named_for_s = dict.fromkeys(rules.named_remedies([problem("not-promoted", "db-clone", text=text)]), seconds)
    assert rules.due_remedies(named_for_s, is_healthy=False) == list(map(Remedy, due))


def vacancy_after(samples, node_count):
    """Return the state after samples at these times, each with the roles of the servers that answered."""
    vacancy = Vacancy()
    for at, roles in samples:
        vacancy = vacancy.after(roles, node_count, at)
    return vacancy


@pytest.mark.parametrize(
    ("roles", "node_count", "is_healthy"),
    [
        ([Role.REPLICA, Role.REPLICA], 3, True),
        ([Role.CRASHED_REPLICA] * 3, 3, True),
        ([Role.REPLICA, Role.CRASHED_REPLICA], 2, True),
        ([Role.REPLICA, Role.CRASHED_REPLICA], 3, False),
        ([Role.REPLICA], 2, False),
        ([Role.PRIMARY, Role.REPLICA, Role.REPLICA], 3, False),
        ([], 3, False),
    ],
)
def test_healthy_servers_without_a_primary_get_no_remedy_and_fail_the_run(roles, node_count, is_healthy):
    vacancy = vacancy_after([(at, dict(enumerate(roles))) for at in (0, 10)], node_count)
    assert vacancy.allows_remedies is not is_healthy
    assert not vacancy.is_overdue(rules.ELECTION_TIMEOUT_S)
    assert vacancy.is_overdue(rules.ELECTION_TIMEOUT_S + 1) is is_healthy


def test_a_server_that_keeps_restarting_does_not_excuse_the_lack_of_a_primary():
    one, both = {"n2": Role.REPLICA}, {"n1": Role.REPLICA, "n2": Role.REPLICA}
    end = rules.ELECTION_TIMEOUT_S + 10
    assert vacancy_after([(at, one if at % 30 else both) for at in range(0, end, 5)], 2).is_overdue(end)
    assert vacancy_after([(0, both), (rules.RESTART_S, one)], 2).allows_remedies


def test_a_promotion_ends_the_time_without_a_primary():
    replicas = {"n1": Role.REPLICA, "n2": Role.REPLICA}
    samples = [(0, replicas), (10, replicas | {"n1": Role.PRIMARY}), (20, replicas)]
    assert vacancy_after(samples, 2).healthy_since == 20
