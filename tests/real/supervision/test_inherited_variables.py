# SPDX-License-Identifier: GPL-2.0-or-later
"""What workers inherit from the shell in which rmd was started."""

from __future__ import annotations

from pathlib import Path

import pytest

from tests.real.supervision.test_sd_notify import stanza
from tests.real.support.rmd_node import Node

pytestmark = pytest.mark.heavy


def test_workers_do_not_inherit_the_address_of_another_cluster() -> None:
    stanzas = {"one": stanza("deaf", environment="HA_NOTIFY=none")}
    with Node(stanzas, environment={"CIB_port": "0", "KEPT": "yes"}).start() as node:
        variables = Path(f"/proc/{node.pid('one')}/environ").read_bytes().split(b"\0")
    assert b"KEPT=yes" in variables
    assert b"CIB_port=0" not in variables
