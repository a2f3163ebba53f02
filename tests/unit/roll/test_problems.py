# SPDX-License-Identifier: GPL-2.0-or-later
"""Which problems are new for a roll, also beside nodes and records of release 0.3.0."""

import msgspec
import pytest

from ha.admin.roll.problems import new_problems, of_status, with_problems
from ha.admin.roll.release_0_3_0 import sentence_marks
from ha.client.problems import Problem, problem
from ha.client.source.roll_record import NodeProgress, Record, newest_record
from ha.client.status.model import Status

NODES = ["db-1", "db-2"]
FAILED = "start of web failed on db-1, db-2: error"
OF_0_3_0 = '{"job":"j","serial":4,"turn":{"node":"db-1","known":["37d806d6","581b812e"],"step":"return"}}'
"""A record of that release, which knows the sentence FAILED."""


def with_code(text, *nodes):
    return Problem("error", text, "", "operation-failed", ("web", "start", *nodes), "")


def without_code(text):
    return Problem("error", text, "", "", (), "")


def is_new(after, progress):
    return new_problems(progress, [after], NODES) == [after.text]


def knowing(before):
    return with_problems(NodeProgress("db-1"), [before], NODES)


@pytest.mark.parametrize(
    ("before", "after", "expected"),
    [
        ("warning long-silence db-1", "warning long-silence db-1", False),
        ("warning operation-failed web start db-1 DB-2", "warning operation-failed web start DB-2", False),
        ("warning operation-failed web start db-1", "warning operation-failed web start db-1 db-2", True),
        ("warning operation-failed web start db-1", "warning operation-failed web monitor db-1", True),
        ("error resource-not-running web-1", "error resource-not-running web-2", True),
        ("error resource-not-running web", "error resource-blocked web", True),
        ("warning node-offline db-1", "error node-offline db-1", True),
    ],
)
@pytest.mark.parametrize("later_text", ["some words", "other words"])
def test_a_problem_is_known_by_its_code_and_subjects(before, after, expected, later_text):
    def made(words, text):
        severity, code, *subjects = words.split()
        return problem(severity, code, subjects, text)

    assert is_new(made(after, later_text), knowing(made(before, "some words"))) == expected


@pytest.mark.parametrize(
    ("before", "after", "expected"),
    [
        ("db-1 was silent for 0.5 s, 50 s ago", "db-1 was silent for 0.5 s, 2 min ago", False),
        (FAILED, "start of web failed on db-2: error", False),
        ("start of web failed on db-1: error", FAILED, True),
        ("web-1 is not running", "web-2 is not running", True),
        ("only 2 of 3 instances of web are running", "only 1 of 3 instances of web are running", True),
    ],
)
@pytest.mark.parametrize(
    ("first", "second"),
    [(without_code, without_code), (without_code, with_code), (with_code, without_code)],
    ids=["0.3.0", "upgraded", "downgraded"],
)
def test_a_problem_from_release_0_3_0_is_known_by_its_sentence(before, after, expected, first, second):
    assert is_new(second(after), knowing(first(before))) == expected


def test_the_record_of_release_0_3_0_is_continued():
    progress = newest_record([OF_0_3_0]).current
    other = with_code("start of db failed on db-2: error")
    assert not is_new(with_code(FAILED, *NODES), progress) and is_new(other, progress)
    accepted = with_problems(progress, [other], NODES)
    assert not is_new(with_code(FAILED, *NODES), accepted) and not is_new(other, accepted)


def test_release_0_3_0_finds_its_own_marks_in_a_record():
    stored = msgspec.json.decode(Record("j", current=knowing(with_code(FAILED, *NODES))).to_text())
    assert stored["turn"]["known"] == msgspec.json.decode(OF_0_3_0)["turn"]["known"]
    assert set(stored["turn"]["known"]) == sentence_marks(FAILED, NODES)


@pytest.mark.parametrize(
    ("code", "stops"), [("link-down", True), ("no-device-vote", True), ("failover-suspended", False)]
)
def test_a_node_that_returns_without_a_link_or_a_vote_stops_the_roll(code, stops):
    found = msgspec.structs.replace(problem("warning", code, ["db-1"], "new"), check="readiness")
    status = Status("c", True, "db-2", (), (), (found,))
    assert new_problems(NodeProgress("db-1"), of_status(status), NODES) == ["new"] * stops
