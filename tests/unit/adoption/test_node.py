# SPDX-License-Identifier: GPL-2.0-or-later
"""What a node does and refuses for each request of a move."""

import fcntl
import os

import msgspec
import pytest
from msgspec.structs import replace

from ha.admin.adoption import maintenance, model, node
from ha.admin.adoption.leftovers import PACEMAKER_SECRETS
from ha.admin.adoption.model import OTHER, Carried, GetCib, GetState, NodeState, Start, Stop, Store, Switch
from ha.admin.kit.peers import Peers
from ha.admin.kit.server import FOLDER
from ha.client.errors import ClientError
from ha.client.exit_codes import Exit
from ha.root import Root
from ha.runner import secrets
from tests.unit.adoption.fake_cluster import NODES, FakeCluster, idle_cib
from tests.unit.adoption.fake_machine import CRM_MON, FakeMachine
from tests.unit.backup.machines import FakeShell

RECORD = model.Record(
    serial=1, nodes=NODES, was_in_maintenance=False, maintenance_text=None, epochs=(1, 9), running={}, connections=(),
    carried=Carried(at_s=1, standby={"n1": True}),
)  # fmt: skip


def cib(maintenance="true", admin_epoch=1, epoch=9):
    pair = f'<nvpair id="m" name="maintenance-mode" value="{maintenance}"/>'
    options = f'<crm_config><cluster_property_set id="o">{pair}</cluster_property_set></crm_config>'
    return f'<cib admin_epoch="{admin_epoch}" epoch="{epoch}"><configuration>{options}</configuration></cib>'


def ask(machine, request, kind=object):
    return Peers(FakeShell({"n1": machine}), "adoption").ask("n1", request, kind)


def state_of(machine):
    return ask(machine, GetState(), NodeState)


@pytest.fixture
def machine(tmp_path):
    """A node of Pacemaker in a move that has set maintenance mode."""
    made = FakeMachine(tmp_path)
    made.cib_xml.write_text(cib())
    ask(made, Store(RECORD))
    return made


@pytest.mark.parametrize(
    ("request_", "running"), [(Stop("Pacemaker"), "Pacemaker"), (Start("Pacemaker"), None)], ids=["stop", "start"]
)
@pytest.mark.parametrize(
    "on_disk",
    [cib("false"), cib(epoch=8), cib(admin_epoch=0, epoch=500), None],
    ids=["no maintenance", "outdated", "outranked", "missing"],
)
def test_a_manager_stops_or_starts_only_once_maintenance_is_on_the_disk(machine, request_, running, on_disk):
    machine.running = running
    machine.cib_xml.unlink()
    if on_disk is not None:
        machine.cib_xml.write_text(on_disk)
    with pytest.raises(ClientError, match="does not have the current configuration with maintenance-mode=true"):
        ask(machine, request_)
    assert machine.running == running

    machine.clock.after(5, lambda: machine.cib_xml.write_text(cib()))
    ask(machine, request_)
    assert machine.running == (None if running else "Pacemaker")


def test_no_manager_stops_outside_a_move(machine):
    ask(machine, Store(None))
    with pytest.raises(ClientError, match="no move has begun"):
        ask(machine, Stop("Pacemaker"))
    assert machine.running == "Pacemaker"


@pytest.mark.parametrize("request_", [Stop("Heartbeat"), Start("Pacemaker")], ids=repr)
def test_a_repeated_request_leaves_the_new_manager_alone(machine, request_):
    machine.cib_xml.write_text(cib("false"))
    ask(machine, request_)
    assert machine.running == "Pacemaker"


@pytest.mark.parametrize("is_started_by_hand", [False, True])
def test_heartbeat_stops_however_it_was_started(machine, is_started_by_hand):
    machine.running, machine.is_started_by_hand = "Heartbeat", is_started_by_hand
    ask(machine, Stop("Heartbeat"))
    assert machine.running is None


def test_a_pacemaker_that_systemd_cannot_stop_fails_the_step(machine):
    machine.is_started_by_hand = True
    with pytest.raises(ClientError, match=r"Pacemaker runs outside pacemaker\.service"):
        ask(machine, Stop("Pacemaker"))


def test_systemd_does_not_retry_a_failed_start(machine):
    machine.running, machine.cannot_start = None, True
    with pytest.raises(ClientError, match="on n1: 'systemctl start' failed"):
        ask(machine, Start("Pacemaker"))
    assert not machine.is_retrying


def test_a_stop_ends_the_retries_of_an_interrupted_start(machine):
    machine.running, machine.is_retrying = None, True
    ask(machine, Stop("Heartbeat"))
    assert not machine.is_retrying


