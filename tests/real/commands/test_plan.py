# SPDX-License-Identifier: GPL-2.0-or-later
"""`ha plan` and `ha apply` on a running cluster. `python -m tests.real.programs.plans` runs hundreds of rounds."""

from __future__ import annotations

import pytest

from tests.real.programs import plans
from tests.real.support import forked_ha

pytestmark = pytest.mark.heavy


@pytest.fixture(scope="module")
def c():
    with forked_ha.running(3) as running:
        yield running


def test_a_plan_is_executed_and_an_outdated_one_is_refused(c) -> None:
    figures = plans.run(c, 8, 4, lambda text: None)
    assert figures.done
    assert figures.refused


def test_planning_never_changes_the_cluster(c) -> None:
    unguarded = ("env", "-u", "CIB_file", "-u", "HA_ONLY_ASKS")
    c.settle()
    before = c.run("n1", "cibadmin", "--query").stdout
    for command in (("crm_standby", "--update", "on"), ("attrd_updater", "-n", "a", "-U", "1")):
        assert c.run("n1", "ha", "plan", "--", *unguarded, *command, check=False).returncode == 1
    assert c.run("n1", "cibadmin", "--query").stdout == before
