# SPDX-License-Identifier: GPL-2.0-or-later
"""What workers inherit from the shell in which rmd was started."""

from __future__ import annotations

from pathlib import Path

import pytest

from tests.real.supervision.test_sd_notify import stanza
from tests.real.support.rmd_node import Node
from tests.real.support.waiting import wait_for

pytestmark = pytest.mark.heavy


def test_workers_do_not_inherit_the_address_of_another_cluster() -> None:
    stanzas = {"one": stanza("deaf", environment="HA_NOTIFY=none")}
    with Node(stanzas, environment={"CIB_port": "0", "KEPT": "yes"}).start() as node:
        environ = Path(f"/proc/{node.pid('one')}/environ")
        wait_for(lambda: b"SUPERVISOR_PROCESS_NAME=one" in environ.read_bytes(), "the program is executed")
        variables = environ.read_bytes().split(b"\0")
    assert b"KEPT=yes" in variables
    assert b"CIB_port=0" not in variables
