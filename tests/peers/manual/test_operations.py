# SPDX-License-Identifier: GPL-2.0-or-later
"""The operating procedures of the manual work as written, and do not interrupt a service unnecessarily."""

from __future__ import annotations

import pytest

from tests.real.programs.operations import Works, at_work, why_not

pytestmark = pytest.mark.skipif(bool(why_not()), reason=why_not())

ONLY_TESTED_HERE = (
    "replace_a_machine",
    "change_an_address",
    "move_to_another_network",
    "change_the_keys",
    "rename_a_node",
)


# The gate upgrades, stops and restores whole clusters in tests/machines.
@pytest.mark.parametrize(
    "names", [ONLY_TESTED_HERE, pytest.param(Works.NAMES, marks=pytest.mark.release)], ids=["nodes-and-keys", "all"]
)
def test_the_routine_maintenance_procedures_work(names: tuple[str, ...]) -> None:
    with at_work() as works:
        for work in names:
            works.strike(work)
            assert works.serving(), f"no haproxy runs after {work}"
