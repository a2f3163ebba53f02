# SPDX-License-Identifier: GPL-2.0-or-later
"""stonithd asks a slow cib less and less often, and accepts its late answer."""

from ha.cib.msg import Answer
from ha.lib.machine import Arm, Outbox, Send
from ha.stonith.core.registry import Registry
from ha.stonith.core.watchdogs import Watchdogs


def test_a_repeated_query_backs_off_and_the_first_answer_still_counts():
    outbox = Outbox()
    registry = Registry(outbox, Watchdogs(outbox, "n1"), None)
    registry.query()
    for _ in range(5):
        registry.on_query_timeout()
    effects = outbox.take()
    assert [each.deadline for each in effects if isinstance(each, Arm)] == [1_000, 2_000, 4_000, 8_000, 16_000, 16_000]
    first = next(each.message for each in effects if isinstance(each, Send))
    registry.on_answer(Answer(request_id=first.request_id, xml="<configuration/>"))
    assert registry.known
