# SPDX-License-Identifier: GPL-2.0-or-later
"""The status shows why a resource is degraded, so a recurring monitor's new reason must reach the CIB."""

import pytest

from ha.lrm.model.execution import AgentResult
from tests.unit.lrm.test_tolerance import WELL, Monitored


@pytest.mark.parametrize(("rc", "reported"), [(190, ["cut", "broken"]), (191, ["cut", "broken"]), (1, ["cut"])])
def test_only_a_degraded_result_is_reported_again_with_a_new_reason(rc, reported):
    cut, broken = (AgentResult(rc=rc, exit_reason=reason) for reason in ("cut", "broken"))
    world = Monitored().monitor(WELL)
    world.after(cut, cut, broken, broken)
    assert [each.exit_reason for each in world.results()[2:]] == reported
