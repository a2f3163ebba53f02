# SPDX-License-Identifier: GPL-2.0-or-later
"""A backup, and its restore onto other machines."""

import socket
import tempfile
from functools import partial
from itertools import count
from pathlib import Path

import msgspec
import pytest
from click.testing import CliRunner
from lxml import etree

from ha.admin import command_names
from ha.admin.backup import addresses, archive, requests, saving, stored_state
from ha.ccm.msg import NodeList
from ha.cli.ha.cluster import cluster
from ha.client.errors import ClientError
from ha.client.source import restore_maintenance
from ha.playground import layout
from tests.unit.backup.machines import NAMES, Machines, cib


def test_each_node_gets_its_own_files_and_the_newest_configuration(old, new):
    old.write("n2", "/etc/ha.d/check.d/ready", "#!/bin/sh\n", 0o755)
    old.write("n2", "/etc/default/heartbeat", "A=b\n")
    old.write("n3", "/etc/pacemaker/authkey", "remote", 0o640)
    certificate = old.write("n3", "/etc/ssl/web.pem", "pem", 0o600)
    old.write("n3", "/etc/ha.d/mgmtd.cf", f"certificate {certificate.parent}//web.pem\n")
    (old.roots["n3"].config_dir / "link").symlink_to(certificate)
    stored_state.store_cib(old.roots["n2"], cib(epoch=9))
    new.restore(saving.collect(old.shell))
    assert new.settings() == old.settings() and new.running() == list(NAMES)
    for restored in map(stored_state.current_cib, new.roots.values()):
        assert restored.get("epoch") == "9" and restore_maintenance.backup_id_in(restored)
        assert restored.xpath("status//@id") == ["ha-web-token.a"]


def test_the_state_of_a_replication_is_not_restored(old, new):
    saved = etree.fromstring(cib(epoch=9))
    node = etree.SubElement(saved.find("configuration/nodes"), "node", id="7", uname="n7")
    attributes = etree.SubElement(node, "instance_attributes", id="nodes-7")
    for name in ("db-sole-copy", "rack"):
        etree.SubElement(attributes, "nvpair", id=name, name=name, value="true")
    stored_state.store_cib(old.roots["n2"], etree.tostring(saved, encoding="unicode"))
    new.restore(saving.collect(old.shell))
    for restored in map(stored_state.current_cib, new.roots.values()):
        assert restored.xpath("//node[@uname='n7']//@name") == ["rack"]


def test_the_command_names_are_switched_on_the_nodes_that_had_them(old, new, tmp_path):
    command_names.switch(command_names.Installation.running(old.roots["n2"]))
    archive.write(tmp_path / "file", saving.collect(old.shell))
    new.restore(archive.read(tmp_path / "file"))
    assert [name for name, root in new.roots.items() if root.path("/usr/sbin/crm_mon").is_symlink()] == ["n2"]


def test_a_node_that_was_added_later_is_restored_with_the_node_list(old, new):
    for root in old.roots.values():
        root.ha_cf.write_text(root.ha_cf.read_text().replace(" n3\n", "\nautojoin any\n"))
    nodes = NodeList(dict.fromkeys(NAMES, 1), version=1)
    stored_state.store_membership(old.roots["n2"], nodes, 5)  # n1 was stopped at that time
    new.restore(saving.collect(old.shell))
    for state in map(stored_state.membership, new.roots.values()):
        assert state.nodes == nodes and state.promised > stored_state.membership(old.roots["n2"]).promised


def test_the_requests_keep_the_names_that_the_last_release_sends(old):
    backup = saving.collect(old.shell)
    part = requests.NodeBackup("id", "n1", backup.cluster, backup.copies["n1"])
    assert set(msgspec.to_builtins(requests.Inspect(True, part))) == {"type", "parcel", "seeks_original"}
    assert set(msgspec.to_builtins(requests.Write(part))) == {"type", "parcel"}


