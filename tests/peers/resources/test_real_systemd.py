# SPDX-License-Identifier: GPL-2.0-or-later
"""Class systemd with a real lrmd, a real dbus-daemon and a real systemd."""

from __future__ import annotations

import os
import shutil
import signal
import subprocess
from pathlib import Path

import pytest

from ha.config.agents import Agent, AgentError, installed_catalog
from ha.lrm.io.unit_drop_ins import write_stop_limit
from ha.lrm.msg import Account, GetAccount, OperationResult
from tests.real.support.fake_systemd import bus
from tests.real.support.lrm_node import lrm_node
from tests.real.support.rmd_node import alive
from tests.real.support.user_systemd import user_systemd
from tests.real.support.waiting import wait_for

pytestmark = pytest.mark.gate

SLEEP = "ExecStart=/bin/sleep 1000"


@pytest.fixture
def address(short_path, monkeypatch):
    with bus(short_path) as (address, _):
        monkeypatch.setenv("DBUS_SYSTEM_BUS_ADDRESS", address)
        yield address


@pytest.fixture
def node(short_path, address):
    with lrm_node(short_path) as node:
        yield node


@pytest.fixture
def drop_ins(node):
    return node.root.path("/run/systemd/system")


@pytest.fixture
def systemd(short_path, address, drop_ins):
    with user_systemd(short_path, address, drop_ins) as systemd:
        yield systemd


def add_script(systemd, script, settings):
    """Add web.service. Its script writes the pid of interest to $1; return a function that waits for that pid."""
    program, pid_file = systemd.units / "web.sh", systemd.units.parent / "web.pid"
    program.write_text(script)
    systemd.add("web", f"ExecStart=/bin/sh {program} {pid_file}\n{settings}")
    return lambda: int(wait_for(lambda: pid_file.exists() and pid_file.read_text(), "the service runs"))


def run_all(node, operation, names):
    node.crmd.send(*(node.order(operation, name, "systemd", id=name) for name in names))
    return [node.crmd.receive(OperationResult, timeout_s=60) for _ in names]


@pytest.mark.parametrize("kind", ["systemd", "service"])
def test_a_unit_whose_file_was_removed_is_stopped(node, systemd, kind):
    systemd.add("web", SLEEP)
    assert node.run("start", "web", kind).rc == 0
    pid = systemd.get("web.service", "MainPID")
    (systemd.units / "web.service").unlink()
    systemd.call("Reload")
    assert node.run("monitor", "web", kind).rc == 0
    assert node.run("stop", "web", kind).rc == 0
    assert not alive(pid)


IGNORES_TERM = "trap '' TERM; echo $$ >$1; exec sleep 1000"
STUBBORN_CHILD = "trap '' TERM; sleep 1000 & trap - TERM; echo $! >$1; exec sleep 1000"
DAEMON = "sleep 1000 & echo $! >$1"
SURVIVORS = {
    "no SIGKILL": (IGNORES_TERM, "SendSIGKILL=no"),
    "no SIGKILL, a child": (STUBBORN_CHILD, "SendSIGKILL=no"),
    "no SIGKILL, mixed": (STUBBORN_CHILD, "SendSIGKILL=no\nKillMode=mixed"),
    "no SIGKILL, main process": (IGNORES_TERM, "SendSIGKILL=no\nKillMode=process"),
    "nothing is killed": (IGNORES_TERM, "KillMode=none"),
    "init script": (DAEMON, "Type=forking\nKillMode=process\nGuessMainPID=no\nRemainAfterExit=yes"),
    "launcher": (DAEMON, "Type=oneshot\nKillMode=process\nRemainAfterExit=yes"),
    "unknown main process": (DAEMON, "Type=forking\nKillMode=process\nGuessMainPID=no"),
}


