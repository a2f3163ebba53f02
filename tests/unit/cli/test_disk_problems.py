# SPDX-License-Identifier: GPL-2.0-or-later
"""What the status, a stop and a roll say about failing disks."""

from __future__ import annotations

import pytest

from ha.ccm.msg import Member, View, ViewId
from ha.client.status.disks import disk_problems, warning_before_stop
from ha.ipc.disks import DiskFault

STATE = [DiskFault(f"/var/lib/heartbeat/{each}", "Read-only", each) for each in ("ccm", "stonithd")]
LOG = [DiskFault("/var/log/heartbeat/ha-log", "No space", "logd")]


def view_of(nodes):
    names = [f"n{number}" for number in range(1, nodes + 1)]
    return View(ViewId(1, "c"), tuple(Member(name, 1, "") for name in names), True, votes=dict.fromkeys(names, 1))


def test_one_disk_is_one_problem_and_the_log_costs_no_copy():
    assert [(each.severity, each.text) for each in disk_problems({"n1": STATE + LOG, "n2": LOG}, view_of(5))] == [
        ("error", "n1 cannot write /var/lib/heartbeat: Read-only"),
        ("error", "n1 cannot write /var/log/heartbeat/ha-log: No space"),
        ("error", "n2 cannot write /var/log/heartbeat/ha-log: No space"),
    ]
    assert warning_before_stop("n1", {"n2": LOG}, view_of(3)) == ""


@pytest.mark.parametrize(
    ("nodes", "stopped", "loss"),
    [(2, "n1", "may have no quorum, and could not change"), (3, "n1", "cluster could not change"), (2, "n2", ""),
     (3, "n2", ""), (5, "n1", "")],
)  # fmt: skip
def test_a_stop_warns_only_if_the_node_has_a_needed_disk(nodes, stopped, loss):
    warning = warning_before_stop(stopped, {"n2": STATE}, view_of(nodes))
    assert loss in warning and bool(warning) == bool(loss)
