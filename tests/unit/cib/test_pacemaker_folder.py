# SPDX-License-Identifier: GPL-2.0-or-later
"""A node on corosync exchanges its CIB with Pacemaker's folder, and forgets it after `pcs cluster destroy` alone."""

from __future__ import annotations

import os
import shutil
import subprocess
from pathlib import Path

import pytest
from lxml import etree
from msgspec.structs import replace

from ha.cib.io import pacemaker_folder
from ha.cib.io.pacemaker_folder import PacemakerFolder
from ha.cib.io.publisher import Publisher, purge
from ha.cib.io.store import StoreAdapter
from ha.cib.model.document import Document
from ha.cib.model.pacemaker_copy import for_pacemaker, from_pacemaker
from ha.cib.model.store import LoadCib, PublishCib
from ha.root import Root
from tests.unit.cib.world import Node, World

SCHEMA = Path("/usr/share/pacemaker/pacemaker-3.9.rng")


def cib(epoch: int, options: str = "", nodes: str = "", schema: str = "pacemaker-3.9") -> bytes:
    return (
        f'<cib validate-with="{schema}" crm_feature_set="3.19.0" admin_epoch="0" epoch="{epoch}" num_updates="7" '
        f'dc-uuid="1"><configuration><crm_config><cluster_property_set id="o">{options}</cluster_property_set>'
        f"</crm_config><nodes>{nodes}</nodes><resources/><constraints/></configuration>"
        '<status><node_state id="1"/></status></cib>'
    ).encode()


def pair(name: str, value: str) -> str:
    return f'<nvpair id="o-{name}" name="{name}" value="{value}"/>'


@pytest.fixture
def root(tmp_path: Path) -> Root:
    """Return a node that has run once, and copied its CIB."""
    root = Root(str(tmp_path))
    for folder in (root.cib_dir, root.path(pacemaker_folder.FOLDER), root.corosync_conf.parent):
        folder.mkdir(parents=True)
    root.corosync_conf.touch()
    (root.cib_dir / "cib.xml").write_bytes(cib(5))
    run(root, "first").write(cib(5))
    return root


def run(root: Root, name: str = "second") -> PacemakerFolder:
    return PacemakerFolder(root, name, dict)


def empty_the_folder(root: Root) -> None:
    for path in root.path(pacemaker_folder.FOLDER).glob("cib.*"):
        path.unlink()


def rewrite_corosync_conf(root: Root) -> None:
    before = root.corosync_conf.stat().st_ctime_ns
    while root.corosync_conf.stat().st_ctime_ns == before:
        os.utime(root.corosync_conf)


def test_the_copy_has_what_pacemaker_needs() -> None:
    options = pair("cluster-infrastructure", "heartbeat") + pair("fencing-enabled", "false")
    nodes = '<node id="1" uname="gone"/><node id="2" uname="a"><instance_attributes id="a"/></node>'
    text = for_pacemaker(cib(5, options, nodes, "pacemaker-4.0"), {"a": 1}, ["pacemaker-3.9", "pacemaker-3.10"])
    copy = etree.fromstring(text)
    assert (copy.get("validate-with"), copy.get("crm_feature_set")) == ("pacemaker-3.10", "3.16.1")
    assert [(each.get("name"), each.get("value")) for each in copy.iter("nvpair")] == [("stonith-enabled", "false")]
    assert {node.get("uname"): node.get("id") for node in copy.iter("node")} == {"gone": "gone", "a": "1"}
    assert (len(copy.find("status")), copy.get("dc-uuid"), copy.get("epoch")) == (0, None, "5")


@pytest.mark.skipif(not SCHEMA.exists() or not shutil.which("xmllint"), reason="needs Pacemaker's schemas and xmllint")
def test_the_copy_is_valid_by_pacemakers_schema() -> None:
    text = for_pacemaker(cib(5, pair("cluster-infrastructure", "heartbeat")), {}, [])
    subprocess.run(["xmllint", "--noout", "--relaxng", SCHEMA, "-"], input=text, check=True)


