# SPDX-License-Identifier: GPL-2.0-or-later
"""What one action passes on to the next."""

from ha.postgresql.clock import Clock
from ha.postgresql.memory import Memory


class At(Clock):
    def __init__(self, time):
        self._time = time

    def now(self):
        return self._time


def test_a_later_action_learns_for_how_long_a_value_has_been_the_same(tmp_path):
    values = {10: 5, 20: 5, 35: 5, 40: None, 41: None}
    ages = [Memory(tmp_path / "memory", At(time)).record("lsn", value) for time, value in values.items()]
    assert ages == [0, 10, 25, 0, 1]


def test_values_stay_until_they_are_cleared(tmp_path):
    file = tmp_path / "memory"
    Memory(file, At(0)).record("a", False)
    Memory(file, At(1)).record("b", 7)
    memory = Memory(file, At(2))
    assert [memory.get(name) for name in "abc"] == [False, 7, None]
    memory.clear()
    memory.clear()
    assert memory.get("b") is None and Memory(file, At(3)).get("b") is None


def test_an_incomplete_file_is_logged_and_replaced(tmp_path, capsys):
    (file := tmp_path / "memory").write_text('{"a": [1')
    assert Memory(file, At(0)).record("a", 1) == 0 and "incomplete" in capsys.readouterr().err
    assert Memory(file, At(1)).get("a") == 1


def test_a_file_that_cannot_be_written_is_only_logged(tmp_path, capsys):
    memory = Memory(tmp_path / "absent/memory", At(0))
    memory.record("a", 1)
    assert memory.get("a") == 1 and memory.has_failed and "cannot write" in capsys.readouterr().err
