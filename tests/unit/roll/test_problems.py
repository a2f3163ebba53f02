# SPDX-License-Identifier: GPL-2.0-or-later
"""Which problems are new for a roll."""

import msgspec
import pytest

from ha.admin.roll.problems import new_problems, of_status, with_problems
from ha.client.problems import Problem, problem
from ha.client.source.roll_record import NodeProgress
from ha.client.status.model import Status

NODES = ["db-1", "db-2"]
FAILED = "start of web failed on db-1, db-2: error"


def with_code(text, *nodes):
    return Problem("error", text, "", "operation-failed", ("web", "start", *nodes), "")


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
    ("code", "stops"), [("link-down", True), ("no-device-vote", True), ("failover-suspended", False)]
)
def test_a_node_that_returns_without_a_link_or_a_vote_stops_the_roll(code, stops):
    found = msgspec.structs.replace(problem("warning", code, ["db-1"], "new"), check="readiness")
    status = Status("c", True, "db-2", (), (), (found,))
    assert new_problems(NodeProgress("db-1"), of_status(status), NODES) == ["new"] * stops
