# SPDX-License-Identifier: GPL-2.0-or-later
"""Extremely long chains of constraints, scheduled in a separate process (`tests.unit.pe.long_chain`)."""

from __future__ import annotations

import pytest

from tests.unit.pe.test_long_chains import STARTS_STOPS_MIGRATIONS, decided

pytestmark = pytest.mark.release  # the gate has shorter chains in tests/unit/pe/test_long_chains.py

MANY = 20_000


@pytest.mark.parametrize("kind", ["ordered, never looked for", "ordered, the first disabled"])
def test_a_chain_of_orderings_may_have_20000_resources(kind: str) -> None:
    assert decided(kind, MANY) == " ".join(str(MANY * times) for times in STARTS_STOPS_MIGRATIONS[kind])
