# SPDX-License-Identifier: GPL-2.0-or-later
"""Commands in the words of pcs and crmsh are answered with the right one."""

import click
import pytest

from ha.cli.ha.foreign_words import ANSWERS
from ha.cli.ha.root_group import main
from tests.unit.cli.test_verbs import ha


def resolved(words):
    """Return the innermost command that the words name, and the words after it."""
    command, rest = main, list(words)
    while rest and isinstance(command, click.Group) and (inner := command.get_command(None, rest[0])):
        command, rest = inner, rest[1:]
    return command, rest


@pytest.mark.parametrize(
    ("line", "answer"),
    [
        ("resource disable web --wait", "ha resource stop NAME"),
        ("node unstandby n1", "ha node online NODE"),
        ("resource migrate web n2", "ha resource move NAME NODE"),
        ("resource reload nginx", "systemctl reload UNIT on the node where it runs, or: ha resource restart NAME"),
        ("cluster status", "ha status"),
        ("stonith", "ha fencing --help"),
        ("stonith create power fence_apc", "ha fencing add NAME AGENT"),
        ("config show", "ha config export"),
        ("status nodes", "ha node list"),
    ],
)
def test_the_answer_is_the_right_command(line, answer):
    assert ha(line, 2).endswith(f"Use: {answer}\n")


def test_no_word_hides_an_operand_of_an_existing_command():
    for words in ANSWERS:
        command, rest = resolved(words)
        assert not (rest and any(isinstance(each, click.Argument) for each in command.params)), words
