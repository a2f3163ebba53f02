# SPDX-License-Identifier: GPL-2.0-or-later
"""The servers of docs/howto/web-and-files.md recover from a failed start, a partition and the loss of a node."""

from __future__ import annotations

import pytest

from tests.real.programs.web_and_files import web_and_files, why_not
from tests.real.support.false_alarms import assert_no_false_alarm

pytestmark = pytest.mark.skipif(bool(why_not()), reason=why_not())


@pytest.mark.parametrize(
    "names",
    [("misspell", "standby"), ("cut", "lose_one_for_good")],
    ids=["services", "nodes"],
)
def test_two_nodes_recover_from_each_fault(names: tuple[str, ...]) -> None:
    with web_and_files() as faults:
        assert_no_false_alarm(faults.lab["n1"])
        for fault in names:
            faults.strike(fault)
            assert faults.services.say("crm_mon", "--simple-status").startswith("CLUSTER OK: 2 nodes online"), fault
