# SPDX-License-Identifier: GPL-2.0-or-later
"""Long chains and deep nesting: the right answer or a clear error, never a crash."""

from __future__ import annotations

import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

import pytest

from ha.pe.core import reading
from ha.pe.core.engine import schedule
from ha.pe.model.document import CibError
from tests.unit.pe.long_chain import chain
from tests.unit.pe.small_cib import NOW, Plan, absent, cib, primitive

HOUSE = Path(__file__).parents[3]
LITTLE_DEPTH = 350
STARTS_STOPS_MIGRATIONS = {
    "ordered": (1, 0, 0),
    "ordered, never looked for": (1, 0, 0),
    "ordered, the first disabled": (0, 0, 0),
    "ordered, the first to be stopped": (0, 1, 0),
    "ordered, moved": (1, 1, 0),
    "ordered backwards": (1, 0, 0),
    "ordered, two nodes change places": (0, 1, 1),
    "colocated": (1, 0, 0),
    "colocated backwards": (1, 0, 0),
    "in a group": (1, 0, 0),
}
"""The expected starts, stops and migrations per resource, for each kind of chain."""


def decided(kind: str, count: int) -> str:
    """Return the output of `tests.unit.pe.long_chain`, which dies of a signal if it overflows its small stack."""
    command = [sys.executable, "-m", "tests.unit.pe.long_chain", kind, str(count)]
    done = subprocess.run(command, cwd=HOUSE, capture_output=True, text=True, check=False)
    assert done.returncode == 0, f"ended with {done.returncode}: {done.stderr[-500:]}"
    return done.stdout.strip()


@pytest.mark.heavy
@pytest.mark.parametrize("kind", STARTS_STOPS_MIGRATIONS)
def test_stack_use_does_not_grow_with_chain_length(kind: str) -> None:
    assert decided(kind, 300) == " ".join(str(300 * times) for times in STARTS_STOPS_MIGRATIONS[kind])


@pytest.fixture
def little_depth(monkeypatch: pytest.MonkeyPatch) -> Iterator[None]:
    before = sys.getrecursionlimit()
    monkeypatch.setattr(reading, "RECURSION_LIMIT", LITTLE_DEPTH)
    sys.setrecursionlimit(LITTLE_DEPTH)
    yield
    sys.setrecursionlimit(before)


@pytest.mark.usefixtures("little_depth")
def test_an_overlong_chain_gives_a_clear_error() -> None:
    with pytest.raises(CibError, match="a chain of constraints is too long to evaluate"):
        schedule(chain("ordered, the first disabled", 1000), NOW)


def nested_rule(depth: int, place: str) -> str:
    """Return `depth` nested rules that are true where the attribute `a` is not defined."""
    test = '<expression id="e" attribute="a" operation="not_defined"/>'
    rules = "".join(f'<rule id="{place}-{level}" score="INFINITY" boolean-op="and">' for level in range(depth))
    return f"{rules}{test}{'</rule>' * depth}"


def with_nested_rules(depth: int) -> bytes:
    option = f'{nested_rule(depth, "o")}<nvpair id="o-w" name="stop-all-resources" value="false"/>'
    location = f'<rsc_location id="l" rsc="r">{nested_rule(depth, "l")}</rsc_location>'
    text = cib(resources=primitive("r"), constraints=location, history=[absent("r", ("n1", "n2"))])
    return text.replace(b'<cluster_property_set id="o">', f'<cluster_property_set id="o">{option}'.encode())


def test_deeply_nested_rules_are_accepted() -> None:
    assert "r_start_0@n1" in Plan(schedule(with_nested_rules(200), NOW).graph_xml).names


def test_nesting_beyond_the_xml_limit_gives_a_clear_error() -> None:
    with pytest.raises(CibError, match="not well-formed XML"):
        schedule(with_nested_rules(5000), NOW)


@pytest.mark.usefixtures("little_depth")
def test_nesting_beyond_the_recursion_limit_gives_a_clear_error() -> None:
    with pytest.raises(CibError, match="nested too deeply"):
        schedule(with_nested_rules(200), NOW)
