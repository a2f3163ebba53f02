# SPDX-License-Identifier: GPL-2.0-or-later
"""Which fencing levels end their target, so that the survivor of two nodes may keep its resources."""

import pytest

from ha.stonith.model.device import AgentCapabilities, Device
from ha.stonith.model.power_off import ends_machine


def device(agent, actions="on off reboot status", *, unfences=False, **parameters):
    metadata = AgentCapabilities(actions=frozenset(actions.split()), known=bool(actions), unfences=unfences)
    return Device("d", agent, parameters), metadata


BOARD, DISK = device("fence_ipmilan"), device("fence_scsi", "on off status", unfences=True)


@pytest.mark.parametrize(
    "level",
    [
        [BOARD],
        [BOARD, BOARD],
        [device("fence_own", "off reboot monitor")],
        [device("fence_kdump", "off monitor")],
        [device("external/ipmi", "")],
    ],
)
def test_these_end_the_machine(level):
    assert ends_machine(level)


@pytest.mark.parametrize(
    "level",
    [
        [DISK],
        [BOARD, DISK],
        [device("fence_ifmib", "on off status")],
        [device("fence_azure_arm", network_fencing="1")],
        [device("fence_sbd")],
        [device("external/sbd", "")],
        [device("fence_watchdog")],
        [device("fence_not_installed", "")],
    ],
)
def test_these_may_leave_it_running(level):
    assert not ends_machine(level)
