# SPDX-License-Identifier: GPL-2.0-or-later
"""No request from a client, however invalid, crashes a worker's core (safe input)."""

from __future__ import annotations

from random import Random

import pytest

from ha.ipc import codec
from tests.fuzz import programs
from tests.fuzz.senseless import PACKAGES, senseless
from tests.marking import marked


@pytest.mark.parametrize("worker", PACKAGES)
def test_every_message_of_a_worker_is_tried(worker: str) -> None:
    chance = Random(1)
    made = {type(senseless(chance, worker)) for _ in range(1_000)}
    assert made >= {kind for kind in codec.MESSAGES if kind.__module__ == f"ha.{PACKAGES[worker]}.msg"}


@pytest.mark.parametrize("seed", marked(pytest.mark.heavy, range(1, 13), but=[1, 2]))
def test_invalid_requests_are_answered_or_ignored(seed: int) -> None:
    assert programs.run(seed) > 0