@pytest.mark.parametrize(("script", "settings"), SURVIVORS.values(), ids=SURVIVORS.keys())
def test_a_unit_is_not_stopped_while_its_service_runs(node, systemd, script, settings):
    service = add_script(systemd, script, f"TimeoutStopSec=50ms\n{settings}")
    assert node.run("start", "web", "systemd").rc == 0
    pid = service()
    assert node.run("stop", "web", "systemd", timeout_ms=700).rc == 1
    systemd.call("Reload")
    result = node.run("monitor", "web", "systemd")
    assert (result.rc, f"process {pid}" in result.exit_reason) == (1, True)
    os.kill(pid, signal.SIGKILL)
    assert node.run("stop", "web", "systemd").rc == 0
    assert node.run("monitor", "web", "systemd").rc == 7


@pytest.mark.parametrize("kind", ["systemd", "service"])
def test_a_failed_stop_leaves_evidence_of_the_units_processes(node, systemd, kind):
    service = add_script(systemd, IGNORES_TERM, "SendSIGKILL=no")
    assert node.run("start", "web", kind).rc == 0
    pid = service()
    assert node.run("stop", "web", kind, timeout_ms=700).status == "timeout"
    (evidence,) = (node.root.state_dir / "evidence").iterdir()
    assert "stop of r1 failed: timeout" in evidence.read_text()
    assert f"--- process {pid}: sleep 1000" in evidence.read_text()


def test_a_stop_waits_for_a_service_that_outlasts_systemds_timeout(node, systemd):
    script = "trap 'sleep 1; exit' TERM; echo $$ >$1; sleep 1000 & wait"
    service = add_script(systemd, script, "TimeoutStopSec=50ms\nSendSIGKILL=no")
    assert node.run("start", "web", "systemd").rc == 0
    pid = service()
    assert node.run("stop", "web", "systemd").rc == 0
    assert not alive(pid)


@pytest.mark.parametrize(("settings", "survives"), [("KillMode=process", True), ("TimeoutStopSec=50ms", False)])
def test_ordinary_units_stop(node, systemd, settings, survives):
    """The sessions of ssh and the jobs of cron may stay. A stop that needed SIGKILL has worked too."""
    child = add_script(systemd, STUBBORN_CHILD, settings)
    assert node.run("start", "web", "systemd").rc == 0
    pid = child()
    assert node.run("stop", "web", "systemd").rc == 0
    assert node.run("monitor", "web", "systemd").rc == 7
    assert alive(pid) == survives


HANGS = "/bin/sleep 1000"


@pytest.mark.parametrize(
    "settings",
    [
        "",
        f"ExecStop={HANGS}\nExecStopPost={HANGS}\nTimeoutStopSec=infinity",
        "TimeoutStopFailureMode=abort\nWatchdogSignal=SIGTERM\nTimeoutAbortSec=60",
    ],
)
def test_systemd_kills_a_unit_before_its_stop_times_out(node, systemd, drop_ins, settings):
    """The cluster has not started the unit, so it has no drop-in yet."""
    service = add_script(systemd, IGNORES_TERM, settings)
    start_by_hand(systemd, "web.service")
    pid, own_limit = service(), systemd.get("web.service", "TimeoutStopUSec")
    result = node.run("stop", "web", "systemd", timeout_ms=10_000)
    assert (result.rc, alive(pid), result.exec_ms >= 7_500) == (0, False, True)
    assert not list(drop_ins.iterdir())
    wait_for(lambda: systemd.get("web.service", "TimeoutStopUSec") == own_limit, "the unit has its own limit again")


@pytest.mark.parametrize("settings", ["ExecStart=/bin/true\nRemainAfterExit=yes", f"{SLEEP}\nKillMode=none"])
def test_a_stop_command_is_not_cut_short_if_only_it_ends_the_service(node, systemd, settings):
    systemd.add("web", f"{settings}\nExecStop={HANGS}")
    assert node.run("start", "web", "systemd").rc == 0
    assert node.run("stop", "web", "systemd", timeout_ms=2_000).status == "timeout"
    assert systemd.get("web.service", "SubState", "Unit") == "stop"


