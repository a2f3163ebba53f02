# SPDX-License-Identifier: GPL-2.0-or-later
"""The decision about a promotion, and the scores."""

import pytest

from ha.lib.errors import Error
from ha.postgresql.election import (
    CAUGHT_UP_BYTES,
    Candidate,
    Rating,
    Score,
    Survey,
    can_elect_without,
    rate_follower,
    source_for_promotion,
)
from ha.postgresql.positions import Position, Switch

TWO, THREE = {"a", "b"}, {"a", "b", "c"}
B = Candidate("b", None, has_streamed=True, system="7001", peer_rank=(1, 100), marking_command="mark b")


def at(lsn, **fields):
    return Position("7001", (), 1, lsn, lsn, is_primary=False)._replace(**fields)


def rate(nodes=THREE, marks=(), errors=(), unreceived_bytes=0, **changed):
    """Rate b, which follows a."""
    answers = {"a": at(200, is_primary=True), "b": at(100), "c": at(100)} | changed
    survey = Survey({node: answers[node] for node in nodes - set(errors)}, dict.fromkeys(errors, "refused"), set())
    return rate_follower(B, "a", survey, nodes, set(marks), unreceived_bytes)


@pytest.mark.parametrize("nodes", [TWO, THREE])
def test_a_follower_is_rated_by_what_it_has_not_received(nodes):
    assert rate(nodes, unreceived_bytes=CAUGHT_UP_BYTES - 1) == Rating(Score.CAUGHT_UP)
    assert rate(nodes, unreceived_bytes=CAUGHT_UP_BYTES) == Rating(Score.BEHIND)


@pytest.mark.parametrize(
    ("situation", "reason"),
    [
        ({"errors": "c"}, "c: refused"),
        ({"marks": "a"}, "a commits alone"),
        ({"c": at(100, system="other")}, "may be only on a and c"),
        ({"c": at(100, is_primary=True)}, "c is a primary already"),
        ({"c": at(100, unreached=frozenset("b"))}, "c cannot log in to it"),
        ({"c": at(100, needed_slot="third")}, "lacks the slot third"),
    ],
)
def test_a_follower_that_could_not_take_over_says_why(situation, reason):
    rating = rate(**situation)
    assert rating.score == Score.NO_FAILOVER and reason in rating.reason and not rating.lacks_primary


def test_a_follower_with_the_slot_of_the_other_can_take_over():
    assert rate(b=at(100, slots=frozenset({"third"})), c=at(100, needed_slot="third")) == Rating(Score.CAUGHT_UP)


def test_a_primary_that_refuses_new_logins_costs_no_score():
    rating = rate(errors="a")
    assert rating.score == Score.CAUGHT_UP and rating.reason.endswith("primary again: refused")


NEXT_TIMELINE = at(300, timeline=2, history=(Switch(1, 100, ""),))


def source(answers, nodes=THREE, marks="", cause="", **facts):
    return source_for_promotion(B._replace(**facts), answers, nodes, set(marks), lambda node, lsn: cause)


@pytest.mark.parametrize(
    ("own", "other", "best"),
    [
        (at(100), at(100), "b"),
        (at(100), at(101), "c"),
        (at(100), NEXT_TIMELINE, "c"),
        (at(150, replayed_lsn=100), NEXT_TIMELINE, "c"),
    ],
)
def test_a_candidate_fetches_from_the_most_advanced_server(own, other, best):
    assert source({"b": own, "c": other}) == best


@pytest.mark.parametrize(
    ("answers", "facts", "reason"),
    [
        ({"b": at(150), "c": NEXT_TIMELINE}, {}, "has diverged from the one on c"),
        ({"b": at(100), "c": at(101)}, {"cause": "no WAL"}, "cannot fetch the last writes from c: no WAL"),
        ({"b": at(100, needed_slot="second"), "c": at(101)}, {}, "from c: it lacks the slot second"),
        ({"b": at(100), "c": at(100)}, {"wrong_setting": Error("fsync is off")}, "fsync is off"),
        ({"b": at(100), "c": at(100)}, {"has_streamed": False}, "never streamed.*mark b"),
        ({"b": at(100)}, {}, "may be only on a and c"),
        ({"b": at(100)}, {"nodes": TWO, "peer_rank": None}, "has not answered since this one has started"),
        ({"b": at(100), "a": at(9, system="2")}, {"nodes": TWO, "peer_rank": None}, "has not answered since"),
        ({"b": at(99)}, {"nodes": TWO}, "has not caught up"),
        ({"b": at(100, system="new")}, {"marks": "b"}, "another database than before"),
    ],
)
def test_a_candidate_is_refused_with_the_reason(answers, facts, reason):
    with pytest.raises(Error, match=reason):
        source(answers, **facts)


def test_a_candidate_without_a_peer_needs_to_have_caught_up_or_the_mark():
    assert source({"b": at(100)}, TWO) == "b"
    assert source({"b": at(100)}, THREE, "b", peer_rank=None, has_streamed=False) == "b"


def test_the_most_advanced_candidate_need_not_be_able_to_fetch():
    assert source({"b": at(101), "c": at(100)}, cause="no WAL") == "b"


@pytest.mark.parametrize(
    ("answering", "nodes", "marks", "can_elect"),
    [("bc", THREE, "", True), ("b", TWO, "", True), ("b", THREE, "", False), ("bc", THREE, "a", False)],
)
def test_an_election_without_a_server_needs_all_others_and_no_mark_on_it(answering, nodes, marks, can_elect):
    assert can_elect_without("a", dict.fromkeys(answering, at(100)), nodes, set(marks)) == can_elect