def test_a_request_waits_for_the_stop_of_an_interrupted_move(machine):
    machine.is_stopping = True
    with pytest.raises(ClientError, match="still stopping") as refusal:
        state_of(machine)
    assert refusal.value.code == Exit.TRY_AGAIN
    machine.clock.after(60, lambda: vars(machine).update(is_stopping=False, running=None))
    assert state_of(machine).manager is None


def test_a_request_excludes_others_until_it_has_ended(machine):
    def is_locked():
        descriptor = os.open(machine.root.path(FOLDER), os.O_RDONLY)
        try:
            fcntl.flock(descriptor, fcntl.LOCK_SH | fcntl.LOCK_NB)
        except BlockingIOError:
            return True
        finally:
            os.close(descriptor)
        return False

    seen = []
    machine.root.config_dir.mkdir(parents=True)
    machine.cib_xml.unlink()
    machine.clock.after(1, lambda: seen.append(is_locked()))
    with pytest.raises(ClientError):
        ask(machine, Stop("Pacemaker"))
    assert (seen, is_locked()) == ([True], False)


def test_a_reboot_keeps_the_record_without_the_carried_status(machine):
    assert state_of(machine).record == RECORD
    machine.write("/run/heartbeat/boot_id", "another")
    assert state_of(machine).record == replace(RECORD, carried=None)


def test_the_record_of_release_0_3_0_is_read_and_written_unchanged(machine):
    stored = (
        '{"boot_id":"first","record":{"serial":1,"nodes":["n1","n2"],"was_in_maintenance":false,"maintenance_text":null,'
        '"epochs":[1,9],"running":{},"connections":[],'
        '"carried":{"at_s":1,"tickets":{},"remote_attributes":{},"standby":{"n1":true}}}}'
    )
    machine.write("/run/heartbeat/boot_id", "first")
    file = machine.write("/var/lib/heartbeat/move.json", stored)
    assert state_of(machine).record == RECORD
    ask(machine, Store(RECORD))
    assert file.read_text() == stored


def test_a_damaged_record_is_reported_with_its_remedy(machine):
    machine.write("/var/lib/heartbeat/move.json", "{")
    with pytest.raises(ClientError, match=r"move\.json is damaged.*Remove it") as failure:
        state_of(machine)
    assert failure.value.remedy == "Remove it; every node has a copy"


def test_the_state_has_the_newest_cib_of_an_earlier_run_and_the_start_state(machine):
    assert (state_of(machine).stored_epochs, state_of(machine).has_start_state) == ((0, 0), False)
    machine.write("/var/lib/heartbeat/crm/cib.xml", cib(epoch=40))
    machine.write("/etc/default/pacemaker", "PCMK_node_start_state=standby\n")
    assert (state_of(machine).stored_epochs, state_of(machine).has_start_state) == ((1, 40), True)
    machine.write("/var/lib/heartbeat/crm/history/1.41.xml", cib(epoch=41))
    assert state_of(machine).stored_epochs == (1, 41)


def test_only_a_running_manager_has_a_cib(machine):
    assert ask(machine, GetCib(), str) == cib()
    machine.running = None
    with pytest.raises(ClientError, match="neither Pacemaker nor Heartbeat runs"):
        ask(machine, GetCib(), str)


def test_secrets_follow_the_move_in_both_directions(machine):
    for name, text in (("passwd", "hidden"), ("passwd.sign", secrets.sum_of("hidden"))):
        machine.write(f"{PACEMAKER_SECRETS}/db/{name}", f"{text}\n").chmod(0o600)
    ask(machine, Stop("Pacemaker"))
    assert secrets.read(machine.root, "db", "passwd") == "hidden"
    assert (secrets.secrets_dir(machine.root) / "db/passwd").stat().st_mode & 0o777 == 0o600

    secrets.write(machine.root, "db", "passwd", "changed")
    machine.running = "Heartbeat"
    ask(machine, Stop("Heartbeat"))
    assert machine.root.path(f"{PACEMAKER_SECRETS}/db/passwd").read_text() == "changed\n"


def test_a_manager_keeps_running_if_its_secrets_cannot_be_copied(machine):
    machine.write(f"{PACEMAKER_SECRETS}/db/passwd", "hidden\n")
    machine.write("/var/lib/heartbeat/lrm", "a file in the way")
    with pytest.raises(ClientError) as failure:
        ask(machine, Stop("Pacemaker"))
    assert (failure.value.code, machine.running) == (Exit.IO_ERROR, "Pacemaker")


