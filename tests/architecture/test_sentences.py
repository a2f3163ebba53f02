# SPDX-License-Identifier: GPL-2.0-or-later
"""No code decides by the words of a message, so that the wording is free to change.

The exception is code that reads what an earlier release has sent or stored. Its function or file names that release.
"""

import ast
import re
from pathlib import Path

import pytest

import ha

PACKAGE = Path(ha.__file__).parent
MESSAGE = r"(\.(reason|refused|remedy|cause|text|what|expected)|\bstr\((error|refusal|failure)\))"
SEARCHES = ("startswith", "endswith", "removeprefix", "removesuffix", "partition", "rpartition", "find", "index")
CANDIDATE = re.compile(rf"{MESSAGE}\.({'|'.join(SEARCHES)})\(|\" (not )?in [\w.]*{MESSAGE}")
RELEASE = re.compile(r"release[ _]\d|\b0\.\d+\.\d|earlier[ _]release")


def is_search(node):
    """Return True if `node` looks for a literal with a word and a space in what seems to be a message."""
    match node:
        case ast.Call(ast.Attribute(message, method), [words, *_]) if method in SEARCHES:
            pass
        case ast.Compare(words, [ast.In() | ast.NotIn()], [message]):
            pass
        case _:
            return False
    literals = [each.value for each in ast.walk(words) if isinstance(each, ast.Constant)]
    has_words = any(re.search("[a-z] | [a-z]", each) for each in literals if isinstance(each, str))
    return has_words and bool(re.search(f"{MESSAGE}$", ast.unparse(message)))


def searches(node):
    if isinstance(node, ast.FunctionDef) and RELEASE.search(ast.unparse(node)):
        return
    if is_search(node):
        yield node.lineno
    for child in ast.iter_child_nodes(node):
        yield from searches(child)


@pytest.mark.parametrize(
    ("source", "is_found"),
    [
        ('answer.reason.startswith("none of ")', True),
        ('"no quorum" not in str(error)', True),
        ('problem.text.endswith((" is lost", " is off"))', True),
        ('token.text.startswith("/")', False),
        ('line.startswith("node ")', False),
        ('def old(answer):\n    "For release 0.3.0."\n    return "none of " in answer.reason', False),
    ],
)
def test_a_search_is_recognised(source, is_found):
    assert bool(CANDIDATE.search(source) and list(searches(ast.parse(source)))) == is_found


def test_no_code_searches_a_message_for_words():
    sources = ((path, path.read_text()) for path in PACKAGE.rglob("*.py") if not RELEASE.search(path.name))
    found = [f"{path}:{line}" for path, text in sources if CANDIDATE.search(text) for line in searches(ast.parse(text))]
    assert not found, "decide by a code or a field"
