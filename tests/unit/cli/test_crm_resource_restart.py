# SPDX-License-Identifier: GPL-2.0-or-later
"""`crm_resource --restart` on a CIB file: which resources are stopped, and the messages printed."""

from __future__ import annotations

import os
import signal
from collections.abc import Callable
from pathlib import Path
from pkgutil import resolve_name

import pytest
from lxml import etree

from ha.cli.compat import crm_resource
from ha.cli.compat.crm_resource import restart
from ha.cli.compat.crm_resource.session import Session
from ha.client.plan.prediction import predict
from ha.pe.core.engine import decide_on
from ha.pe.core.reading import read
from ha.pe.simulate.cluster_player import ClusterPlayer
from ha.pe.simulate.edited_cib import EditedCib
from tests.unit.pe.small_cib import NOW, absent, cib, primitive, running

CLONE = f'<clone id="web-clone">{primitive("web")}</clone>'


class FileCluster:
    """A fake cluster that applies the CIB immediately, except for what is `stuck`."""

    def __init__(self, file: Path) -> None:
        self.file = file
        self.steps: list[str] = []
        self.stuck = False
        self.meanwhile: Callable[[], object] = lambda: None

    def settle(self, session: Session) -> None:
        self.meanwhile()
        before = self.file.read_bytes()
        if self.stuck:
            return
        steps = [step for step in predict(before, NOW).steps if step.operation in ("start", "stop")]
        self.steps += [f"{step.operation} {step.resource} {step.node}" for step in steps]
        edited = EditedCib(before)
        for _ in range(2):
            cluster = read(edited.text(), NOW)
            graph = decide_on(cluster).graph_xml
            ClusterPlayer(edited, graph, (), lambda name: True, lambda told: None, lambda told: None).play()
        self.file.write_bytes(edited.text())


@pytest.fixture
def cluster(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> FileCluster:
    file = tmp_path / "cib.xml"
    history = [running("web", "n1"), running("web", "n2"), running("db", "n1"), absent("db", ["n2"])]
    file.write_bytes(cib(resources=CLONE + primitive("db"), history=history))
    monkeypatch.setenv("CIB_file", str(file))
    made = FileCluster(file)
    monkeypatch.setattr(restart, "wait", made.settle)
    return made


def order(line: str) -> int:
    return crm_resource.main(["--restart", *line.split()])


def orders_left(file: Path) -> list[str]:
    """Return the entries that the restart command has left in the configuration."""
    root = etree.parse(file)
    roles = [str(pair.get("value")) for pair in root.iterfind(".//nvpair[@name='target-role']")]
    return roles + [str(each.get("id")) for each in root.iter("rsc_location")]


def test_restart_stops_and_starts_on_the_same_node(cluster: FileCluster) -> None:
    assert order("-r db") == 0
    assert cluster.steps == ["stop db n1", "start db n1"]
    assert orders_left(cluster.file) == []


def test_restart_with_a_node_affects_only_that_instance(
    cluster: FileCluster, capsys: pytest.CaptureFixture[str]
) -> None:
    """One member of a database cluster is restarted, the others go on."""
    assert order("-r web-clone --node n1") == 0
    assert cluster.steps == ["stop web n1", "start web n1"]
    assert orders_left(cluster.file) == []
    assert order("-r db --node n2") == 7
    assert order("-r db --node n9") == 105
    assert "db is not running on n2" in capsys.readouterr().err


def test_an_incomplete_restart_is_an_error(cluster: FileCluster, capsys: pytest.CaptureFixture[str]) -> None:
    cluster.stuck = True
    assert order("-r db") == 1
    assert "db did not stop" in capsys.readouterr().err
    maintenance = b'<nvpair id="x" name="maintenance-mode" value="true"/></cluster_property_set>'
    cluster.file.write_bytes(cluster.file.read_bytes().replace(b"</cluster_property_set>", maintenance))
    assert order("-r db") == 75
    assert orders_left(cluster.file) == []


@pytest.mark.parametrize("ending", [signal.SIGHUP, signal.SIGTERM])
def test_a_hangup_leaves_nothing_stopped(cluster: FileCluster, ending: signal.Signals) -> None:
    cluster.meanwhile = lambda: os.kill(os.getpid(), ending)
    with pytest.raises(SystemExit) as ended:
        order("-r db")
    assert ended.value.code == 128 + ending
    assert orders_left(cluster.file) == []


@pytest.mark.parametrize(("line", "write"), [("-r db", "values.Values.set"), ("-r web-clone --node n1", "moves.ban")])
def test_a_write_in_flight_at_hangup_is_reverted(
    cluster: FileCluster, monkeypatch: pytest.MonkeyPatch, line: str, write: str
) -> None:
    whole = f"ha.client.editing.{write}"
    written = resolve_name(whole)

    def interrupted(*arguments: object, **more: object) -> None:
        written(*arguments, **more)
        os.kill(os.getpid(), signal.SIGHUP)

    monkeypatch.setattr(whole, interrupted)
    with pytest.raises(SystemExit):
        order(line)
    assert orders_left(cluster.file) == []
