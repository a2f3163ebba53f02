# SPDX-License-Identifier: GPL-2.0-or-later
"""YAML as people save it reads like a clean file; what cannot be read is refused with its line."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from ha.cib.language.xml_text import is_xml
from ha.config.form.merging import merge
from ha.config.form.mistakes import FormError
from ha.config.form.reading import MAX_FORM_BYTES, read_form
from ha.config.form.writing import to_yaml
from tests.unit.form.samples import EVERYTHING, applied, as_written, cib_of, refusal, xml


def plain(node):
    if isinstance(node.value, dict):
        return {key: plain(value) for key, value in node.value.items()}
    return [plain(each) for each in node.value] if isinstance(node.value, list) else node.value


def read(data):
    return {key: plain(node) for key, node in read_form(data, "c.yaml").sections.items()}


@pytest.mark.parametrize(
    "saved",
    [
        EVERYTHING.replace("\n", "\r\n").encode(),
        EVERYTHING.encode("utf-8-sig"),
        EVERYTHING.encode("utf-16"),
        EVERYTHING.replace("\n", "  # note\n\n").encode(),
        EVERYTHING.replace("\n", "\t\n").encode(),
        EVERYTHING.replace("\n", "\t# note\n\t# more\n").encode(),
        "# 注释\n".encode("gbk") + EVERYTHING.encode(),
        f"---\n{EVERYTHING}...\n".encode(),
        EVERYTHING.rstrip().encode(),
    ],
    ids=["crlf", "bom", "utf-16", "comments", "trailing tabs", "tabs at comments", "gbk", "markers", "no line end"],
)
def test_a_file_as_saved_gives_the_same_configuration(saved):
    assert xml(merge(read_form(saved, "c.yaml"), cib_of()).configuration) == xml(as_written(EVERYTHING)[0])


@pytest.mark.parametrize("word", ["on", "no", "010", "1.10", "0x1F", "1e3", "nULL", "True", "2030-01-01", "1:30"])
def test_scalars_stay_the_text_that_was_typed(word):
    assert read(f"options:\n  {word}: {word}".encode()) == {"options": {word: word}}


def test_anchors_and_merge_keys_are_expanded():
    text = b"a: &a {x: 1, y: 2}\nb: {y: 3, <<: *a}\nc: *a"
    assert read(text) == {"a": {"x": "1", "y": "2"}, "b": {"x": "1", "y": "3"}, "c": {"x": "1", "y": "2"}}


BOMB = "a0: &a0 [x, x]\n" + "".join(f"a{n}: &a{n} [{', '.join([f'*a{n - 1}'] * 9)}]\n" for n in range(1, 30))
CHAIN = "a0: &a0 x\n" + "".join(f"a{n}: &a{n} [*a{n - 1}]\n" for n in range(1, 300))


@pytest.mark.parametrize(
    ("text", "message"),
    [
        ("resources:\n\tvip: {}", "c.yaml:2: found a tab"),
        ("resources:\n  vip:\n  \tagent: x", "c.yaml:3: found a tab"),
        ("options:\n  a: 1\n  a: 2", "c.yaml:3: duplicate key 'a', first used on line 2"),
        (BOMB, "c.yaml:6: aliases expand to more than"),
        (CHAIN, "c.yaml:151: nested deeper than"),
        ("a: &a [*a]", "c.yaml:1: the alias in column 8 has no complete anchor"),
        ("\na: " + "[" * 100_000, "c.yaml:2: invalid YAML: nested deeper than"),
        ("", "c.yaml:1: the file is empty"),
        ("# nothing\n---\n{}", "c.yaml:1: the file is empty"),
        ("- a", "c.yaml:1: expected sections"),
        ("a: 1\n---\nb: 1", "c.yaml:2: found a second YAML document"),
        ("a: 1\nb: {c: 1\nd: 2", "c.yaml:3: invalid YAML"),
        ("a: 1\nb: \x01", "c.yaml:2: invalid character U+0001"),
        ('a: 1\nb: "\\0"', "c.yaml:2: invalid character U+0000"),
        ('a: "\\UFFFFFFFF"', "invalid YAML"),
        ("a: 1\nb: !secret x", "c.yaml:2: unknown YAML tag in column 4"),
        ("a: {{ value }}", "c.yaml:1: a key must be text"),
        ("#" * (MAX_FORM_BYTES + 1), "c.yaml: longer than"),
    ],
    ids=lambda value: value[:24],
)
def test_an_unreadable_file_is_refused_with_its_line(text, message):
    assert message in refusal(text)


TEXTS = st.one_of(
    st.text(st.characters(max_codepoint=0x2100), max_size=8),
    st.text("01.:-#,[]{}&*!|>'\"%@`<~? \t\n\\aney\x85\ufeff\u2028", max_size=6),
).filter(is_xml)
DATA = st.recursive(
    TEXTS, lambda inner: st.lists(inner, max_size=3) | st.dictionaries(TEXTS, inner, max_size=3), max_leaves=8
)


@pytest.mark.heavy
@given(st.dictionaries(TEXTS, DATA, min_size=1, max_size=3))
def test_any_text_is_read_as_it_was_written(data):
    assert read(to_yaml(data).encode()) == data


@given(st.integers(0, 400), st.integers(0, 20), st.sampled_from([*"[]{}:,-&*!|>'\"%#?\t\n ", "", "<<: ", "- "]))
def test_a_damaged_file_is_read_or_refused(position, length, insertion):
    text = EVERYTHING[: EVERYTHING.index("defaults:")]
    try:
        applied(text[:position] + insertion + text[position + length :])
    except FormError as error:
        assert str(error).startswith("c.yaml:")


def test_a_no_break_space_after_a_colon_is_named():
    with pytest.raises(FormError, match="line 3 has a no-break space"):
        read_form("resources:\n  web:\n    agent:\u00a0Dummy\n    monitor: 5s\n".encode(), "c.yaml")
