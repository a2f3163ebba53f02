# SPDX-License-Identifier: GPL-2.0-or-later
"""A cluster of the last release is upgraded under its resources, and what any release has stored opens.

The releases' programs come from the repository's history.
"""

from __future__ import annotations

import json
import shutil
import subprocess
import sys

import pytest
from lxml import etree

import ha
from ha.cib.language.digests import operation_digest
from tests.lab.machines.images import LAST_RELEASE, RELEASES
from tests.real.installation.test_upgrade import PARTS, SOURCE, Installation, leader
from tests.real.support import cluster
from tests.real.support.waiting import wait_for

pytestmark = [pytest.mark.gate, pytest.mark.heavy]

RELOAD_TIMEOUT_S = 180
"""The new files are compiled and checked first, which is slow on a busy machine."""
MONITOR = 'interval="1s" timeout="20s"'
RESOURCES = {
    "plain": ({}, MONITOR),
    "iso": ({}, 'interval="1s" timeout="PT5M"'),
    "fraction": ({}, 'interval="1.5s" timeout="1.5min"'),
    "subsecond": ({}, 'interval="0.5s" timeout="20s"'),
    "newline": ({"note": "a&#10;b&#9;c"}, MONITOR),
    "traced": ({"trace_ra": "1"}, MONITOR),
}
"""The parameters and the monitor of each resource. Releases can disagree on the digests of such values."""


def unpack_release(release, folder):
    if shutil.which("git") is None:
        pytest.skip("git is not installed")
    commit = RELEASES[release]
    archive = subprocess.run(["git", "-C", SOURCE, "archive", commit, *PARTS], capture_output=True, check=False)
    if archive.returncode != 0:
        pytest.skip(f"commit {commit} (release {release}) is not in this copy's history")
    folder.mkdir()
    subprocess.run(["tar", "-x", "-C", folder], input=archive.stdout, check=True)


@pytest.fixture(scope="module")
def releases(tmp_path_factory):
    """The folder of the unpacked releases. The tests share it, so that each release is compiled only once."""
    return tmp_path_factory.mktemp("releases")


@pytest.fixture
def installation(tmp_path, releases, release):
    """The earlier release is installed."""
    if not (old := releases / release).exists():
        unpack_release(release, old)
    if not (hub := old / "ha/playground").exists():  # where the hub is started from
        shutil.copytree(old / "ha/cli/playground", hub)
    installation = Installation(tmp_path)
    installation.switch_to(old)
    return installation


def primitive(name, parameters, monitor):
    pairs = "".join(f'<nvpair id="{name}-{key}" name="{key}" value="{value}"/>' for key, value in parameters.items())
    return (
        f'<primitive id="{name}" class="ocf" provider="heartbeat" type="Dummy">'
        f'<instance_attributes id="{name}-parameters">{pairs}</instance_attributes>'
        f'<operations><op id="{name}-monitor" name="monitor" {monitor}/></operations></primitive>'
    )


def changes(log):
    """Return the agent's log without the monitor operations."""
    return [line for line in log.read_text().splitlines() if " begin" in line and " monitor " not in line]


def upgrade(c, node):
    former = {worker: c.pid_of(node, worker) for worker in ("crmd", "lrmd", "cib")}
    c.run(node, "rmd", "--reload", timeout_s=RELOAD_TIMEOUT_S)
    for worker, pid in former.items():
        assert c.pid_of(node, worker) not in (0, pid), f"{worker} is replaced"
    c.settle()


def check_status(c, node, earlier):
    """The status passes its check, and names the nodes of the last release. While there are any, one is the DC."""
    status = json.loads(c.run(node, "ha", "status", "--check", "--output-as", "json").stdout)
    assert [each["name"] for each in status["nodes"] if each["release"] == LAST_RELEASE] == earlier
    assert not [each for each in status["problems"] if each.get("check") == "readiness"]

    def shows_the_releases():
        dc = etree.fromstring(c.run(node, "crm_mon", "--output-as", "xml").stdout.encode()).find(".//current_dc")
        return dc.get("name") in (earlier or c.layout.nodes) and (dc.get("mixed_version") == "true") is bool(earlier)

    wait_for(shows_the_releases, "crm_mon shows a DC of the oldest release, and whether the releases differ")


def recorded_digests(c, name):
    status = etree.fromstring(c.run("n1", "cibadmin", "-Q", "-o", "status").stdout)
    return set(status.xpath(f"//lrm_rsc_op[@id='{name}_last_0']/@op-digest"))


