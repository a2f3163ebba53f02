# SPDX-License-Identifier: GPL-2.0-or-later
"""Follows docs/howto/from-heartbeat.md: a cluster of Heartbeat 3.0.6 moves over one node at a time, and back."""

from __future__ import annotations

import pytest

from tests.documents import REPOSITORY, steps
from tests.real.support.migration_lab import ALPHA, BETA, Move, started_pair

HOSTS = {"alpha": ALPHA, "beta": BETA}


def follow(move: Move, section: str, on: str = "") -> None:
    """Run the commands below the heading on the node `on`, or else on the nodes that the page names."""
    typed = list(steps(REPOSITORY / "docs" / "howto" / "from-heartbeat.md", section))
    assert typed
    for node, command in typed:
        move.type(HOSTS[on or node], command)
        move.await_page()  # or the next step may move it on before its server has started


@pytest.mark.parametrize("auto_failback", ["off", "on"])
def test_nodes_migrate_one_at_a_time_and_back(auto_failback: str) -> None:
    with started_pair(auto_failback) as move:
        follow(move, "The steps")
        assert all(move.runs_ours(name) for name in (ALPHA, BETA))
        assert (move.holders("web"), move.holders("data")) == ([ALPHA], [BETA])
        there = move.page_moves()
        follow(move, "The way back", on="beta")
        follow(move, "The way back", on="alpha")
        assert not any(move.runs_ours(name) for name in (ALPHA, BETA))
        assert (move.holders("web"), move.holders("data")) == ([ALPHA], [BETA])
        back = move.page_moves()[len(there) :]
    assert there == [ALPHA, BETA, ALPHA, BETA, ALPHA]
    assert back == [BETA, ALPHA]
