# SPDX-License-Identifier: GPL-2.0-or-later
"""The promotion scores."""

import pytest

from ha.lib.errors import Error
from ha.postgresql.election import (
    CAUGHT_UP_BYTES,
    Rating,
    Score,
    Survey,
    can_elect_without,
    rate_follower,
    score_as_candidate,
)
from ha.postgresql.positions import Position, Switch

TWO, THREE = {"a", "b"}, {"a", "b", "c"}


def at(lsn, **fields):
    return Position("7001", (), 1, lsn, lsn, is_primary=False)._replace(**fields)


def rate(nodes=THREE, marks=(), errors=(), unreceived_bytes=0, **changed):
    """Rate b, which follows a."""
    answers = {"a": at(200, is_primary=True), "b": at(100), "c": at(100)} | changed
    survey = Survey({node: answers[node] for node in nodes - set(errors)}, dict.fromkeys(errors, "refused"), set())
    return rate_follower("b", "a", survey, nodes, set(marks), unreceived_bytes)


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


@pytest.mark.parametrize(
    ("own", "other", "score"),
    [
        (at(100), at(100), Score.MOST_ADVANCED),
        (at(100), at(101), Score.BEHIND),
        (at(100), NEXT_TIMELINE, Score.BEHIND),
        (at(150, replayed_lsn=100), NEXT_TIMELINE, Score.BEHIND),
        (at(150), NEXT_TIMELINE, None),
    ],
)
def test_a_candidate_is_rated_by_the_most_advanced_server(own, other, score):
    assert score_as_candidate("b", {"b": own, "c": other}, THREE, set(), has_source=False) == score


def test_a_candidate_without_a_peer_needs_a_former_source_or_the_mark():
    alone = {"b": at(100)}
    assert score_as_candidate("b", alone, TWO, set(), has_source=True) == Score.MOST_ADVANCED
    assert score_as_candidate("b", alone, THREE, {"b"}, has_source=False) == Score.MOST_ADVANCED
    with pytest.raises(Error, match="has not answered since this one has started"):
        score_as_candidate("b", alone, TWO, set(), has_source=False)
    with pytest.raises(Error, match="may be only on a and c"):
        score_as_candidate("b", alone, THREE, set(), has_source=True)


@pytest.mark.parametrize(
    ("answering", "nodes", "marks", "can_elect"),
    [("bc", THREE, "", True), ("b", TWO, "", True), ("b", THREE, "", False), ("bc", THREE, "a", False)],
)
def test_an_election_without_a_server_needs_all_others_and_no_mark_on_it(answering, nodes, marks, can_elect):
    assert can_elect_without("a", dict.fromkeys(answering, at(100)), nodes, set(marks)) == can_elect
