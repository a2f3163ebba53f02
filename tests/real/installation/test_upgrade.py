# SPDX-License-Identifier: GPL-2.0-or-later
"""The program's files are replaced under running nodes, and nodes of two versions share a cluster.

The nodes run a copy of the program behind a link, as an installation would be switched to a new release.
"""

from __future__ import annotations

import os
import re
import shutil
import signal
from collections.abc import Iterator
from pathlib import Path

import pytest

from ha.client.source.log_lines import own_logs
from ha.ipc.links import WORKERS
from ha.rmd.model.control import CLIENT_CONFIGURATION
from tests.real.support import cluster
from tests.real.support.cluster import TestCluster
from tests.real.support.waiting import wait_for

pytestmark = pytest.mark.heavy

SOURCE = Path(__file__).parents[3]
PARTS = ("ha", "supervisor.d", "resource.d")
SERVICE = "guarded"
FORKED = tuple(worker for worker in WORKERS if worker not in ("rmd", "pengine", "tengine", "connectd"))
"""Workers that always run and are forked from rmd's image; rmd itself is executed from the files, by design."""


class Installation:
    """Releases side by side in a folder, and the link that a node's start follows."""

    def __init__(self, folder: Path) -> None:
        self.folder = folder
        self.current = folder / "current"

    def release(self, name: str) -> Path:
        place = self.folder / name
        for part in PARTS:
            shutil.copytree(SOURCE / part, place / part)  # with the bytecode, or every node would compile it
        return place

    def switch_to(self, release: Path) -> None:
        fresh = self.folder / "fresh"
        fresh.symlink_to(release)
        fresh.replace(self.current)


@pytest.fixture
def installation(tmp_path: Path) -> Installation:
    return Installation(tmp_path)


@pytest.fixture
def c(installation: Installation, monkeypatch: pytest.MonkeyPatch) -> Iterator[TestCluster]:
    """Three nodes of the release `old`. Commands of the test itself run from the source tree."""
    installation.switch_to(installation.release("old"))
    monkeypatch.setenv("PYTHONPATH", str(installation.current))
    with cluster.running(3) as running:
        monkeypatch.delenv("PYTHONPATH")
        # Without stickiness, the scheduler may move the service to make room for a lost node's fence device.
        running.run("n1", "crm_attribute", "--type", "rsc_defaults", "--name", "resource-stickiness", "--update", "1")
        running.add_recorder(SERVICE)
        running.settle()
        wait_for(lambda: all(has_everything_in_memory(running, node) for node in running.layout.nodes), "all is loaded")
        yield running


def has_everything_in_memory(c: TestCluster, node: str) -> bool:
    """Return True once rmd has registered its last worker, which it does only after preloading all workers' code."""
    configuration = c.layout.root(node).run_dir / CLIENT_CONFIGURATION
    return "RUNNING" in c.run(node, "supervisorctl", "-c", str(configuration), "status", "crmd", check=False).stdout


def home(c: TestCluster) -> str:
    (node,) = wait_for(lambda: c.where(SERVICE), "the service runs")
    return node


def leader(c: TestCluster, node: str) -> str:
    return c.run(node, "crmadmin", "-D").stdout.split()[-1]


def members(c: TestCluster, node: str) -> list[str]:
    return c.run(node, "crm_node", "-p").stdout.split()


def make_unusable(release: Path) -> None:
    """Make any import from this release exit the process. It stands in for a version that must not be mixed in."""
    for file in release.rglob("*.py"):
        file.write_text(f"raise SystemExit('{file.name} was read after the files had been replaced')\n")
    for cache in list(release.rglob("__pycache__")):
        shutil.rmtree(cache)


