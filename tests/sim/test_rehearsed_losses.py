# SPDX-License-Identifier: GPL-2.0-or-later
"""A rehearsal equals what the simulator does after the loss. `python -m tests.rehearsed_losses` runs 200 seeds."""

from __future__ import annotations

import pytest

from tests.rehearsed_losses import compare

pytestmark = pytest.mark.heavy


@pytest.mark.parametrize(
    ("seed", "traits"),
    [
        (5, {"takeover-grace=auto", "failed resource", "on-fail=block"}),
        (7, {"fencing: broken", "unfenceable", "result: blocked"}),
        (8, {"2 nodes", "fencing: broken", "no-quorum-policy=stop"}),  # the survivor keeps its resources
        (24, {"takeover-grace=auto", "failed start", "promotable"}),
        (32, {"2 nodes", "corosync", "fencing: one device"}),
        (40, {"fencing: watchdog", "failed resource"}),
        (61, {"no-quorum-policy=ignore", "result: moved"}),  # two lost nodes wait for one device
    ],
)
def test_the_rehearsal_equals_the_simulation(seed, traits):
    result = compare(seed)
    assert result.differences == []
    assert traits <= result.traits, "the seed no longer gives the cluster for which it was chosen"


@pytest.mark.parametrize(
    ("seed", "planted", "texts"),
    [
        (61, {"n1,n2,n3": "n2,n3"}, ("r0 runs on", "were fenced, but")),
        (61, {'"2000ms"': '"1000ms"'}, ("but its bound is",)),
        (6, {'"Stopped"': '"Started"'}, ("['n2'] could not be fenced", "a node cannot be fenced, but")),
    ],
)
def test_the_comparison_finds_a_planted_difference(seed, planted, texts):
    differences = "\n".join(compare(seed, planted).differences)
    assert [text for text in texts if text not in differences] == [], differences
