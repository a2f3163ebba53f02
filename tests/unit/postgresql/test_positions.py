# SPDX-License-Identifier: GPL-2.0-or-later
"""Which server may follow which, and whose WAL a new primary needs."""

import pytest

from ha.lib.errors import Error
from ha.postgresql.positions import (
    Position,
    Switch,
    copy_record,
    has_advanced,
    most_advanced,
    parse_history,
    strays,
    timeline_name,
)

THREE = {"n1", "n2", "n3"}
FIRST, RIVAL = Switch(1, 100, "# promotion a"), Switch(1, 100, "# promotion b")
EARLIER, BY_HAND, SECOND = Switch(1, 50, ""), Switch(2, 150, ""), Switch(2, 150, "# promotion c")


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


@pytest.mark.parametrize("is_primary", [False, True])
@pytest.mark.parametrize("by_hand", [(BY_HAND,), (BY_HAND, Switch(3, 160, ""))], ids=["once", "twice"])
@pytest.mark.parametrize("good", [at(150, FIRST), at(900, FIRST, is_primary=True), at(900, FIRST, SECOND)])
@pytest.mark.parametrize(("nodes", "answering"), [(THREE, ["n1", "n3"]), (THREE, ["n1"]), ({"n1", "n2"}, ["n1"])])
def test_a_server_that_was_promoted_by_hand_is_a_stray_until_it_is_marked(nodes, answering, good, by_hand, is_primary):
    answers = dict.fromkeys(answering, good) | {"n2": at(200, FIRST, *by_hand, is_primary=is_primary)}
    assert strays(answers, nodes, set()) == strays(answers, nodes, {"n1"}) == {"n2"}
    assert strays(answers, nodes, {"n2"}) == set()


def test_two_replicas_that_were_promoted_at_the_same_lsn_share_no_timeline():
    answers = {node: at(200, FIRST, Switch(2, 150, f"# not promoted by the agent on {node}")) for node in ("n2", "n3")}
    assert strays(answers | {"n1": at(150, FIRST)}, THREE, set()) == {"n2", "n3"}


def test_without_other_answers_an_unsigned_primary_is_a_stray_and_a_replica_is_not():
    assert strays({"n2": at(60, EARLIER, is_primary=True)}, {"n1", "n2"}, set()) == {"n2"}
    assert strays({"n2": at(60, EARLIER)}, {"n1", "n2"}, set()) == set()


@pytest.mark.parametrize(
    "other", [at(70, EARLIER), at(70, EARLIER, is_primary=True), at(200, EARLIER, SECOND), at(9, system="8")]
)
def test_a_timeline_from_before_the_cluster_makes_no_stray(other):
    assert strays({"n1": other, "n2": at(60, EARLIER)}, THREE, set()) == set()


def test_a_timeline_is_shared_only_if_the_servers_without_it_cannot_have_committed():
    answers = {"n1": at(900, FIRST), "n2": at(200, FIRST, BY_HAND, is_primary=True), "n3": at(200, FIRST, BY_HAND)}
    assert strays(answers, THREE, set()) == set()
    assert strays(answers, THREE, {"n1"}) == strays(answers, THREE | {"n4"}, set()) == {"n2", "n3"}


def test_an_approval_replaces_the_signature_of_just_that_timeline():
    unsigned = at(200, FIRST, BY_HAND)._replace(approved_timeline=timeline_name(3, (FIRST, BY_HAND)))
    assert strays({"n1": at(900, FIRST), "n2": unsigned}, THREE, set()) == set()
    same_number = unsigned._replace(history=(FIRST, Switch(2, 170, "")))
    assert strays({"n1": at(900, FIRST), "n2": same_number}, THREE, set()) == {"n2"}


def test_a_copy_has_streamed_once_it_has_more_than_at_its_first_start():
    record = copy_record(at(100))
    assert [has_advanced(each, record) for each in (at(100), at(101), at(100, FIRST))] == [False, True, True]
    assert not has_advanced(at(100), "") and not has_advanced(at(100), "1 x")