def test_the_limit_is_never_raised(node, systemd):
    add_script(systemd, IGNORES_TERM, "TimeoutStopSec=50ms\nSendSIGKILL=no")
    assert node.run("start", "web", "systemd").rc == 0
    reloads = systemd.reloads()
    assert node.run("stop", "web", "systemd", timeout_ms=2_000).status == "timeout"
    assert systemd.reloads() == reloads


def test_the_advice_follows_the_limit_in_effect_but_not_our_drop_in(node, systemd, drop_ins):
    def advice(name):
        return [each.timeout for each in installed_catalog(node.root).advised_actions(Agent("systemd", "", name))][1]

    for name, limit in (("usual", ""), ("short", "1500ms"), ("endless", "infinity"), ("edited", "5s")):
        (drop_ins / f"{name}.service").write_text(f"[Service]\n{SLEEP}\n{limit and f'TimeoutStopSec={limit}'}\n")
    (drop_ins / "edited.service.d").mkdir()
    (drop_ins / "edited.service.d/override.conf").write_text("[Service]\nTimeoutStopSec=3min\n")
    assert [advice(name) for name in ("usual", "short", "endless", "edited")] == ["100s", "12s", "300s", "190s"]
    (drop_ins / "extensible.service").write_text(f"[Service]\nType=notify\n{SLEEP}\nTimeoutStopSec=5s\n")
    assert advice("extensible") == "100s"
    write_stop_limit(drop_ins, "edited.service", 1_000)
    systemd.call("Reload")
    assert isinstance(installed_catalog(node.root).stop_limit_ms(Agent("systemd", "", "edited")), AgentError)


GENERATED = SURVIVORS["init script"][1]


@pytest.mark.parametrize("kind", ["systemd", "service"])
def test_a_forking_unit_without_its_daemon_has_failed_until_its_restart(node, systemd, kind):
    daemon = add_script(systemd, "setsid sleep 1000 & echo $! >$1", f"{GENERATED}\nKillMode=control-group")
    assert node.run("start", "web", kind).rc == 0
    pid = daemon()
    wait_for((node.root.run_dir / "units-with-daemon/web.service").exists, "lrmd knows the daemon without a monitor")
    assert node.run("monitor", "web", kind).rc == 0
    os.kill(pid, signal.SIGKILL)
    wait_for(lambda: not alive(pid), "the daemon has exited")
    result = node.run("monitor", "web", kind)
    assert (result.rc, "its daemon has exited" in result.exit_reason) == (1, True)
    node.kill()
    node.start()
    assert node.run("monitor", "web", kind).rc == 1
    systemd.call("RestartUnit", "ss", "web.service", "replace")
    wait_for(lambda: node.run("monitor", "web", kind).rc == 0, "the failure ends")
    assert node.run("stop", "web", kind).rc == 0
    assert not any((node.root.run_dir / "units-with-daemon").iterdir())


@pytest.mark.parametrize(
    ("script", "settings"),
    [("sleep 1.5 & echo $! >$1", GENERATED), ("setsid sleep 1.5 & echo $! >$1", SURVIVORS["launcher"][1])],
    ids=["init script", "oneshot"],
)
def test_a_helper_that_lingers_is_no_daemon(node, systemd, script, settings):
    helper = add_script(systemd, script, settings)
    assert node.run("start", "web", "systemd").rc == 0
    pid = helper()
    assert node.run("monitor", "web", "systemd").rc == 0
    wait_for(lambda: not alive(pid), "the helper has exited")
    assert node.run("monitor", "web", "systemd").rc == 0


NEVER_ACTIVE = {
    "unmet condition": (SLEEP, "ConditionPathExists=/nonexistent"),
    "missing program": ("ExecStart=/nonexistent", ""),
    "missing program, idle": ("Type=idle\nExecStart=/nonexistent", ""),
    "oneshot": ("Type=oneshot\nExecStart=/bin/true", ""),
    "no ExecStart": ("", ""),
}


