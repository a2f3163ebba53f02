# SPDX-License-Identifier: GPL-2.0-or-later
"""Tests the alterations and the comparison of two programs, with our crm_simulate in place of the other one."""

from __future__ import annotations

import random
import sys
from pathlib import Path

import pytest
from lxml import etree

from tests.conformance.alterations import ALTERATIONS, altered
from tests.conformance.fuzz import EXAMPLE
from tests.conformance.reference import DIFFERENT, EQUAL, compare

SCRIPT = """#!/bin/sh
{program} "$@" > out; code=$?
sed '{change}' out
exit $code
"""


def program(folder: Path, change: str) -> Path:
    """Create a crm_simulate that prints our output, modified by sed."""
    path = folder / "crm_simulate"
    path.write_text(SCRIPT.format(program=Path(sys.executable).with_name("crm_simulate"), change=change))
    path.chmod(0o755)
    return path


def test_each_alteration_is_described_and_determined_by_the_seed() -> None:
    told = set()
    for seed in range(300):
        cib, changes = altered(EXAMPLE, random.Random(seed))
        assert changes
        assert etree.fromstring(cib).tag == "cib"
        assert (cib, changes) == altered(EXAMPLE, random.Random(seed))
        told.update(changes)
    assert len(told) > len(set(ALTERATIONS)) * 5


@pytest.mark.parametrize(
    ("change", "became", "missed"),
    [
        ("", EQUAL, ""),
        ("s/A allocation score on n2: 0/A allocation score on n2: 1/", DIFFERENT, "misses L4"),
        ("s/Started n1/Started n2/", DIFFERENT, "misses L1"),
    ],
)
def test_two_programs_are_compared(change: str, became: str, missed: str, tmp_path: Path) -> None:
    cib = tmp_path / "cib.xml"
    cib.write_bytes(EXAMPLE.replace(b"<cib ", b'<cib execution-date="1700000000" ', 1))
    found, notes = compare(program(tmp_path, change), cib, [])
    assert found == became
    assert [note for note in notes if note.startswith("misses")] == ([missed] if missed else [])