@pytest.mark.parametrize(
    ("before", "after"), [("heartbeat.service", {"pacemaker.service"}), ("corosync.service", {"corosync.service"})]
)
def test_pacemaker_starts_at_boot_only_if_heartbeat_did(machine, before, after):
    machine.enabled = {before}
    ask(machine, Switch("Pacemaker"))
    assert machine.enabled == after


def test_pacemaker_gets_the_drop_ins_that_it_will_remove(machine):
    for name in ("web.service.d/50-pacemaker", "web.service.d/zz-heartbeat", "db.service.d/50-heartbeat",
                 "data.mount.d/50-pacemaker", "data.mount.d/zz-heartbeat", "other.mount.d/50-pacemaker"):  # fmt: skip
        machine.write(f"/run/systemd/system/{name}.conf", name.partition("/")[2])
    for _ in range(2):
        ask(machine, Switch("Pacemaker"))
        assert machine.drop_ins == {
            "web.service.d/50-pacemaker": "50-pacemaker\nzz-heartbeat", "db.service.d/50-pacemaker": "50-heartbeat",
            "other.mount.d/50-pacemaker": "50-pacemaker",
        }  # fmt: skip


def test_only_a_stopped_connection_is_tried(machine):
    machine.cib_xml.write_bytes(idle_cib())
    for name in ("r1", "deleted"):
        ask(machine, model.TryConnection(name))
    assert machine.tried == []
    machine.cib_xml.write_bytes(idle_cib().replace(b'operation="start"', b'operation="stop"'))
    ask(machine, model.TryConnection("r1"))
    assert machine.tried == ["r1"]


def test_a_node_in_a_root_directory_serves_nothing(tmp_path):
    root = Root(str(tmp_path))
    assert "only a machine's own node" in node.Node(root).answer(msgspec.json.encode(Store(RECORD)))
    assert not any(tmp_path.iterdir())


def test_only_root_may_move_a_cluster(monkeypatch):
    monkeypatch.setattr(os, "geteuid", lambda: 1000)
    with pytest.raises(ClientError, match="only root"):
        node.require_own_machine(Root(""))


class ClusterOfMachines(FakeCluster):
    """The real node side serves each request, and the fake cluster follows its manager."""

    def __init__(self, folder):
        super().__init__(folder)
        self.machines = {name: FakeMachine(folder / name) for name in NODES}
        for each in self.machines.values():
            each.cib_xml.symlink_to(self.path)

    def serve(self, name, request):
        machine = self.machines[name]
        if isinstance(request, model.Check):
            return super().serve(name, request)
        answer = ask(machine, request)
        if machine.running != self.managers[name]:
            super().serve(name, Start(machine.running) if machine.running else Stop(self.managers[name]))
            if machine.running and state_of(machine).has_start_state:
                self.set_standby(name, True)
        return answer

    def is_with(self, manager):
        states = [(each.running, each.provider, state_of(each).record) for each in self.machines.values()]
        return states == [(manager, manager, None)] * len(NODES) and b"maintenance-mode" not in self.path.read_bytes()


@pytest.mark.parametrize("then", OTHER)
def test_a_move_whose_start_has_failed_on_one_node_goes_on_or_back(tmp_path, then):
    cluster = ClusterOfMachines(tmp_path)
    cluster.machines["n2"].cannot_start = True
    with pytest.raises(ClientError, match="'systemctl start' failed"):
        cluster.move("Heartbeat")
    assert cluster.managers == {"n1": "Heartbeat", "n2": None}
    cluster.machines["n2"].cannot_start = False
    cluster.move(then, on="n2")
    assert cluster.is_with(then)
    assert then == "Heartbeat" or cluster.machines["n1"].root.path(CRM_MON).read_text() == "Pacemaker's"


def test_a_remote_node_that_refuses_the_key_keeps_the_cluster_in_maintenance(tmp_path):
    cluster = ClusterOfMachines(tmp_path)
    for each in cluster.machines.values():
        each.has_wrong_key = True
    with pytest.raises(ClientError, match="cannot connect to the remote node r1"):
        cluster.move("Heartbeat")
    assert maintenance.is_on(cluster.cib, None) and not maintenance.has_overrides(cluster.cib)


def test_a_nodes_start_state_does_not_put_it_into_standby(tmp_path):
    cluster = ClusterOfMachines(tmp_path)
    cluster.machines["n2"].write("/etc/default/pacemaker", "PCMK_node_start_state=standby\n")
    cluster.move("Heartbeat")
    assert cluster.is_with("Heartbeat") and cluster.cib.xpath("//nvpair[@name='standby']/@value") == ["off"]
