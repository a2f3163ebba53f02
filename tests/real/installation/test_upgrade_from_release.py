# SPDX-License-Identifier: GPL-2.0-or-later
"""A cluster of an earlier release, from the history, is upgraded under its resources, and what it has stored opens."""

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

pytestmark = pytest.mark.heavy

RELOAD_TIMEOUT_S = 180
"""The new files are compiled and checked first, which is slow on a busy machine."""
MONITOR = 'interval="1s" timeout="20s"'
ORDINARY = {
    "plain": ({}, MONITOR),
    "iso": ({}, 'interval="1s" timeout="PT5M"'),
    "fraction": ({}, 'interval="1.5s" timeout="1.5min"'),
    "subsecond": ({}, 'interval="0.5s" timeout="20s"'),
}
RESTARTED_BY_0_1_0 = {
    "newline": ({"note": "a&#10;b&#9;c"}, MONITOR),
    "traced": ({"trace_ra": "1"}, MONITOR),
}
"""A DC of release 0.1.0 restarts these whenever it schedules the whole cluster, unless they are unmanaged."""
WITHOUT_NODE_REPORTS = ("0.1.0", "0.2.0")
WITHOUT_VOTE_REPORTS = (*WITHOUT_NODE_REPORTS, "0.3.0")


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


def check_status(c, node, release, earlier, unmanaged):
    """The status passes its check, and names the nodes that still run the earlier release."""
    status = json.loads(c.run(node, "ha", "status", "--check", "--output-as", "json").stdout)
    assert [each["name"] for each in status["nodes"] if each["release"] == release] == earlier
    unchecked = [text for text in status["unchecked"] if f"on {', '.join(earlier)} cannot be checked" in text]
    assert bool(unchecked) is (bool(earlier) and release in WITHOUT_VOTE_REPORTS)
    assert any("workers" in text for text in unchecked) is (bool(earlier) and release in WITHOUT_NODE_REPORTS)
    not_ready = [each for each in status["problems"] if each.get("check") == "readiness"]
    assert not [each for each in not_ready if set(unmanaged).isdisjoint(each["subjects"])]


def set_managed(c, names, value):
    """Update all the resources in one change, so that none of them is managed when the DC schedules again."""
    meta = '<meta_attributes id="{0}-meta"><nvpair id="{0}-managed" name="is-managed" value="{1}"/></meta_attributes>'
    xml = "".join(f'<primitive id="{name}">{meta.format(name, value)}</primitive>' for name in names)
    c.run("n1", "cibadmin", "--modify", "-o", "resources", "-X", f"<resources>{xml}</resources>")
    c.run("n1", "crm_resource", "--wait")


def recorded_digests(c, name):
    status = etree.fromstring(c.run("n1", "cibadmin", "-Q", "-o", "status").stdout)
    return set(status.xpath(f"//lrm_rsc_op[@id='{name}_last_0']/@op-digest"))


# This test comes first: its one node compiles a release, which three nodes would do three times at once.
@pytest.mark.parametrize("release", RELEASES)
def test_what_a_release_has_stored_opens_after_a_power_cut(installation, monkeypatch):
    monkeypatch.setenv("PYTHONPATH", str(installation.current))
    with cluster.running(1) as c:
        monkeypatch.delenv("PYTHONPATH")
        resources = ORDINARY | RESTARTED_BY_0_1_0
        xml = "".join(primitive(name, own, monitor) for name, (own, monitor) in resources.items())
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
        assert {each["id"] for each in status["resources"] if each["state"] == "started"} >= set(resources)


def stored_configuration(c):
    """Return each element of the configuration as (tag, attributes), except the DC's version."""
    configuration = etree.fromstring(c.run("n1", "cibadmin", "-Q", "-o", "configuration").stdout)
    return [(each.tag, dict(each.attrib)) for each in configuration.iter() if each.get("name") != "dc-version"]


def case(release, order):
    """The gate upgrades from the last release, whose DC then leads new nodes until the end."""
    marks = () if (release, order) == (LAST_RELEASE, "dc-last") else pytest.mark.release
    return pytest.param(release, order == "dc-first", id=f"{release}-{order}", marks=marks)


@pytest.mark.parametrize(
    ("release", "dc_first"), [case(release, order) for release in RELEASES for order in ("dc-first", "dc-last")]
)
def test_no_resource_is_restarted(installation, monkeypatch, release, dc_first):
    must_unmanage = release == "0.1.0" and not dc_first
    resources = ORDINARY | RESTARTED_BY_0_1_0
    monkeypatch.setenv("PYTHONPATH", str(installation.current))
    with cluster.running(3) as c:
        monkeypatch.delenv("PYTHONPATH")
        log = c.folder / "dummy.log"
        xml = "".join(primitive(name, {"log": log, **own}, monitor) for name, (own, monitor) in resources.items())
        c.load(f"<configuration><resources>{xml}</resources></configuration>")
        c.run("n1", "crm_resource", "--wait")
        if must_unmanage:
            set_managed(c, RESTARTED_BY_0_1_0, "false")
        current_digest = operation_digest({"log": str(log), "note": "a\nb\tc"})
        assert (current_digest in recorded_digests(c, "newline")) is (release != "0.1.0")
        before = changes(log)
        assert {line.split()[-3] for line in before} == set(resources), before

        installation.switch_to(SOURCE)
        dc, earlier = leader(c, "n1"), list(c.layout.nodes)
        for node in sorted(c.layout.nodes, key=lambda node: node == dc, reverse=dc_first):
            upgrade(c, node)
            earlier.remove(node)
            check_status(c, node, release, earlier, RESTARTED_BY_0_1_0 if must_unmanage else ())
        if must_unmanage:
            set_managed(c, RESTARTED_BY_0_1_0, "true")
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