def test_a_backup_needs_every_node(old):
    old.shell.unreachable = {"n3"}
    with pytest.raises(ClientError, match="no route to n3"):
        saving.collect(old.shell)


def test_a_restore_can_be_interrupted_anywhere(old, tmp_path):
    backup = saving.collect(old.shell)
    for at in count():
        new = Machines(tmp_path / str(at))
        was_interrupted = new.shell.interrupts(partial(new.restore, backup), at)
        assert not new.running() or new.settings() == old.settings()
        new.restore(backup)
        assert new.settings() == old.settings() and new.running() == list(NAMES)
        if not was_interrupted:
            break
    assert at > 20


def test_a_half_written_node_cannot_start_and_is_finished_by_the_next_run(old, new):
    backup, blocker = saving.collect(old.shell), new.write("n2", "/var/lib/heartbeat/lrm", "not a folder")
    with pytest.raises(ClientError, match="on n2: "):
        new.restore(backup)
    assert new.roots["n2"].authkeys.exists() and not new.roots["n2"].ha_cf.exists() and not new.running()
    blocker.unlink()
    new.restore(backup)
    assert new.settings() == old.settings()


@pytest.mark.parametrize(("fault", "cause"), [
    (lambda new: new.shell.unreachable.add("n3"), "no route to n3"),
    (lambda new: new.services["n3"].start("heartbeat", 1), "on n3: a cluster is running"),
    (lambda new: stored_state.store_cib(new.roots["n3"], cib()), "on n3: there is a cluster here already"),
])  # fmt: skip
def test_nothing_is_written_unless_all_machines_are_ready(old, new, fault, cause):
    fault(new)
    before = new.files()
    with pytest.raises(ClientError, match=cause):
        new.restore(saving.collect(old.shell))
    assert new.files() == before


def test_nothing_is_written_while_the_original_answers_elsewhere(old, new, monkeypatch):
    monkeypatch.setattr(addresses, "TRIES", 1)
    with socket.socket(type=socket.SOCK_DGRAM) as original:
        original.bind(("127.0.0.1", old.ports["n2"]))
        with pytest.raises(ClientError, match=r"^the original n2 answers"):
            new.restore(saving.collect(old.shell))
    assert not new.files()


def test_two_names_of_one_machine_start_nothing(old, new):
    new.shell.servers["n3"] = new.shell.servers["n2"]
    with pytest.raises(ClientError, match="two node names"):
        new.restore(saving.collect(old.shell))
    assert not new.running()


def test_a_file_in_the_way_is_kept(old, new):
    old.write("n1", "/etc/default/heartbeat", "A=saved\n")
    path = new.write("n1", "/etc/default/heartbeat", "A=own\n")
    new.restore(saving.collect(old.shell))
    assert (path.read_text(), path.with_suffix(".old").read_text()) == ("A=saved\n", "A=own\n")


def test_no_node_starts_in_haresources_mode(old, new):
    for name in NAMES:
        old.write(name, "/etc/ha.d/haresources", "n1 web\n")
    new.restore(saving.collect(old.shell))
    assert new.settings() == old.settings() and not new.running()


@pytest.mark.parametrize(("epoch", "expected"), [(6, "7"), (8, "8")])
def test_a_newer_configuration_that_pcs_or_pacemaker_has_left_counts(old, epoch, expected):
    old.write("n1", "/etc/ha.d/ha.cf", "cluster_layer corosync\n")
    old.write("n1", "/var/lib/pacemaker/cib/cib.xml", cib(epoch=epoch))
    assert stored_state.current_cib(old.roots["n1"]).get("epoch") == expected


def test_a_playground_refuses_the_backup_of_another(old, tmp_path):
    archive.write(tmp_path / "file", saving.collect(old.shell))
    with tempfile.TemporaryDirectory(dir="/tmp") as folder:
        root = layout.create(Path(folder), 3, "default").root("n1")
        result = CliRunner().invoke(cluster, ["restore", str(tmp_path / "file"), "--root", root.prefix])
    assert result.exit_code == 3 and "only its own backups" in result.output