def test_workers_are_replaced_from_memory_when_the_files_are_of_another_version(
    c: TestCluster, installation: Installation
) -> None:
    node = home(c)
    events = len(c.events())
    make_unusable(installation.folder / "old")
    for worker in FORKED:
        pid = wait_for(lambda worker=worker: c.pid_of(node, worker), f"{worker} runs")
        os.kill(pid, signal.SIGKILL)
        wait_for(lambda worker=worker, pid=pid: c.pid_of(node, worker) not in (0, pid), f"{worker} is back")
    c.settle()
    assert c.events()[events:] == []  # the service was not touched

    os.kill(int((c.folder / f"{node}-{SERVICE}.pid").read_text()), signal.SIGKILL)
    wait_for(lambda: any(event.action == "started" for event in c.events()[events:]), "the service is recovered")
    c.settle()

    lost = home(c)
    c.order(f"off {lost}")
    wait_for(lambda: c.where(SERVICE) and c.where(SERVICE) != [lost], "the service runs elsewhere")
    c.settle(*(other for other in c.layout.nodes if other != lost))
    assert len(c.where(SERVICE)) == 1


def make_newer(release: Path) -> None:
    """Turn a release into a later one, with a new version, feature set and schema."""
    for file, name, value in (
        ("__init__.py", "__version__", '"99.0"'),
        ("crm/model/__init__.py", "PROTOCOL_VERSION", '"3.99.0"'),
        ("cib/model/release.py", "NEWEST_SCHEMA_MAJOR", "9"),
        ("cib/model/document.py", "SCHEMA_DEFAULT", '"pacemaker-9.0"'),
    ):
        path = release / "ha" / file
        path.write_text(re.sub(rf"(?m)^{name} = .*", f"{name} = {value}", path.read_text()))


def boot_anew(c: TestCluster, node: str) -> None:
    """Reboot the node into the release that is installed now."""
    others = tuple(other for other in c.layout.nodes if other != node)
    c.order(f"off {node}")
    wait_for(lambda: node not in members(c, others[0]), f"the loss of {node} is noticed")
    c.settle(*others)
    c.order(f"on {node}")
    c.settle()
    assert len(c.where(SERVICE)) == 1


def log_of(c: TestCluster, node: str) -> str:
    return "".join(path.read_text() for path in own_logs(c.layout.root(node)))


def test_a_rolling_upgrade_keeps_a_single_instance_of_the_service(c: TestCluster, installation: Installation) -> None:
    newer = installation.release("new")
    make_newer(newer)
    installation.switch_to(newer)
    for node in c.layout.nodes:
        boot_anew(c, node)
        version = c.run(node, "crm_attribute", "-G", "-q", "-t", "crm_config", "-n", "dc-version").stdout
        old_nodes = c.layout.nodes[c.layout.nodes.index(node) + 1 :]
        # The node with the oldest feature set is the DC, so that every member understands the DC's requests.
        assert (leader(c, node) in old_nodes) == bool(old_nodes)
        assert ("99.0" in version) == (not old_nodes)


def test_an_old_node_becomes_dc_unless_the_cib_is_too_new_for_it(c: TestCluster, installation: Installation) -> None:
    newer = installation.release("new")
    make_newer(newer)
    installation.switch_to(newer)
    for node in c.layout.nodes:
        boot_anew(c, node)
    old = next(node for node in c.layout.nodes if node not in (home(c), leader(c, "n1")))
    events = len(c.events())
    installation.switch_to(installation.folder / "old")
    boot_anew(c, old)
    assert leader(c, old) == old

    installation.switch_to(newer)
    boot_anew(c, old)
    c.run(old, "cibadmin", "--upgrade", "--force")
    installation.switch_to(installation.folder / "old")
    boot_anew(c, old)
    assert leader(c, old) != old
    assert re.search(r"cib\[\d+\]: error: the CIB was written by a later release .*pacemaker-9\.0", log_of(c, old))
    assert c.events()[events:] == []  # the service was not touched

    for node in set(c.layout.nodes) - {old}:
        c.run(node, "crm_standby", "--node", node, "-v", "on")
    wait_for(lambda: c.where(SERVICE) == [old], "the old node carries out the new DC's orders")

    for node in set(c.layout.nodes) - {old}:
        c.order(f"off {node}")
    wait_for(lambda: not c.where(SERVICE), "without quorum it stops the service, whatever it does not understand")
