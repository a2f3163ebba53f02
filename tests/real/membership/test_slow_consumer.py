# SPDX-License-Identifier: GPL-2.0-or-later
"""A worker that does not read for a while loses neither its link to heartbeat nor a message."""

from __future__ import annotations

import pytest

from ha.ipc.limits import MAX_QUEUED_BYTES, MIB
from tests.real.membership.test_heartbeat_daemons import running, ucast
from tests.real.support.heartbeat_node import Module, all_active

pytestmark = pytest.mark.heavy


def test_more_than_a_link_can_queue_waits_at_the_sender(short_path):
    count = MAX_QUEUED_BYTES // MIB + 10
    with running(ucast(short_path, config="deadtime 10")) as nodes:
        all_active(nodes)
        sender, slow, other_sender, quick = (Module(node.root, name) for name in ("cib", "crmd") for node in nodes)
        sender.wait_for_namesake("n2")
        other_sender.wait_for_namesake("n2")
        for number in range(count):
            sender.transmit("n2", "cib", bytes([number]) * MIB)
            other_sender.transmit("n2", "crmd", bytes(MIB))  # modules take turns, so this paces the loop
            quick.next_delivery()
        assert [slow.next_delivery().body[0] for _ in range(count)] == list(range(count))
        for module in (sender, slow, other_sender, quick):
            module.close()
