# SPDX-License-Identifier: GPL-2.0-or-later
"""`ha cluster destroy`."""

from pathlib import Path

import msgspec
import pytest

from ha.admin.backup import archive
from ha.client.errors import ClientError
from ha.haresources.model.record import RECORD, Record
from tests.unit.admin.interruptions import at_each_step
from tests.unit.backup.machines import NAMES, WEB, Machines, cib

MAINTENANCE = (
    '<cluster_property_set id="options"><nvpair id="m" name="maintenance-mode" value="true"/></cluster_property_set>'
)


def history(node, operation, rc, attributes='crmd="online" join="member" expected="member"'):
    return (
        f'<node_state id="{node}" uname="{node}" in_ccm="true" {attributes}><lrm id="{node}"><lrm_resources>'
        '<lrm_resource id="web" class="ocf" provider="test" type="told">'
        f'<lrm_rsc_op id="web_last_0" operation="{operation}" call-id="1" rc-code="{rc}" op-status="0" interval="0"/>'
        "</lrm_resource></lrm_resources></lrm></node_state>"
    )


def started(machines):
    for each in machines.services.values():
        each.runs = True
    return machines


def assert_refused(machines, cause):
    before = machines.files()
    with pytest.raises(ClientError, match=cause):
        machines.destroy()
    assert machines.files() == before


@pytest.mark.heavy
@at_each_step
def test_a_destruction_can_be_interrupted_anywhere(tmp_path, steps):
    for at in steps:
        machines = started(Machines(tmp_path / str(at)).with_cluster())
        before = machines.files()
        was_interrupted = machines.shell.interrupts(machines.destroy, at)
        assert machines.files() == before or (not machines.running() and machines.saved.exists())
        work = machines.destroy()
        first = min(machines.saved.iterdir())
        assert not machines.files() and tuple(archive.read(first).copies) == NAMES
        assert not work.nodes or tuple(archive.read(Path(work.backups[0].removeprefix("n1:"))).copies) == NAMES
        if not was_interrupted:
            break
    assert at > 40


def test_a_destruction_that_release_0_3_0_has_begun_is_finished(old):
    for name, root in old.roots.items():
        record = f'"node":"{name}","cluster":"","layer":"heartbeat","nodes":["n1","n2","n3"],"backups":["n1:/saved"]'
        old.write(name, "/var/lib/heartbeat/destroying.json", f"{{{record}}}")
        root.ha_cf.unlink()
    assert old.shell.servers["n1"].known_nodes() == list(NAMES)
    assert old.destroy().backups == ["n1:/saved"] and not old.files()


def test_only_the_clusters_files_go_and_the_backup_brings_them_back(old):
    kept = [old.write("n2", path, "") for path in ("/etc/ha.d/shellfuncs", "/etc/default/sbd", "/srv/agents/own")]
    before = old.settings()
    (old.roots["n2"].config_dir / "resource.d").symlink_to(kept[-1].parent)
    old.destroy()
    assert all(path.exists() for path in kept) and len(old.files()) == 2
    old.restore(archive.read(*old.saved.iterdir()))
    assert old.settings().items() > before.items()


def test_one_node_is_destroyed_without_the_others_and_with_an_invalid_ha_cf(old):
    old.write("n1", "/etc/ha.d/ha.cf", "deadtme 3\n")
    assert_refused(old, "cannot find the other nodes")
    old.destroy(everywhere=False)
    assert {node for node, _ in old.files()} == {"n2", "n3"}


def test_the_backup_of_one_node_restores_all(old, new):
    old.write("n1", "/etc/ha.d/ha.cf", f"node n1 n2 n3\nucast lo 127.0.0.1:{old.ports['n2']}\n")
    old.shell.unreachable = {"n2", "n3"}
    assert_refused(old, "no route to n2")
    old.destroy(everywhere=False)
    new.restore(archive.read(*old.saved.iterdir()))
    assert [root.node_name() for root in new.roots.values()] == new.running() == list(NAMES)


@pytest.mark.parametrize("resources", [WEB, f'<clone id="all"><group id="both">{WEB}</group></clone>'])
@pytest.mark.parametrize(("code", "cause"), [(0, "still runs"), (8, "still runs"), (1, "may still run")])
def test_the_agents_of_a_stopped_node_are_asked(tmp_path, resources, code, cause):
    machines = Machines(tmp_path).with_cluster(cib(resources=resources))
    machines.let_probe_return("n3", code)
    assert_refused(machines, f"^on n3: web {cause}.*\nNothing was removed")
    machines.let_probe_return("n3", 7)
    machines.destroy()


def test_no_node_is_stopped_for_a_resource_that_was_started_by_hand_in_maintenance(tmp_path):
    machines = started(Machines(tmp_path).with_cluster(cib(MAINTENANCE)))
    machines.let_probe_return("n2", 0)
    assert_refused(machines, "on n2: web still runs")
    assert machines.running() == list(NAMES)


def test_a_resource_that_outlives_the_stop_keeps_all_files(old):
    started(old).let_probe_return("n2", 0)
    assert_refused(old, "on n2: web still runs")
    assert not old.running()


@pytest.mark.parametrize(("xml", "cause"), [
    (cib(MAINTENANCE.replace('"maintenance-mode" value="true"', '"stonith-enabled" value="false"'),
         status=history("n2", "stop", 1)), "on n2: web has failed and is blocked"),
    (cib(MAINTENANCE, "", history("n2", "start", 0)), "on n2: web was deleted"),
    (cib(MAINTENANCE, status=history("n2", "start", 0)), "on n2: web .* agent is missing"),
    (cib(MAINTENANCE, WEB + '<primitive id="r1" class="ocf" provider="pacemaker" type="remote"/>',
         history("r1", "start", 0, 'remote_node="true"')), "on r1: web was last seen running"),
], ids=["failed stop", "orphan", "no agent", "remote node"])  # fmt: skip
def test_the_cib_counts_where_no_agent_can_decide(tmp_path, xml, cause):
    assert_refused(started(Machines(tmp_path).with_cluster(xml)), cause)


def test_a_damaged_cib_proves_nothing(old):
    old.write("n2", "/var/lib/heartbeat/crm/cib.xml", "<cib")
    for _ in range(2):  # the first attempt renames the file, as a start does
        with pytest.raises(ClientError, match="on n2: the stored CIB is damaged"):
            old.destroy()


def test_a_crashed_node_in_haresources_mode_keeps_its_files(old):
    old.write("n2", "/etc/ha.d/haresources", "n1 web\n")
    record = msgspec.json.encode(Record(old.roots["n2"].boot_id(), "all")).decode()
    old.write("n2", f"/var/lib/heartbeat/haresources/{RECORD}", record)
    assert_refused(old, "on n2: the groups of haresources were not released")


def test_a_machine_that_has_joined_another_cluster_is_left_alone(old):
    old.write("n3", "/etc/ha.d/ha.cf", f"cluster other\n{old.roots['n3'].ha_cf.read_text()}")
    assert_refused(old, "leads to node n3 of cluster other")
