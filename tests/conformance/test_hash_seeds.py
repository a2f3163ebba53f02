# SPDX-License-Identifier: GPL-2.0-or-later
"""crm_simulate's output does not depend on the interpreter's hash seed, or on how equivalent XML is formatted.

This tests a sample of the cases; `python -m tests.conformance.determinism` tests all.
"""

from __future__ import annotations

import os
import random
import subprocess
import sys
from pathlib import Path

import pytest

from tests.conformance import checker
from tests.conformance.cases import CASES, NO_CASES
from tests.conformance.determinism import equal_text
from tests.marking import marked

pytestmark = pytest.mark.heavy

NAMES = ("random-000001", "random-000285", "random-000410")
SEEDS = ("0", "1", "4711")


def outputs(xml: Path, seed: str, folder: Path) -> tuple[bytes, bytes, bytes, bytes]:
    """Return the standard output of a simulation, then the scores, the graph and the dot file."""
    command = [sys.executable, "-m", "ha.cli.compat.crm_simulate", "-x", str(xml)]
    environment = {**os.environ, "PYTHONHASHSEED": seed, "TZ": "UTC"}
    graph, dot = folder / f"{seed}.exp", folder / f"{seed}.dot"
    played = subprocess.run([*command, "-S"], capture_output=True, check=True, env=environment)
    shown = subprocess.run(
        [*command, "-sSQ", "-G", str(graph), "-D", str(dot)], capture_output=True, check=True, env=environment
    )
    return played.stdout, shown.stdout, graph.read_bytes(), dot.read_bytes()


@pytest.mark.skipif(not CASES.is_dir(), reason=NO_CASES)
@pytest.mark.parametrize("name", marked(pytest.mark.release, NAMES, but=NAMES[:1]))  # the gate has one case
def test_the_hash_seed_does_not_matter(name: str, tmp_path: Path) -> None:
    cases = checker.CaseSet(CASES / "random")
    try:
        case = next(case for case in cases.cases if case.name == name)
        xml = Path(cases.path(case, "xml"))
        found = {outputs(xml, seed, tmp_path) for seed in SEEDS}
        otherwise = tmp_path / "otherwise.xml"
        otherwise.write_bytes(equal_text(xml.read_bytes(), random.Random(name)))
        assert otherwise.read_bytes() != xml.read_bytes()
        found.add(outputs(otherwise, SEEDS[0], tmp_path))
    finally:
        cases.close()
    assert len(found) == 1
