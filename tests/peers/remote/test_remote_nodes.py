# SPDX-License-Identifier: GPL-2.0-or-later
"""Three cluster nodes and two remote nodes under faults, judged by the agents' own records.

Every test begins with `service` and the promoted `db` on r1, and ends with a check that no two instances overlapped.
"""

import json
import re
import signal
import socket
import threading
import xml.etree.ElementTree as ET

import pytest

from ha.remote.core.connection import UNMONITORED_AFTER_MS
from tests.lab import remoted
from tests.lab.hosts import now, wait_until
from tests.real.support import remote_lab

RESOURCES = """
<primitive id="service" class="ocf" provider="lab" type="probe">
  <operations><op id="service-monitor" name="monitor" interval="1s" timeout="20s"/></operations>
</primitive>
<clone id="db-clone">
  <meta_attributes id="db-meta"><nvpair id="db-promotable" name="promotable" value="true"/></meta_attributes>
  <primitive id="db" class="ocf" provider="lab" type="replica"><operations>
    <op id="db-monitor" name="monitor" interval="3s" timeout="20s"/>
    <op id="db-monitor-promoted" name="monitor" interval="2s" timeout="20s" role="Promoted"/>
  </operations></primitive>
</clone>"""
ONLY_REMOTE = """<rsc_location id="{0}-remote" rsc="{0}"><rule id="{0}-rule" score="-INFINITY">
<expression id="{0}-kind" attribute="#kind" operation="ne" value="remote"/></rule></rsc_location>"""
WITH_SERVICE = '<rsc_colocation id="together" rsc="db-clone" rsc-role="Promoted" with-rsc="service" score="INFINITY"/>'


@pytest.fixture(scope="module")
def cluster():
    with remote_lab.running() as cluster, cluster.logs_on_failure():
        cluster.connect()
        cluster.load(RESOURCES, ONLY_REMOTE.format("service") + ONLY_REMOTE.format("db-clone") + WITH_SERVICE)
        cluster.wait(lambda: cluster.lab.running("service"), "the service runs")
        yield cluster


@pytest.fixture
def c(cluster):
    with cluster.logs_on_failure():
        cluster.repair()
        cluster.move("service", "r1")
        wait_for_services(cluster, "r1")
        cluster.since = now()
        yield cluster
        cluster.judge.judge_history()


def role(host):
    path = host.path("/run/probe/db.role")
    return path.read_text().strip() if host.is_on and path.exists() else None


def wait_for_services(c, name):
    c.wait(lambda: c.lab.running("service") == [name] and role(c.lab[name]) == "promoted", f"all runs on {name}")
    c.settle()


def connection_host(c, place="any"):
    """Return the connection host of r1, after moving the connection to the DC or away from it."""
    if place != "any":
        dc = c.stack.dc()
        c.move("r1", dc if place == "dc" else next(name for name in c.lab.hosts if name != dc))
    return c.lab[c.location("r1")]


def observe_from_another(c, host):
    c.observer = next(other for other in c.lab if other is not host)


def wait_for_new_connection(c, former):
    c.wait(lambda: c.location("r1") not in (None, former.name) and "r1" in c.online(), "r1 has another connection host")


def assert_undisturbed(c, powered_off=()):
    """Check that nothing has restarted, and that the cluster still notices a failure on r1."""
    c.settle()
    assert c.changes(c.since) == []
    assert c.powered_off(c.since) == set(powered_off)
    assert c.run("crm_attribute --node r1 --name master-db --lifetime reboot --query --quiet").stdout.strip() == "10"
    crashed = now()
    c.lab["r1"].run("kill -9 $(cat /run/probe/service.pid)")
    c.lab.wait_event(crashed, "start", "service", timeout=remote_lab.TIMEOUT_S)
    c.settle()
    assert c.powered_off(c.since) == set(powered_off)


def test_a_primitive_and_a_promotable_clone_run_on_remote_nodes(c):
    assert (role(c.lab["r1"]), role(c.lab["r2"])) == ("promoted", "unpromoted")
    assert c.location("service") == "r1"
    assert c.status().find("resources//resource[@id='db'][@role='Promoted']/node").get("name") == "r1"
    status = json.loads(c.run("ha status --output-as json").stdout)
    assert [each for each in status["problems"] if "check" in each] == []
    assert any("on r1, r2 are registered" in text for text in status["unchecked"]), status["unchecked"]
    assert_undisturbed(c)


def test_migration_of_the_connection_restarts_nothing(c):
    for name in (*c.lab.hosts, "n1"):
        c.move("r1", name)
    assert_undisturbed(c)


@pytest.mark.parametrize("number", [signal.SIGKILL, signal.SIGSTOP], ids=lambda number: number.name)
@pytest.mark.parametrize(
    ("worker", "place"),
    [
        ("connectd", "other"),
        ("lrmd", "other"),
        ("crmd", "other"),
        ("crmd", "dc"),
        ("rmd", "other"),
    ],
)
def test_the_death_of_a_worker_restarts_nothing(c, worker, place, number):
    host = connection_host(c, place)
    title = f"ha-{worker} {host.name}"
    (process,) = host.processes(title)
    process.signal(number)
    c.wait(lambda: not process.alive() and host.processes(title), f"{worker} is replaced")
    c.stack.wait_ready()
    assert_undisturbed(c)
    assert c.location("r1") == host.name


