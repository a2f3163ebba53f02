# SPDX-License-Identifier: GPL-2.0-or-later
"""Replaying the recorded inputs of real workers through their cores gives the same effects."""

from __future__ import annotations

from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest

from ha.attrd.core.attrd import build as attrd
from ha.ccm.core.building import build as ccm
from ha.cib.core.machine import build as cib
from ha.crm.core.building import build as crmd
from ha.heartbeat.core.building import build as heartbeat
from ha.lib.machine import Machine
from ha.lib.recording import Header, read
from ha.lrm.core.building import build as lrmd
from ha.pe.core.worker import build as pengine
from ha.sim.replay import replay
from ha.stonith.core.manager import build as stonithd
from ha.te.core.engine import build as tengine
from tests.real.support import cluster
from tests.real.support.waiting import wait_for

pytestmark = pytest.mark.heavy

CORES: dict[str, Callable[..., Machine]] = {
    "heartbeat": heartbeat, "ccm": ccm, "cib": cib, "attrd": attrd, "stonithd": stonithd, "lrmd": lrmd, "crmd": crmd,
    "pengine": pengine, "tengine": tengine,
}  # fmt: skip


def build(header: Header) -> Machine:
    settings: dict[str, Any] = header.settings
    return CORES[header.worker](**settings)


def test_a_recorded_failover_replays_to_the_same_decisions(short_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    folder = short_path / "recordings"
    monkeypatch.setenv("HA_RECORD", str(folder))
    with cluster.running(3) as c:
        c.add_recorder("service")
        c.settle()
        (lost,) = c.where("service")
        c.order(f"off {lost}")
        wait_for(lambda: c.where("service") and c.where("service") != [lost], "the service runs elsewhere")
        c.settle(*(node for node in c.layout.nodes if node != lost))
    replayed: dict[str, int] = {}
    for path in sorted(folder.iterdir()):
        worker = path.name.split("-")[1]
        if worker in CORES:
            steps, difference = replay(read(path.read_bytes()), build)
            assert difference is None, f"{path.name}: {difference}"
            replayed[worker] = replayed.get(worker, 0) + steps
    assert set(replayed) == set(CORES)
    assert min(replayed.values()) > 3
