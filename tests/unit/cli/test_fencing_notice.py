# SPDX-License-Identifier: GPL-2.0-or-later
"""A fencing by hand waits until the DC knows of it, because the DC is idle before."""

from types import SimpleNamespace

import pytest

from ha.client.fencing import by_hand

ONLINE, UNCLEAN, DOWN = (SimpleNamespace(online=state == 0, unclean=state == 1) for state in range(3))


def show(monkeypatch, states):
    remaining = iter(states)
    monkeypatch.setattr(by_hand, "read_cluster", lambda _: SimpleNamespace(node=lambda _: next(remaining)))
    return remaining


@pytest.mark.parametrize("last", [DOWN, None])
def test_the_wait_ends_when_the_node_is_recorded_as_down(monkeypatch, last):
    remaining = show(monkeypatch, [ONLINE, UNCLEAN, last, ONLINE])
    monkeypatch.setattr(by_hand, "NOTICE_S", 600)
    by_hand.await_notice(None, "n2")
    assert list(remaining) == [ONLINE]
