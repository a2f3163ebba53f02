# SPDX-License-Identifier: GPL-2.0-or-later
"""The long run tells a leak from a worker that warms up, or whose use varies."""

import pytest

from tests.real.programs.endurance.growth import Usage, keeps_growing

SAMPLES = range(480)


@pytest.mark.parametrize(
    ("memory_kb", "open_files", "grows"),
    [
        pytest.param(lambda n: 40_000, lambda n: 20, False, id="steady"),
        pytest.param(lambda n: 40_000 + 3 * n, lambda n: 20, True, id="leaks-memory"),
        pytest.param(lambda n: 40_000, lambda n: 20 + n // 100, True, id="leaks-files"),
        pytest.param(lambda n: 40_000 + 50 * min(n, 150), lambda n: min(n, 20), False, id="warms-up"),
        pytest.param(lambda n: 40_000 + 5_000 * (n > 300), lambda n: 20 + (n > 300), False, id="one-step"),
        pytest.param(lambda n: 40_000 + 100 * n * (n % 9 == 0), lambda n: 20 + n * (n % 9 == 0), False, id="peaks"),
    ],
)
def test_only_a_lasting_rise_is_growth(memory_kb, open_files, grows):
    assert keeps_growing([Usage(memory_kb(n), open_files(n)) for n in SAMPLES]) is grows
