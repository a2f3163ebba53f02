# SPDX-License-Identifier: GPL-2.0-or-later
"""Tests the virtual machines of docs/howto/virtual-machines.md.

A guest survives the crash of any worker during its migration. If its host loses power, it starts on one other host.
"""

from __future__ import annotations

import pytest

from tests.real.programs.virtual_machines import MACHINES, PAGE, virtual_machines, why_not
from tests.real.support.false_alarms import assert_no_false_alarm
from tests.real.support.recipes import Reader, section

pytestmark = pytest.mark.skipif(bool(why_not()), reason=why_not())


def test_guests_survive_worker_crashes_and_fail_over_after_power_loss() -> None:
    with virtual_machines() as faults:
        for fault in ("kill_workers", "change_mind", "refresh", "standby"):
            assert faults.strike(fault).endswith("started anew: none")
        assert "web" in faults.strike("power_off_source")


def test_the_commands_of_the_page_move_the_guests_off_a_node() -> None:
    with virtual_machines() as faults:
        machines = faults.machines
        assert "n1" in map(machines.where, MACHINES)
        assert_no_false_alarm(machines.lab["n1"])
        reader = Reader(["n1"], lambda _, command: machines.say(*command.split()), {})
        reader.follow(section(PAGE, "Move the guests off a node"))
        machines.at_rest()
        assert "n1" not in map(machines.where, MACHINES)
