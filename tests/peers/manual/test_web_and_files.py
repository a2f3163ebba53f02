# SPDX-License-Identifier: GPL-2.0-or-later
"""The servers of docs/howto/web-and-files.md recover from a failed start, a partition and the loss of a node."""

from __future__ import annotations

import pytest

from tests.real.programs.web_and_files import web_and_files, why_not

pytestmark = [pytest.mark.release, pytest.mark.skipif(bool(why_not()), reason=why_not())]


def test_two_nodes_recover_from_each_fault() -> None:
    with web_and_files() as faults:
        for fault in ("misspell", "cut", "lose_one_for_good"):
            faults.strike(fault)
            assert faults.services.say("crm_mon", "--simple-status").startswith("CLUSTER OK: 2 nodes online"), fault