def test_a_changed_parameter_reloads_a_resource_on_a_remote_node(c):
    def operation():
        query = "//node_state[@uname='r1']//lrm_rsc_op[@id='tuned_last_0']"
        return ET.fromstring(c.run(["cibadmin", "--query", "--xpath", query]).stdout)

    c.load(
        '<primitive id="tuned" class="ocf" provider="pacemaker" type="Dummy"/>',
        '<rsc_location id="tuned-home" rsc="tuned" node="r1" score="INFINITY"/>',
    )
    c.settle()
    digest = operation().get("op-digest")
    logged = len(c.lab["r1"].read(remoted.LOG))
    c.run("crm_resource -r tuned --set-parameter fake --parameter-value changed")
    c.settle()
    assert operation().get("op-digest") != digest
    assert re.findall(r"executing - rsc:tuned action:(\S+)", c.lab["r1"].read(remoted.LOG)[logged:]) == ["reload-agent"]
    c.run("ha resource delete tuned")
    assert_undisturbed(c)


def test_a_reload_restarts_nothing(c):
    host = connection_host(c)
    (process,) = host.processes(f"ha-connectd {host.name}")
    host.run(["rmd", "--reload"])
    c.wait(lambda: not process.alive(), "connectd is replaced")
    c.stack.wait_ready()
    assert_undisturbed(c)


@pytest.mark.parametrize("place", ["other", "dc"])
def test_power_loss_of_the_connection_host_restarts_nothing(c, place):
    host = connection_host(c, place)
    host.power_off()
    wait_for_new_connection(c, host)
    assert_undisturbed(c, [host.name])


def test_shutdown_of_the_connection_host_restarts_nothing(c):
    host = connection_host(c)
    observe_from_another(c, host)
    c.stack.stop(host)
    host.power_off()
    wait_for_new_connection(c, host)
    assert_undisturbed(c, [host.name])


def test_power_loss_of_the_connection_host_during_a_start_gives_one_instance(c):
    """The start goes on in pacemaker-remoted, while the cluster comes to prefer the other remote node."""
    c.move("r2", connection_host(c, "dc").name)
    host = c.lab[c.location("r2")]
    observe_from_another(c, host)
    c.lab["r2"].write("/run/probe/service.delay", "12\n")
    try:
        c.run("crm_resource --move -r service --node r2")
        c.lab.wait_event(c.since, "start", "service", "r2")
        host.power_off()
        c.stack.wait_ready()
        c.run("crm_resource --move -r service --node r1")
        c.lab.wait_event(c.since, "start", "service", "r1")
        wait_for_services(c, "r1")
    finally:
        c.lab["r2"].run("rm /run/probe/service.delay")
        c.run("crm_resource --clear -r service")
    assert c.powered_off(c.since) == {host.name}


def test_power_loss_of_all_cluster_nodes_restarts_nothing(c):
    for host in c.lab:
        host.power_off()
    c.repair()
    wait_for_services(c, "r1")
    assert [change for change in c.changes(c.since) if "promoted" not in change] == []


def test_connectd_exits_when_it_is_unused(c):
    host = connection_host(c)
    other = next(name for name in c.lab.hosts if name != host.name)
    c.move("r1", other)
    c.move("r2", other)
    wait_until(lambda: not host.processes(f"ha-connectd {host.name}"), 120, every=1, what="connectd exits")
    assert "connectd" not in host.run("ha status", check=False).stdout
    c.move("r1", host.name)
    assert_undisturbed(c)


@pytest.mark.gate
def test_a_remote_host_without_power_is_fenced_before_its_resources_move(c):
    c.lab["r1"].power_off()
    wait_for_services(c, "r2")
    assert (c.lab.shared / "fence-done-r1").exists()
    assert max(at for at, host in c.rack.deaths if host == "r1") < c.lab.events(c.since)[0].at
    assert sorted(c.changes(c.since)) == ["start db-promoted r2", "start service r2"]
    assert "r1" not in c.online()


def test_a_remote_host_that_is_partitioned_from_all_is_fenced(c):
    c.lab.partition(["r1"])
    wait_for_services(c, "r2")
    assert c.powered_off(c.since) == {"r1"}


@pytest.mark.parametrize("place", ["other", "dc"])
def test_a_connection_host_that_is_partitioned_from_the_cluster_only_is_fenced(c, place):
    """Without quorum, the host may stop the resources on r1 before it is fenced."""
    host = connection_host(c, place)
    observe_from_another(c, host)
    others = [name for name in c.lab.hosts if name != host.name]
    c.lab.cut([host.name], others)
    c.lab.cut(others, [host.name])
    wait_for_new_connection(c, host)
    c.settle()
    (home,) = c.wait(lambda: c.lab.running("service"), "the service runs")
    wait_for_services(c, home)
    assert c.powered_off(c.since) == {host.name}


