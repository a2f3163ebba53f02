# SPDX-License-Identifier: GPL-2.0-or-later
"""The help leads to the first step, and a wrong guess to the right command."""

import re

import click
import pytest

from ha.cli.ha import cluster, guesses, root_group
from ha.cli.ha.foreign_words import ANSWERS
from ha.cli.manuals.content import manual
from tests.architecture.named_commands import fault_of
from tests.unit.cli.test_verbs import ha

INIT = "ha cluster init NAME --all --node NODE=ADDRESS"


def listed(line):
    """Return the names that a help lists, by their headings."""
    sections = re.findall(r"(?m)^(\S.*):\n((?:  .*\n)+)", ha(f"{line} --help"))
    return {heading: re.findall(r"(?m)^  (\S+)", rows) for heading, rows in sections if heading != "Options"}


@pytest.mark.parametrize(
    ("line", "group", "table", "first"),
    [("", root_group.main, root_group.SECTIONS, "cluster"), ("cluster", cluster.cluster, cluster.SECTIONS, "init")],
)
def test_each_command_is_in_exactly_one_section(line, group, table, first):
    sections = listed(line)
    names = [name for section in sections.values() for name in section]
    existing = [name for name in group.list_commands(None) if not group.get_command(None, name).hidden]
    assert sorted(names) == sorted(existing)
    assert list(sections) == list(table)
    assert (names[0], list(sections)[-1]) == (first, "Rarely needed")


@pytest.mark.parametrize("line", ["--help", "cluster --help"])
def test_the_help_begins_with_the_first_steps(line):
    steps = re.findall(r"(?m)^    (ha .*)", ha(line).partition("Options:")[0])
    init = "ha cluster init NAME --all --node n1=192.0.2.11 --node n2=192.0.2.12"
    assert steps == [init, "ha apply cluster.yaml", "ha status"]


@pytest.mark.parametrize(
    ("line", "answer"),
    [
        ("help", "ha --help"),
        ("help node standby n1", "ha node standby --help"),
        ("cluster help", "ha cluster --help"),
        ("version", "ha --version"),
        ("init web --all", INIT),
        ("cluster create", INIT),
        ("cluster setup", INIT),
        ("logs", "ha log show"),
        ("backup", "ha cluster backup FILE"),
        ("standby n1", "ha node standby [NODE]..."),
        ("cluster standby n1", "ha node standby [NODE]..."),
        ("cluster apply", "ha apply FILE"),
        ("drill", "ha fencing drill [DEVICE], or: ha resource drill [NAME]"),
        ("self-test", "ha cluster self-test --help"),
        ("token", "ha web token --help"),
        ("cluster upgrade", "ha cluster roll -- COMMAND"),
        ("join", "ha cluster add-node NODE=ADDRESS"),
        ("node remove n3", "ha cluster remove-node NODE"),
        ("get nodes", "ha node list"),
        ("drain n1", "ha node standby NODE"),
    ],
)
def test_a_guess_gets_a_pointer(line, answer):
    assert ha(line, 2).endswith(f"Use: {answer}\n")


@pytest.mark.parametrize(("word", "meant"), [("statu", "status"), ("alerts", "alert"), ("Status", "status")])
def test_a_typo_gets_the_nearest_command(word, meant):
    assert ha(word, 2).endswith(f"No such command '{word}'. Did you mean '{meant}'?\n")


@pytest.mark.parametrize("line", ["xyzzy", "kill n1", "node destroy n1"])
def test_no_pointer_leads_to_a_verb_for_another_object(line):
    assert "Use:" not in ha(line, 2)


def all_pointers():
    """Return the answers of the table, and those to each real verb without its group."""
    root = click.Context(root_group.main, info_name="ha")
    commands = manual("ha").parts
    words = {each.name.split()[-1] for command in commands for each in (command, *command.parts)}
    found = set(ANSWERS.values())
    for word in words:
        for line in ([word], ["cluster", word]):
            context, path = guesses.find_verb(root, line)
            found.add(guesses.remedy_for(context, path, line[len(path) :]))
    return {each.removeprefix("Use: ") for each in found if each and not each.startswith("Did you mean")}


def test_every_pointer_parses_as_a_command():
    commands = {command for pointer in all_pointers() for command in re.split(", (?:or|then): ", pointer)}
    required = {re.sub(r"\[[^][]*(\[[^][]*\][^][]*)*\](\.\.\.)?", "", each) for each in commands}
    own = [tuple(each.split()) for each in required if not each.startswith("systemctl ")]
    assert len(own) > 100
    assert {words: fault for words in own if (fault := fault_of(words, "instruction"))} == {}


@pytest.mark.parametrize(
    ("verb", "successor"),
    [
        ("node add", "ha cluster add-node"),
        ("node delete", "ha cluster remove-node"),
        ("keys generate", "ha cluster init"),
        ("keys add", "ha keys rotate"),
        ("keys use", "ha keys rotate"),
        ("keys remove", "ha keys rotate"),
        ("cluster invite", "ha cluster init --all"),
        ("cluster invite", "ha cluster add-node"),
        ("cluster join", "ha cluster init --all"),
        ("cluster join", "ha cluster add-node"),
        ("config convert attributes", "ha cluster adopt"),
        ("config convert pacemaker", "ha cluster hand-back"),
    ],
)
def test_an_older_verb_names_its_successor(verb, successor):
    group, _, name = verb.rpartition(" ")
    summary = re.search(rf"(?m)^  {name} .*\n(   .*\n)*", ha(f"{group} --help"))[0]
    for text in (summary, ha(f"{verb} --help")):
        assert successor in " ".join(text.split()).replace("- ", "-")
