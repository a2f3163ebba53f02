# SPDX-License-Identifier: GPL-2.0-or-later
"""A node in a control group without a real-time budget, as on a kernel with CONFIG_RT_GROUP_SCHED."""

import pytest

from tests.lab.cgroups import group_without_realtime_budget, why_no_realtime_groups
from tests.lab.hosts import wait_until
from tests.machines.cases import LAYERS
from tests.machines.cluster import TIMEOUT_S, booted, image_for

WARNING = "no-realtime:n2"


@pytest.mark.skipif(bool(why_no_realtime_groups()), reason=why_no_realtime_groups())
@pytest.mark.parametrize("layer", LAYERS)
def test_every_status_names_the_cause_until_the_group_has_a_budget(layer):
    with group_without_realtime_budget() as group, booted(image_for(layer), count=2) as cluster:

        def is_in_status():
            return WARNING in cluster["n1"].run("ha status --output-as json", check=False).stdout

        (group / "cgroup.procs").write_text(str(cluster["n2"].init))
        cluster.create(layer)
        cluster.start(layer)
        cluster.add_services()
        wait_until(is_in_status, TIMEOUT_S, every=1, what="the other node has the warning")
        assert "control group has no budget" in cluster.run("n2", "ha config check")
        cluster.run("n2", "grep -r 'control group has no budget' /var/log/heartbeat")

        (group / "cpu.rt_runtime_us").write_text("300000")
        with cluster.disturbing():
            cluster.run("n2", "systemctl reload heartbeat")
        assert WARNING not in cluster.run("n2", "ha config check --output-as json")
        wait_until(lambda: not is_in_status(), TIMEOUT_S, every=1, what="the warning ends")