@pytest.mark.parametrize(("service", "unit"), NEVER_ACTIVE.values(), ids=NEVER_ACTIVE.keys())
def test_a_start_fails_unless_the_unit_is_active(node, systemd, service, unit):
    systemd.add("web", service, unit)
    assert node.run("start", "web", "systemd").rc == 1
    assert node.run("stop", "web", "systemd").rc == 0


@pytest.mark.parametrize("has_file", [True, False])
def test_a_queued_start_holds_back_a_probe_and_is_cancelled_by_a_stop(node, systemd, has_file):
    systemd.add("slow", "Type=oneshot\nExecStart=/bin/sleep 1000", "Before=web.service")
    systemd.add("web", SLEEP)
    for unit in ("slow.service", "web.service"):
        systemd.call("StartUnit", "ss", unit, "replace")
    if not has_file:
        (systemd.units / "web.service").unlink()
        systemd.call("Reload")
    node.crmd.send(node.order("monitor", "web", "systemd"))

    def obstacle():
        node.crmd.send(GetAccount(serial=1))
        return node.crmd.receive(Account).operations[0].obstacle

    assert (
        wait_for(obstacle, "the probe is retried")
        == "web.service is in state inactive, and systemd has a job to start it"
    )
    assert node.run("stop", "web", "systemd").rc == 0
    assert [job[1] for job in systemd.call("ListJobs")[0]] == ["slow.service"]


def test_a_template_without_instance_is_not_installed(node, systemd):
    systemd.add("web@", SLEEP)
    assert [node.run(operation, "web@", "systemd").rc for operation in ("monitor", "start", "stop")] == [5, 5, 0]
    assert [node.run(operation, "web@a", "systemd").rc for operation in ("monitor", "start", "stop")] == [7, 0, 0]


def test_the_drop_in_wins_over_systemctl_edit(node, systemd):
    systemd.add("web", SLEEP)
    (systemd.units / "web.service.d").mkdir()
    (systemd.units / "web.service.d/override.conf").write_text("[Service]\nRestart=always\n")
    assert node.run("start", "web", "systemd").rc == 0
    assert systemd.get("web.service", "Restart") == "no"


def test_the_drop_in_of_release_0_1_0_is_removed_and_reloaded_before_lrmd_exits(node, systemd, drop_ins):
    systemd.add("web", f"{SLEEP}\nRestart=always")
    (drop_ins / "web.service.d").mkdir()
    (drop_ins / "web.service.d/50-heartbeat.conf").write_text("[Service]\nRestart=no\n")
    systemd.call("RefUnit", "s", "web.service")  # stays loaded, as an enabled unit does
    systemd.call("StartUnit", "ss", "web.service", "replace")
    assert systemd.get("web.service", "Restart") == "no"
    assert node.run("stop", "web", "systemd").rc == 0
    node.stop()
    assert not (drop_ins / "web.service.d").exists()
    assert systemd.get("web.service", "Restart") == "always"


def add_logging(systemd, name, unit="", stop_s=0):
    """Add a service that appends its name to a file when it has stopped. Return a function that reads the names."""
    log = systemd.units.parent / "stopped"
    log.touch()
    systemd.add(name, f"{SLEEP}\nExecStop=/bin/sh -c 'sleep {stop_s}; echo {name} >>{log}'", unit)
    return lambda: log.read_text().split()


def start_by_hand(systemd, *units):
    for unit in units:
        systemd.call("StartUnit", "ss", unit, "replace")
        wait_for(lambda unit=unit: systemd.get(unit, "ActiveState", "Unit") == "active", f"{unit} runs")


