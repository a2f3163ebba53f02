# SPDX-License-Identifier: GPL-2.0-or-later
"""What the status and the checks report about the slots that the nodes' sbd daemons read."""

from __future__ import annotations

from collections.abc import Iterator

from ha.client.fence_state.document import nodes_by_obstacle
from ha.client.problems import Problem, Unchecked, not_checked, warning
from ha.stonith.msg import FencingStatus


def wrong_slots(status: FencingStatus) -> Iterator[Problem]:
    """Yield a warning for each device and node whose slots do not fit. Without another device, an error follows."""
    for each in status.findings:
        if each.wrong_slot:
            yield warning("sbd-wrong-slot", [each.device, each.node], each.what, each.remedy)


def unchecked_slots(status: FencingStatus) -> Iterator[Unchecked]:
    for reason, nodes in nodes_by_obstacle(status.sbd_unchecked_slots).items():
        text = f"sbd's slot was not checked on {', '.join(nodes)}: {reason}"
        yield not_checked("sbd-slot-unknown", nodes, text)
