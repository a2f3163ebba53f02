# SPDX-License-Identifier: GPL-2.0-or-later
"""A parser either accepts malformed input or raises its own documented error (safe input)."""

from __future__ import annotations

import contextlib

import pytest
from hypothesis import HealthCheck, given, settings
from hypothesis import strategies as st

from tests.fuzz.spoiling import KINDS, Edit, spoil
from tests.fuzz.targets import CORPUS, TARGETS, corpus

edits = st.lists(
    st.builds(
        Edit, kind=st.sampled_from(KINDS), at=st.integers(0, 1000), length=st.integers(0, 1000),
        value=st.integers(0, 2**16 - 1),
    ),
    max_size=6,
)  # fmt: skip


def test_every_target_has_a_corpus_and_every_corpus_a_target() -> None:
    assert {path.name for path in CORPUS.iterdir()} == set(TARGETS)


@pytest.mark.parametrize("name", TARGETS)
def test_each_corpus_sample_is_accepted_or_rejected(name: str) -> None:
    for data in corpus(name):
        with contextlib.suppress(*TARGETS[name].refusals):
            TARGETS[name].take(data)


@pytest.mark.heavy_repeats  # `make test` gives every parser its corpus
@pytest.mark.parametrize("name", TARGETS)
@settings(max_examples=60, deadline=None, suppress_health_check=list(HealthCheck))
@given(piece=st.integers(0, 2**16), changes=edits)
def test_corrupted_samples_are_accepted_or_rejected(name: str, piece: int, changes: list[Edit]) -> None:
    pieces = corpus(name)
    data = spoil(pieces[piece % len(pieces)], changes, pieces)
    with contextlib.suppress(*TARGETS[name].refusals):
        TARGETS[name].take(data)