def test_a_remote_host_that_is_partitioned_from_its_connection_host_only_is_fenced(c):
    host = connection_host(c)
    c.lab.cut([host.name], ["r1"])
    c.lab.cut(["r1"], [host.name])
    wait_for_services(c, "r2")
    assert c.powered_off(c.since) == {"r1"}


def test_a_crash_of_the_daemon_gets_its_host_fenced(c):
    remoted.stop(c.lab["r1"], signal.SIGKILL)
    wait_for_services(c, "r2")
    assert c.powered_off(c.since) == {"r1"}


def test_standby_moves_the_resources(c):
    c.run("crm_standby --node r1 --update on")
    try:
        wait_for_services(c, "r2")
        assert role(c.lab["r1"]) is None
    finally:
        c.run("crm_standby --node r1 --delete")
    c.wait(lambda: role(c.lab["r1"]) == "unpromoted", "db runs on r1 again")
    assert not c.powered_off(c.since)


def test_maintenance_leaves_a_failed_resource_alone(c):
    c.run("crm_attribute --node r1 --name maintenance --update true")
    try:
        c.settle()
        c.lab["r1"].run("kill -9 $(cat /run/probe/service.pid)")
        with pytest.raises(TimeoutError):
            c.lab.wait_event(c.since, timeout=4)  # not even a monitor, which would record the failure
    finally:
        c.run("crm_attribute --node r1 --name maintenance --delete")
    c.lab.wait_event(c.since, "start", "service", timeout=remote_lab.TIMEOUT_S)
    assert not c.powered_off(c.since)


def test_the_daemon_may_be_restarted_in_maintenance_mode(c):
    c.run("crm_attribute --name maintenance-mode --update true")
    try:
        c.settle()
        remoted.stop(c.lab["r1"])
        with pytest.raises(TimeoutError):
            c.lab.wait_event(c.since, timeout=UNMONITORED_AFTER_MS / 1000)
        remoted.start(c.lab["r1"])
    finally:
        c.run("crm_attribute --name maintenance-mode --delete")
    assert_undisturbed(c)


def set_connection_role(c, target_role):
    c.run(f"crm_resource -r r1 --meta --set-parameter target-role --parameter-value {target_role}")


@pytest.fixture
def stopped(c):
    """Stop the connection resource of r1 for the test. Afterwards r1 has its daemon and key again."""
    set_connection_role(c, "Stopped")
    try:
        wait_for_services(c, "r2")
        yield c
    finally:
        set_connection_role(c, "Stopped")
        c.run("crm_resource --cleanup")  # with the failed starts on record, r1 would be fenced as unrecoverable
        c.settle()
        c.lab["r1"].power_on()
        remoted.stop(c.lab["r1"])
        for host in c.lab.all_hosts.values():
            remoted.install_key(host)
        remoted.start(c.lab["r1"])
        set_connection_role(c, "Started")


def test_stopping_the_connection_shuts_the_node_down(stopped):
    assert role(stopped.lab["r1"]) is None and "r1" not in stopped.online()
    assert stopped.run("crm_attribute -N r1 -n master-db -l reboot --query", check=False).returncode != 0
    assert not stopped.powered_off(stopped.since)


def assert_start_fails(c, cause):
    set_connection_role(c, "Started")
    c.wait(lambda: cause in c.run("crm_mon -1").stdout, f"crm_mon shows: {cause}")
    assert cause in " ".join(c.run("ha status", check=False).stdout.split())
    set_connection_role(c, "Stopped")
    c.settle()
    assert c.lab.running("service") == ["r2"]


def test_the_status_names_a_wrong_key(stopped):
    remoted.stop(stopped.lab["r1"])
    remoted.install_key(stopped.lab["r1"], b"another key")
    remoted.start(stopped.lab["r1"])
    assert_start_fails(stopped, "the key (authkey) differs")


def test_the_status_names_a_key_that_only_root_can_read(stopped):
    for host in stopped.lab:
        host.run(["chmod", "600", remoted.KEY_FILE])
    assert_start_fails(stopped, "give the group haclient read access")


def test_the_status_names_a_closed_port(stopped):
    remoted.stop(stopped.lab["r1"])
    assert_start_fails(stopped, "pacemaker-remoted is not running")


def test_the_status_names_another_service(stopped):
    def greet():
        while True:
            try:
                with listener.accept()[0] as connection:
                    connection.recv(4096)
                    connection.sendall(b"HTTP/1.1 400 Bad Request\r\n\r\n")
            except OSError:
                return

    remoted.stop(stopped.lab["r1"])
    with stopped.lab["r1"].network():
        listener = socket.create_server(("", remoted.PORT))
    threading.Thread(target=greet, daemon=True).start()
    with listener:
        try:
            assert_start_fails(stopped, "does not answer with TLS")
        finally:
            listener.shutdown(socket.SHUT_RDWR)