def run_node_unit(systemd, name="heartbeat", unit=""):
    """Start a unit that stands for the cluster node. Like the node while it has resources, it does not stop."""
    systemd.add(name, f"{SLEEP}\nExecStop=/bin/sleep 1000\nTimeoutStopSec=infinity", unit)
    start_by_hand(systemd, f"{name}.service")


def shut_down(systemd, *units):
    """Queue irreversible stop jobs for the units in one transaction, as a reboot does."""
    (systemd.units / "down.target").write_text(f"[Unit]\nConflicts={' '.join(units)}\nAfter={' '.join(units)}\n")
    systemd.call("StartUnit", "ss", "down.target", "replace-irreversibly")


def run_soon(node, operation, name):
    return node.run(operation, name, "systemd", id=name, timeout_ms=10_000).rc


@pytest.mark.parametrize("method", ["StopUnit", "RestartUnit"])
@pytest.mark.parametrize("node_unit", ["heartbeat", "pacemaker"])
def test_units_start_and_stop_while_systemd_stops_the_node(node, systemd, node_unit, method):
    run_node_unit(systemd, node_unit)
    stopped = add_logging(systemd, "web")
    assert run_soon(node, "start", "web") == 0
    systemd.call(method, "ss", f"{node_unit}.service", "replace")
    assert [run_soon(node, operation, "web") for operation in ("stop", "start", "restart", "stop")] == [0] * 4
    assert stopped() == ["web"] * 3


def test_at_a_reboot_each_unit_waits_for_its_stop_by_the_cluster(node, systemd, drop_ins):
    """systemd's own order is the opposite. The units were started by the cluster, by hand, and by Pacemaker."""
    run_node_unit(systemd)
    stopped = add_logging(systemd, "ours")
    add_logging(systemd, "found", "After=ours.service")
    add_logging(systemd, "moved", "After=found.service")
    (drop_ins / "moved.service.d").mkdir()
    (drop_ins / "moved.service.d/50-pacemaker.conf").write_text("[Unit]\nBefore=pacemaker.service\n")
    assert run_soon(node, "start", "ours") == 0
    start_by_hand(systemd, "found.service", "moved.service")
    assert [run_soon(node, "monitor", name) for name in ("found", "moved")] == [0, 0]
    wait_for(lambda: "heartbeat.service" in systemd.get("moved.service", "Before", "Unit"), "systemd has reloaded")
    names = ["ours", "found", "moved"]
    shut_down(systemd, "heartbeat.service", *(f"{name}.service" for name in names))
    for count, name in enumerate(names, start=1):
        assert run_soon(node, "stop", name) == 0
        systemd.call("Reload")
        assert stopped() == names[:count]
    assert not list(drop_ins.iterdir())


def test_a_unit_that_was_found_running_keeps_its_restart_setting(node, systemd):
    systemd.add("web", f"{SLEEP}\nRestart=always")
    start_by_hand(systemd, "web.service")
    assert run_soon(node, "monitor", "web") == 0
    wait_for(lambda: "heartbeat.service" in systemd.get("web.service", "Before", "Unit"), "systemd has reloaded")
    assert systemd.get("web.service", "Restart") == "always"


def test_pacemaker_can_undo_the_ordering_before_its_unit_after_a_move_back(node, systemd, drop_ins):
    systemd.add("web", SLEEP)
    assert run_soon(node, "start", "web") == 0
    (drop_ins / "web.service.d/50-pacemaker.conf").unlink()
    systemd.call("Reload")
    assert "pacemaker.service" not in systemd.get("web.service", "Before", "Unit")


MOMENTS = ("never", "before", "during", "reboot")


