# SPDX-License-Identifier: GPL-2.0-or-later
"""Whether the half that a quorum device chooses has quorum if its ccm restarts just then."""

import pytest

from tests.scenarios.test_survivor import SWITCH, Pair, service

pytestmark = pytest.mark.heavy_repeats


@pytest.mark.parametrize("lose", ["power_off", "cut"])
@pytest.mark.parametrize("killed_after_ms", [500, 0, 1_100])
def test_the_survivor_takes_over_although_its_ccm_restarts(killed_after_ms, lose):
    pair = Pair(SWITCH, *service("web", "n1"), *service("db", "n2"), ground="corosync", qdevice="yes")
    pair.world.register.unreachable.add("n2")
    if lose == "cut":
        pair.cut("n1", "n2")
    else:
        pair.power_off("n2")
    pair.world.run_for(killed_after_ms)
    pair.kill("n1", "ccm")
    pair.run(15)
    assert [call for call in pair.calls if call.endswith("n1")] == ["start db n1"]
