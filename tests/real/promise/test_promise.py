# SPDX-License-Identifier: GPL-2.0-or-later
"""The working tree answers the script's calls as each release did."""

import pytest

import ha
from tests.documents import REPOSITORY
from tests.real.promise import commands, facts, recordings, script
from tests.real.promise.commands import Command
from tests.real.promise.corrections import CORRECTIONS


def describe_breaks(breaks, found):
    lines = [f"{call}: release {release} had `{fact}`" for release, call, fact in breaks]
    lines += [f"{call} now has {sorted(found.get(call, ()))}" for call in sorted({call for _, call, _ in breaks})]
    return "\n".join([*lines, "If the earlier answer was wrong, add the reason to tests/real/promise/corrections.py."])


@pytest.mark.heavy
@pytest.mark.parametrize("part", script.PARTS)
def test_a_program_of_an_earlier_release_gets_its_answers(part):
    found = script.play(part, REPOSITORY, ha.__version__)
    lost = [
        (release, call, fact)
        for release in script.releases_with(part)
        for call, fact in recordings.differences(recordings.load(release, part), found)
    ]
    breaks = [each for each in lost if not any(correction.explains(*each) for correction in CORRECTIONS)]
    assert not breaks, describe_breaks(breaks, found)
    needless = [each for each in CORRECTIONS if each.call in found and not any(each.explains(*x) for x in lost)]
    assert not needless, "the list of corrections names a difference that does not exist"


def test_every_command_is_recorded_from_its_release_on():
    releases = script.releases_with("pipes")
    for number, release in enumerate(releases, 1):
        wanted = [
            x for x in commands.read_commands() if x.since in releases[:number] and x.form != commands.PREPARATION
        ]
        for part in ("pipes", "terminal"):
            recorded = [name.replace(" (again)", "") for name in recordings.load(release, part)]
            assert recorded == [f"{each.section}: {each.line}" for each in wanted], "run python -m tests.real.promise"


@pytest.mark.parametrize(
    ("form", "before", "after", "lost"),
    [
        ("json", '{"a": [{"b": 1}]}', '{"a": [{"b": 2.5, "c": 1}], "d": 1}', []),
        ("json", '{"a": null}', '{"a": "x"}', []),
        ("json", '{"a": null}', "{}", [".a: any"]),
        ("json", '{"a": "x"}', '{"a": null}', [".a: text"]),
        ("json", '{"a": 1}', '{"a": true}', [".a: number"]),
        ("json", '{"a": [{"b": 1}]}', '{"a": [{"c": 1}]}', [".a[].b: number"]),
        ("json", '{"state": "started"}', '{"state": "running"}', [".state = started"]),
        ("json", "{}", "\x1b[1m{}", [".: object"]),
        ("xml", '<a><b c="1"/></a>', '<a d="1"><b/></a>', ["/a/b/@c"]),
        ("metrics", '# TYPE a gauge\na{b="1"} 1\n', '# TYPE a gauge\na{b="1",c="1"} 1\n', ["a{b}: gauge"]),
    ],
)
def test_an_addition_is_no_difference_but_a_removal_or_change_is(form, before, after, lost):
    assert facts.missing(facts.of_output(form, before), facts.of_output(form, after)) == lost


@pytest.mark.parametrize(("line", "asks"), [("test -t 0 -a -t 1 -a -t 2", False), ("read answer", True)])
def test_a_question_on_the_terminal_is_noticed(tmp_path, line, asks):
    found = commands.with_terminal(Command("", "", "exit", line), {"PATH": "/usr/bin:/bin"}, tmp_path)
    assert ("exit code 0" in found, "asks no question" not in found) == (True, asks)