@pytest.mark.parametrize(
    ("dependency", "moment"),
    [(dependency, moment) for dependency in ("Requires", "BindsTo", "PartOf") for moment in MOMENTS],
)
def test_dependants_stop_first_whenever_the_node_stops(node, systemd, dependency, moment):
    """`app` is a resource too, so systemd holds its stop back as well."""
    run_node_unit(systemd)
    stopped = add_logging(systemd, "db")
    add_logging(systemd, "app", f"{dependency}=db.service\nAfter=db.service", stop_s=0.3)
    add_logging(systemd, "proxy", f"{dependency}=app.service\nAfter=app.service", stop_s=0.6)
    assert [result.rc for result in run_all(node, "start", ["db", "app"])] == [0, 0]
    start_by_hand(systemd, "proxy.service")
    if moment == "before":
        systemd.call("StopUnit", "ss", "heartbeat.service", "replace")
    elif moment == "reboot":
        shut_down(systemd, "heartbeat.service", "db.service")
    node.crmd.send(node.order("stop", "db", "systemd", id="db", timeout_ms=10_000))
    if moment == "during":
        wait_for(lambda: systemd.get("proxy.service", "ActiveState", "Unit") != "active", "the stop has begun")
        systemd.call("StopUnit", "ss", "heartbeat.service", "replace")
    assert node.crmd.receive(OperationResult, timeout_s=60).rc == 0
    assert stopped() == ["proxy", "app", "db"]


@pytest.mark.parametrize(
    ("unit", "section"),
    [("web.socket", "[Socket]\nListenStream=%t/web"), ("web.timer", "[Timer]\nOnActiveSec=1h"), ("web.target", "")],
)
def test_at_a_reboot_a_unit_does_not_wait_for_the_node_through_a_target(node, systemd, unit, section):
    """A real socket is ordered before sockets.target, and a mount before local-fs.target."""
    systemd.add("web", SLEEP)
    (systemd.units / unit).write_text(f"[Unit]\nDefaultDependencies=no\nBefore=early.target\n{section}\n")
    (systemd.units / "early.target").write_text(f"[Unit]\nDefaultDependencies=no\nRequires={unit}\n")
    assert run_soon(node, "start", unit) == 0
    run_node_unit(systemd, unit="Wants=early.target\nAfter=early.target")
    shut_down(systemd, "heartbeat.service", "early.target", unit)
    assert run_soon(node, "stop", unit) == 0
    assert systemd.get("early.target", "ActiveState", "Unit") == "active"


@pytest.mark.parametrize("scope", ["libpod-0123.scope", "libpod-conmon-0123.scope"])
def test_podmans_containers_outlive_the_node_at_shutdown(systemd, scope):
    shutil.copytree(Path(__file__).parents[3] / "init/libpod-.scope.d", systemd.units / "libpod-.scope.d")
    systemd.call("Reload")
    with subprocess.Popen(["cat"], stdin=subprocess.PIPE) as container:
        systemd.call("StartTransientUnit", "ssa(sv)a(sa(sv))", scope, "fail", [("PIDs", ("au", [container.pid]))], [])
        assert "heartbeat.service" in systemd.get(scope, "Before", "Unit")


@pytest.mark.release  # It needs 300 units.
def test_64_units_stop_within_the_default_timeout_among_300(node, systemd, drop_ins):
    names = [f"web{number}" for number in range(64)]
    for name in names:
        systemd.add(name, SLEEP)
    for number in range(300):
        systemd.add(f"other{number}", "Type=oneshot\nRemainAfterExit=yes\nExecStop=/bin/true")
    for number in range(300):
        systemd.call("StartUnit", "ss", f"other{number}.service", "replace")
    assert [result.rc for result in run_all(node, "start", names)] == [0] * 64
    pids = [systemd.get(f"{name}.service", "MainPID") for name in names]
    assert all(map(alive, pids))
    for_starts = systemd.reloads()
    assert 0 < for_starts < 64

    assert [(result.rc, result.status) for result in run_all(node, "stop", names)] == [(0, "done")] * 64
    assert not any(map(alive, pids))
    assert not list(drop_ins.iterdir())
    wait_for(lambda: systemd.reloads() > for_starts, "systemd forgets the drop-ins")
    node.stop()
    assert systemd.reloads() == for_starts + 1
