# SPDX-License-Identifier: GPL-2.0-or-later
"""What `ha status` and `ha config check` say about one of two nodes that needs proof to start alone."""

import pytest
from msgspec.structs import replace

from ha.client.check.power_off import power_off_findings
from ha.client.status.observations import Observations
from ha.client.status.verdict import judge
from ha.node_config import load
from ha.pe.view import view_of
from tests.unit.cli.test_for_people import CIB, node
from tests.unit.cli.test_power_off import cib_with
from tests.unit.cli.test_verdict import NO_FINDINGS

REASON = "fence device d reports that n2 is on"


@pytest.mark.parametrize(("fencing", "is_shown"), [("true", True), ("false", False)])
def test_the_status_gives_the_devices_answer_and_the_way_out(fencing, is_shown):
    text = CIB.format(quorum="0", fencing=fencing, n2="false", n2_crmd="offline", n2_join="down")
    observed = Observations(fencing=replace(NO_FINDINGS, missing_proof={"n2": REASON}))
    (problem,) = (each for each in judge(view_of(text.encode(), 0), observed).problems if "no quorum" in each.text)
    assert (REASON in problem.text) == is_shown == problem.remedy.endswith("ha membership go-on-without n2")


@pytest.mark.parametrize(
    ("agent", "is_pair", "is_named"),
    [("fence_ipmilan", False, True), ("fence_ipmilan", True, False), ("fence_virsh", True, True)],
)
def test_a_short_deadtime_leaves_the_attribute_an_effect_in_a_pair(short_path, agent, is_pair, is_named):
    root, data = node(short_path), cib_with(f"stonith:{agent}", "meta", "true").encode()
    assert bool(list(power_off_findings(root, load(root), data, is_pair=is_pair))) == is_named
