# SPDX-License-Identifier: GPL-2.0-or-later
"""The twin scenarios are complete and documented, and their reader refuses mistakes. Nothing is played here."""

import re
from pathlib import Path

import pytest

from tests.twins import scenario
from tests.twins.script import ScenarioError
from tests.twins.subjects import SUBJECTS, WITHOUT_SCENARIO

DOCS = Path(__file__).parents[3] / "docs"
LISTS = {"reference/compatibility.md": "## The daemons", "internals/pacemaker.md": "## Differences that cost nothing"}
FAILURES_OF_THE_RUN = re.compile(r"^  (it does not happen|the cluster does not settle|does not end)$", re.MULTILINE)
GOOD = "about: It stops.\nconfig:\n  resources:\n    app: {}\nsteps: |\n  stop n2\n\n  start n2\n  sleep 1\n"


@pytest.fixture(scope="module")
def scenarios():
    return [scenario.load(name) for name in scenario.names()]


def test_every_subject_has_a_scenario_or_a_reason(scenarios):
    covered = {subject for each in scenarios for subject in each.covers}
    assert covered == SUBJECTS - WITHOUT_SCENARIO.keys()
    assert WITHOUT_SCENARIO.keys() <= SUBJECTS


def test_every_scenario_has_the_outcomes_of_its_current_steps_and_no_other_file_exists(scenarios):
    for each in scenarios:
        instructions = [instruction.line for step in each.script() for instruction in step]
        for file in (each.recorded, each.expected):
            assert re.findall(r"^\S.*", file.read_text(), re.MULTILINE) == [*instructions, "final status"], file
        assert not FAILURES_OF_THE_RUN.search(each.expected.read_text()), each.name
    files = {file for each in scenarios for file in (each.recorded, each.expected)}
    assert {path for path in scenario.FOLDER.glob("*/*") if path.suffix != ".yaml"} == files


def test_each_deliberate_difference_exists_and_is_in_the_manual(scenarios):
    different = [each for each in scenarios if each.difference]
    assert [each.name for each in different if each.expected.read_text() == each.recorded.read_text()] == []
    tables = "".join((DOCS / page).read_text().partition(heading)[2] for page, heading in LISTS.items())
    listed = re.findall(r"^\| `([a-z-]+)` \|", tables, re.MULTILINE)
    assert sorted(listed) == sorted({each.difference for each in different})


def test_the_gate_plays_scenarios_on_both_layers(scenarios):
    assert {each.gate for each in scenarios} == {None, "builtin", "corosync"}
    assert [each.name for each in scenarios if each.gate not in (None, *each.layers)] == []


@pytest.mark.parametrize(
    "text", [GOOD.replace("\n", "\r\n"), "\ufeff" + GOOD, GOOD.replace("\n\n", "\n  \n\n"), GOOD[:-1]]
)
def test_a_file_as_editors_save_it_has_the_same_steps(text):
    assert scenario.parse("a/b", text).script() == scenario.parse("a/b", GOOD).script()


@pytest.mark.parametrize(
    ("old", "new", "cause"),
    [
        ("stop n2", "halt n2", "invalid instruction 'halt n2'"),
        ("about", "abuot", "abuot"),
        ("resources", "resourecs", "resourecs"),
    ],
)
def test_a_mistake_is_named(old, new, cause):
    with pytest.raises(ScenarioError, match=f"(?s)^a/b: .*{cause}"):
        scenario.parse("a/b", GOOD.replace(old, new))
