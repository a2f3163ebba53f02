# SPDX-License-Identifier: GPL-2.0-or-later
"""iso8601: date arithmetic and periods."""

from __future__ import annotations

import pytest

from ha.cli.compat.iso8601 import main


@pytest.mark.parametrize(
    ("date", "duration", "end"),
    [
        ("2024-01-31 00:00:00Z", "P1M", "2024-02-29 00:00:00Z"),
        ("2025-01-01 00:10:00Z", "PT-20M", "2024-12-31 23:50:00Z"),
        ("2025-05-31 00:30:00 +02:00", "P-1M", "2025-04-30 00:30:00 +02:00"),
        ("epoch", "P1Y1WT1.5H", "1971-01-08 01:30:00Z"),
    ],
)
def test_a_duration_is_added_in_the_zone_of_the_date(date, duration, end, capsys):
    assert main(["-d", date, "-D", duration, "-L", "-E", end]) == 0
    assert capsys.readouterr().out.splitlines()[-1] == f"Duration ends at: {end}"
    assert main(["-d", date, "-D", duration, "-L", "-E", date]) == 1


@pytest.mark.parametrize("period", ["2025-03-01 00:00Z/P2D", "P2D/2025-03-03 00:00Z", "2025-060 00Z/2025-062 00Z"])
def test_forms_of_one_period(period, capsys):
    assert main(["-p", period]) == 0
    assert capsys.readouterr().out == "Period: 2025-03-01 00:00:00Z to 2025-03-03 00:00:00Z\n"


@pytest.mark.parametrize("arguments", [["-p", "P1D/P1D"], ["-p", "2025-03-01"], ["-d", "epoch", "-D", "P99999999999Y"]])
def test_invalid_input_is_refused(arguments, capsys):
    assert main(arguments) == 2
    assert "Invalid" in capsys.readouterr().err