def test_only_a_file_of_another_program_is_offered_and_only_at_a_start(root: Root) -> None:
    assert run(root).offered_cib() == b""
    run(root).path.write_bytes(cib(9))
    assert run(root, "first").offered_cib() == b""
    assert run(root).offered_cib() == from_pacemaker(cib(9))


def test_a_file_of_another_program_is_saved_and_its_signature_removed(root: Root) -> None:
    folder = run(root)
    folder.path.write_bytes(cib(3))
    folder.path.with_name("cib.xml.sig").touch()
    for epoch in (6, 7):
        folder.write(cib(epoch))
    assert [path.read_bytes() for path in root.cib_dir.glob("pacemaker-*.xml")] == [cib(3)]
    assert b'epoch="7"' in folder.path.read_bytes() and not folder.path.with_name("cib.xml.sig").exists()


def test_an_invalid_file_is_named(root: Root) -> None:
    run(root).path.write_bytes(b"<cib")
    with pytest.raises(OSError, match=r"pacemaker/cib/cib\.xml is invalid"):
        run(root).offered_cib()


def test_after_a_destroy_the_cib_is_set_aside(root: Root) -> None:
    empty_the_folder(root)
    rewrite_corosync_conf(root)
    assert not run(root, "first").was_destroyed(), "a worker's restart is no start of the node"
    assert run(root).was_destroyed()
    kept = run(root).set_own_cib_aside()
    assert list(root.cib_dir.iterdir()) == [kept] and (kept / "cib.xml").read_bytes() == cib(5)
    assert not run(root).was_destroyed()


@pytest.mark.parametrize("is_on_corosync", [True, False])
def test_a_destroyed_cib_leaves_disk_and_shared_memory_on_corosync_alone(root: Root, is_on_corosync: bool) -> None:
    old = Document.from_bytes(cib(5)).snapshot()
    root.run_dir.mkdir(parents=True)
    publisher = Publisher(root)
    publisher.publish(PublishCib(1, old.version, old.digest, old.parts, ()))
    publisher.close()
    empty_the_folder(root)
    rewrite_corosync_conf(root)
    try:
        loaded = StoreAdapter(root, run(root) if is_on_corosync else None)._load()
    finally:
        purge(root)
    assert [b'epoch="5"' in xml for xml in (loaded.xml, loaded.published)] == [not is_on_corosync] * 2
    assert not run(root).was_destroyed()


@pytest.mark.parametrize(
    "events",
    [
        [empty_the_folder],
        [rewrite_corosync_conf],
        [rewrite_corosync_conf, lambda root: run(root).path.unlink()],
        [rewrite_corosync_conf, lambda root: shutil.rmtree(root.path("/var/lib/pacemaker"))],
        [pacemaker_folder.forget, empty_the_folder, rewrite_corosync_conf],
    ],
    ids=["folder emptied", "corosync.conf edited", "cib.xml removed", "package purged", "ran on heartbeat since"],
)
def test_other_events_are_no_destroy(root: Root, events) -> None:
    for event in events:
        event(root)
    assert not run(root).was_destroyed()


class OfferedNode(Node):
    offered = b""

    def _serve(self, request: object) -> object:
        outcome = super()._serve(request)
        return replace(outcome, offered=self.offered) if isinstance(request, LoadCib) else outcome


@pytest.mark.parametrize("power", [False, True], ids=["shared memory kept", "rebooted"])
@pytest.mark.parametrize(("epoch", "winner"), [(50, b"theirs"), (1, b"ours")])
def test_the_newer_cib_wins_also_over_a_node_that_missed_it(epoch: int, winner: bytes, power: bool) -> None:
    world = World("a", "b", "c", make=OfferedNode)
    world.view("a", "b", "c")
    world.settle()
    world.option("a", "whose", "ours")
    world.settle()
    world.views.clear()
    world.nodes["b"].offered = world.nodes["c"].offered = from_pacemaker(cib(epoch, pair("whose", "theirs")))
    for name in "abc":
        world.restart(name, power)
    world.view("a", "b", "c")
    world.settle()
    assert all(winner in node.disk.shown and winner in node.disk.xml for node in world.nodes.values())
    assert any(b"ours" in saved for saved in world.nodes["b"].disk.dropped) == (winner == b"theirs")