# This test comes first: its one node compiles a release, which three nodes would do three times at once.
@pytest.mark.parametrize("release", RELEASES)
def test_what_a_release_has_stored_opens_after_a_power_cut(installation, monkeypatch):
    monkeypatch.setenv("PYTHONPATH", str(installation.current))
    with cluster.running(1) as c:
        monkeypatch.delenv("PYTHONPATH")
        xml = "".join(primitive(name, own, monitor) for name, (own, monitor) in RESOURCES.items())
        c.load(f"<configuration><resources>{xml}</resources></configuration>")
        c.run("n1", "crm_attribute", "--node", "n1", "--name", "rack", "--update", "ü")
        c.run("n1", "crm_resource", "--wait")
        stored = stored_configuration(c)

        c.order("off n1")
        installation.switch_to(SOURCE)
        c.order("on n1")
        c.settle()
        assert stored_configuration(c) == stored
        status = json.loads(c.run("n1", "ha", "status", "--check", "--output-as", "json").stdout)
        assert [each["release"] for each in status["nodes"]] == [ha.__version__]
        assert {each["id"] for each in status["resources"] if each["state"] == "started"} >= set(RESOURCES)


def stored_configuration(c):
    """Return each element of the configuration as (tag, attributes), except the DC's version."""
    configuration = etree.fromstring(c.run("n1", "cibadmin", "-Q", "-o", "configuration").stdout)
    return [(each.tag, dict(each.attrib)) for each in configuration.iter() if each.get("name") != "dc-version"]


@pytest.mark.gate(f"dc-first-{LAST_RELEASE}")
@pytest.mark.parametrize("release", [LAST_RELEASE])
@pytest.mark.parametrize("dc_first", [True, False], ids=["dc-first", "dc-last"])
def test_no_resource_is_restarted(installation, monkeypatch, dc_first):
    monkeypatch.setenv("PYTHONPATH", str(installation.current))
    with cluster.running(3) as c:
        monkeypatch.delenv("PYTHONPATH")
        log = c.folder / "dummy.log"
        xml = "".join(primitive(name, {"log": log, **own}, monitor) for name, (own, monitor) in RESOURCES.items())
        c.load(f"<configuration><resources>{xml}</resources></configuration>")
        c.run("n1", "crm_resource", "--wait")
        current_digest = operation_digest({"log": str(log), "note": "a\nb\tc"})
        assert current_digest in recorded_digests(c, "newline")
        before = changes(log)
        assert {line.split()[-3] for line in before} == set(RESOURCES), before

        installation.switch_to(SOURCE)
        dc, earlier = leader(c, "n1"), list(c.layout.nodes)
        for node in sorted(c.layout.nodes, key=lambda node: node == dc, reverse=dc_first):
            upgrade(c, node)
            earlier.remove(node)
            check_status(c, node, earlier)
        for recheck in range(3):
            c.run("n1", "crm_attribute", "--name", "note", "--update", str(recheck))
            c.run("n1", "crm_resource", "--wait")
        assert changes(log) == before
        assert recorded_digests(c, "newline") == {current_digest}

        c.run("n1", "crm_resource", "-r", "newline", "-p", "state", "-v", str(c.folder / "state"))
        c.run("n1", "crm_resource", "--wait")
        assert [line.split()[-3:-1] for line in changes(log)[len(before) :]] == [
            ["newline", "stop"],
            ["newline", "start"],
        ]


IMPORT_AFTER_INSTALLATION = """
import os, sys
import ha.rmd.daemon, ha.lrm.daemon
os.replace(*sys.argv[1:])
sys.path_importer_cache.clear()
from ha.lrm.io.systemd import SystemBus, bus_address
"""


@pytest.mark.parametrize("direction", ["upgrade", "going back"])
def test_a_running_lrmd_can_meet_its_first_systemd_unit_before_the_reload(tmp_path, direction):
    """lrmd loads its D-Bus client late, and then finds the files of the other release."""
    unpack_release(LAST_RELEASE, tmp_path / "old")
    running, installed = (tmp_path / "old", SOURCE) if direction == "upgrade" else (SOURCE, tmp_path / "old")
    (tmp_path / "current").symlink_to(running)
    (tmp_path / "next").symlink_to(installed)
    command = [sys.executable, "-P", "-c", IMPORT_AFTER_INSTALLATION, tmp_path / "next", tmp_path / "current"]
    done = subprocess.run(command, env={"PYTHONPATH": str(tmp_path / "current")}, capture_output=True, check=False)
    assert (done.returncode, done.stderr) == (0, b"")
