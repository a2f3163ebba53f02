# SPDX-License-Identifier: GPL-2.0-or-later
"""Which server may follow which, and whose WAL a new primary needs."""

import pytest

from ha.errors import Error
from ha.postgresql.positions import Position, Switch, most_advanced, parse_history

THREE = {"n1", "n2", "n3"}
FIRST, RIVAL = Switch(1, 100, "# promotion a"), Switch(1, 100, "# promotion b")


def at(lsn, *history, system="7", is_primary=False):
    return Position(system, history, len(history) + 1, lsn, lsn, is_primary)


def test_a_comment_belongs_to_the_promotion_that_follows_it():
    text = "1\t0/64\tno recovery target\n\n# failed\n# promotion a\n\n2\t1/A\tno recovery target\n# not yet\n"
    assert parse_history(text) == (Switch(1, 100, ""), Switch(2, (1 << 32) + 10, "# promotion a"))


@pytest.mark.parametrize(
    ("replica", "can_follow"),
    [
        (at(99), True), (at(100), True), (at(101), False), (at(200, FIRST), True), (at(201, FIRST), False),
        (at(150, RIVAL), False), (at(50, system="8"), False), (at(150, FIRST, Switch(2, 120, "")), False),
    ],
)  # fmt: skip
def test_a_replica_follows_only_a_primary_that_has_all_of_its_wal(replica, can_follow):
    assert at(200, FIRST).contains(replica) == can_follow


@pytest.mark.parametrize(
    ("n2", "n3", "best"),
    [(at(5), at(5), "n2"), (at(5), at(6), "n3"), (at(6), at(5), "n2"), (at(900), at(110, FIRST), "n3")],
)
def test_the_latest_timeline_wins_and_then_the_longest_wal(n2, n3, best):
    assert most_advanced("n2", {"n2": n2, "n3": n3}, THREE, set()) == best


@pytest.mark.parametrize(
    ("answers", "sole_copies", "reason"),
    [
        ({}, set(), "only on n1 and n3"),
        ({"n3": at(500, system="8")}, set(), "only on n1 and n3"),
        ({"n3": at(110, FIRST)}, {"n1"}, "n1 has committed without a replica"),
        ({}, {"n1", "n2"}, "n1 has committed without a replica"),
        ({"n3": at(110, FIRST, is_primary=True)}, set(), "n3 is a primary already"),
        ({"n3": at(110, RIVAL)}, set(), "different promotions"),
    ],
)
def test_no_server_is_promoted_if_a_write_may_be_elsewhere(answers, sole_copies, reason):
    with pytest.raises(Error, match=reason):
        most_advanced("n2", {"n2": at(120, FIRST), **answers}, THREE, sole_copies)


def test_a_server_needs_no_answer_if_it_is_one_of_two_or_the_sole_copy():
    assert most_advanced("n2", {"n2": at(5)}, {"n1", "n2"}, set()) == "n2"
    assert most_advanced("n2", {"n2": at(5)}, THREE, {"n2"}) == "n2"
