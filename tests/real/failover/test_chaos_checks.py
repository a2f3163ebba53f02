# SPDX-License-Identifier: GPL-2.0-or-later
"""The checks of `make chaos` pass after the operators' commands, and fail for a needless restart or a lost monitor."""

from __future__ import annotations

import random

import pytest

from tests.real.programs import chaos_operators
from tests.real.programs.chaos import SERVICES, PlaygroundSite
from tests.real.support import cluster
from tests.real.support.waiting import wait_for

pytestmark = pytest.mark.heavy

NO_MONITOR = "cibadmin --delete-all --force --xpath \"//primitive[@id='fifth']/operations\""


def test_only_a_needless_restart_or_a_lost_monitor_fails_a_round(monkeypatch: pytest.MonkeyPatch) -> None:
    with cluster.running(2, "vm") as c:
        site = PlaygroundSite(c)
        operators = chaos_operators.Operators(site, SERVICES, random.Random(1))
        starts = len(site.actions())
        operators.refresh()
        # A probe records the parameters that it ran with, so a change during a refresh may restart nothing.
        wait_for(lambda: operators.summary().endswith("refresh 1 of 1"), "the refresh succeeds")
        site.run("crm_resource --wait").check_returncode()
        operators.change_parameter()
        wait_for(lambda: operators.summary().endswith("change 1 of 1, refresh 1 of 1"), "the change succeeds")
        wait_for(lambda: len(site.actions()) > starts, "the change restarts its resource")
        c.settle()
        operators.judge_round()

        monkeypatch.setattr(chaos_operators, "MONITOR_TIMEOUT_S", 3)
        site.run(f"{NO_MONITOR} && crm_resource --wait").check_returncode()
        with pytest.raises(AssertionError, match=r"the monitor n\d-fifth runs"):
            operators.judge_round()

        site.run("crm_resource --restart -r fourth").check_returncode()
        with pytest.raises(AssertionError, match="justifies: stop of fourth"):
            operators.judge_round()
