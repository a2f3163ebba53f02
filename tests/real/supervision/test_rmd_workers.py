# SPDX-License-Identifier: GPL-2.0-or-later
"""rmd with real workers that exit, freeze, crash or cannot be loaded."""

from __future__ import annotations

import os
import re
import signal
import sys
from pathlib import Path
from xmlrpc.client import Fault

import pytest

from ha.apphbd.io.realtime import HURRIED
from ha.apphbd.msg import Clients, GetClients
from ha.ipc.client import Connection
from tests.real.support.guest import patient_rmd
from tests.real.support.rmd_node import Node, alive, children_of, stat_of, title_of, titles_below
from tests.real.support.waiting import wait_for

BEATING = {"command": "tests.real.support.workers:beating"}


def test_a_killed_worker_is_restarted_and_the_others_are_untouched() -> None:
    with Node({"one": BEATING, "two": BEATING}).start() as node:
        before = {name: node.pid(name) for name in ("apphbd", "one", "two")}
        os.kill(before["one"], signal.SIGKILL)
        assert node.await_replacement("one", before["one"])
        assert {name: node.pid(name) for name in ("apphbd", "two")} == {n: before[n] for n in ("apphbd", "two")}


@pytest.mark.heavy
def test_a_restarted_worker_has_real_time_priority_until_it_is_ready() -> None:
    with Node({"one": {"command": "tests.real.support.workers:telling_its_policy"}}).start() as node:
        if not os.sched_getparam(node.pid("apphbd")).sched_priority:
            pytest.skip("no right to real-time priority")
        first = node.pid("one")
        os.kill(first, signal.SIGKILL)
        second = node.await_replacement("one", first)
        wait_for(lambda: f"policy {HURRIED}" in node.log("one"), "it has begun in a hurry")
        assert os.sched_getparam(second).sched_priority == 0


@pytest.mark.heavy
def test_heartbeat_starts_with_real_time_priority_after_rmd_dies() -> None:
    with Node({"heartbeat": {"command": "tests.real.support.workers:telling_its_policy"}}).start() as node:
        if not os.sched_getparam(node.pid("apphbd")).sched_priority:
            pytest.skip("no right to real-time priority")
        rmd = node.rmd_pid
        assert rmd is not None and f"policy {HURRIED}" not in node.log("heartbeat")
        os.kill(rmd, signal.SIGKILL)
        wait_for(lambda: f"policy {HURRIED}" in node.log("heartbeat"), "it has begun in a hurry")


def test_a_frozen_worker_is_killed_and_replaced_with_evidence() -> None:
    with Node({"one": BEATING}).start() as node:
        former = node.pid("one")
        os.kill(former, signal.SIGSTOP)
        node.await_replacement("one", former)
        assert not alive(former)
        assert f"one (pid {former}) is hung: no heartbeat for" in node.log()
        assert "state T (stopped)" in node.log()


@pytest.mark.heavy
def test_a_wedged_worker_dumps_its_stacks() -> None:
    with Node({"one": {"command": "tests.real.support.workers:wedging"}}).start() as node:
        former = node.pid("one")
        os.kill(former, signal.SIGHUP)
        node.await_replacement("one", former)
        assert "in wedged_here" in (node.root.run_dir / "stacks" / "one").read_text()


def report_of_a_hang(toy: str) -> str:
    """Return the line that rmd logs when it kills a hung event loop."""
    with Node({"pengine": {"command": f"tests.real.support.toy_machines:{toy}"}}).start() as node:
        return wait_for(lambda: "".join(re.findall(r"pengine .* is hung: .*\n", node.log())[:1]), "it is killed")


@pytest.mark.parametrize(
    ("toy", "where"),
    [
        ("wedging_in_a_step", "; in step 3 (Fired: fatal), 2 events and 0 effects waiting; "),
        ("wedging_in_an_effect", "; in the effects of step 3 (Fired: fatal), 2 events and 2 effects waiting; "),
    ],
)
@pytest.mark.heavy
def test_the_kill_of_a_hung_worker_logs_its_last_step_and_pending_work(toy: str, where: str) -> None:
    assert where in report_of_a_hang(toy)


@pytest.mark.heavy
def test_the_kill_of_a_hung_worker_logs_its_kernel_stack() -> None:
    try:
        Path("/proc/self/stack").read_text()
    except OSError as error:
        pytest.skip(f"kernel stacks cannot be read here: {error.strerror}")
    assert re.search(r"kernel stack .*sys_(pause|ppoll)\S* < ", report_of_a_hang("wedging_in_a_step"))


@pytest.mark.heavy
def test_a_worker_that_never_beats_is_replaced_at_its_start_deadline() -> None:
    silent = {"command": "tests.real.support.workers:silent", "environment": 'HA_START_DEADLINE_MS="200"'}
    with Node({"two": BEATING}) as node:
        node.add_stanza("one", silent)
        node.start_without_waiting()
        first = wait_for(lambda: node.pid("one"), "the silent one is started")
        wait_for(lambda: node.pid("one") not in (0, first), "it is replaced")
        (silent_ms,) = re.findall(rf"one \(pid {first}\) is hung: no heartbeat for (\d+) ms", node.log())
        assert 200 <= int(silent_ms) < 2_000
        wait_for(lambda: node.state("two") == "RUNNING", "the other worker runs")


@pytest.mark.heavy
def test_a_hang_during_a_restart_is_detected_early() -> None:
    with Node({"one": {"command": "tests.real.support.workers:silent_when_told"}, "two": BEATING}).start() as node:
        silence = node.root.path("/silent")
        silence.touch()
        first = node.pid("one")
        os.kill(first, signal.SIGKILL)
        second = wait_for(lambda: node.pid("one") not in (0, first) and node.pid("one"), "it is started again")
        third = wait_for(lambda: node.pid("one") not in (0, second) and node.pid("one"), "its hang is noticed")
        wait_for(lambda: silence.read_text() == str(third), "its successor is silent too")
        silence.unlink()
        node.await_replacement("one", third)
        silences = [int(ms) for ms in re.findall(r"one \(pid \d+\) is hung: no heartbeat for (\d+) ms", node.log())]
        assert 600 <= silences[0] < 10_000
        assert 1_200 <= silences[1] < 10_000


def test_dependants_are_restarted_after_the_worker_that_died() -> None:
    dependant = {**BEATING, "environment": 'HA_RESTART_WITH="one"'}
    with Node({"one": BEATING, "two": dependant, "three": BEATING}).start() as node:
        before = {name: node.pid(name) for name in ("one", "two", "three")}
        os.kill(before["one"], signal.SIGKILL)
        one, two = (node.await_replacement(name, before[name]) for name in ("one", "two"))
        assert node.pid("three") == before["three"]
        assert "restarting two together with one (HA_RESTART_WITH)" in node.log()
        assert node.log().index(f"one (pid {one}) ready") < node.log().index(f"spawned: 'two' with pid {two}")
        os.kill(two, signal.SIGKILL)
        node.await_replacement("two", two)
        assert node.pid("one") == one


@pytest.mark.heavy
def test_a_dependency_on_an_undefined_worker_is_refused() -> None:
    with Node({"one": {**BEATING, "environment": 'HA_RESTART_WITH="absent"'}}) as node:
        done = node.run("--foreground")
        assert done.returncode == 78
        assert "one: HA_RESTART_WITH names absent, which no stanza defines" in done.stderr


@pytest.mark.heavy
def test_a_crash_loop_slows_down_and_shows_its_trace() -> None:
    crashing = {"command": "tests.real.support.workers:crashing", "environment": 'HA_RESTARTS="1000/60"'}
    with Node({"two": BEATING}) as node:
        node.add_stanza("one", crashing)
        node.start_without_waiting()
        wait_for(lambda: node.log().count("exited: one") >= 5, "it has crashed five times")
        assert node.state("two") == "RUNNING"
        assert "BACKOFF" in {wait_for(lambda: node.state("one"), "it has a state") for _ in range(20)}
        assert "RuntimeError: this worker crashes" in node.log("one")


def test_too_many_restarts_make_the_node_leave() -> None:
    crashing = {"command": "tests.real.support.workers:crashing", "environment": 'HA_RESTARTS="2/60"'}
    with Node({"two": BEATING, "one": {**crashing, "autostart": "false"}}).start() as node:
        try:
            node.rpc.startProcess("one", False)
        except Fault as fault:  # The worker can crash before rmd has answered.
            assert fault.faultString == "SPAWN_ERROR: one"
        assert node.process is not None
        assert node.process.wait(20) == 75
        assert "one was restarted more than 2 times in 60 s; this node is leaving the cluster" in node.log()
        assert "stopped: two (exit status 0)" in node.log()


@pytest.mark.heavy
def test_a_worker_with_escalation_keep_is_restarted_forever() -> None:
    crashing = {
        "command": "tests.real.support.workers:crashing",
        "environment": 'HA_RESTARTS="2/60",HA_ESCALATION="keep"',
    }
    with Node({}) as node:
        node.add_stanza("one", crashing)
        node.start_without_waiting()
        wait_for(lambda: node.log().count("exited: one") >= 5, "it has crashed five times")
        assert "continuing to restart it (HA_ESCALATION keep)" in node.log()


@pytest.mark.heavy
def test_a_worker_that_cannot_be_loaded_is_named_and_others_are_unaffected() -> None:
    with Node({"one": {"command": "tests.real.nonexistent:main"}, "two": BEATING}).start() as node:
        assert node.state("one") == "FATAL"
        assert node.state("two") == "RUNNING"
        message = "cannot load tests.real.nonexistent:main: ModuleNotFoundError"
        assert message in node.log()
        assert "ERROR" in node.supervisorctl("start", "one")
        assert message in node.supervisorctl("status", "one")
        assert node.log().count(f"one: {message}") > 1  # each attempt says why


def test_exit_status_100_prevents_a_restart() -> None:
    with Node({"one": {"command": "tests.real.support.workers:leaving_for_good"}, "two": BEATING}).start() as node:
        wait_for(lambda: node.state("one") == "EXITED", "it has left")
        os.kill(node.pid("two"), signal.SIGKILL)
        wait_for(lambda: "ready after" in node.log().split("terminated by SIGKILL", 1)[-1], "rmd has gone on")
        assert node.state("one") == "EXITED"


def test_a_program_is_executed_and_dies_with_rmd() -> None:
    with Node({"prog": {"command": "/bin/sleep 1000"}}).start() as node:
        pid = node.pid("prog")
        wait_for(lambda: title_of(pid) == "/bin/sleep\x001000", "the program is executed")
        status = Path(f"/proc/{pid}/status").read_text().splitlines()
        blocked = next(line for line in status if line.startswith("SigBlk"))
        assert int(blocked.split()[1], 16) == 0
        rmd = node.rmd_pid
        assert rmd is not None
        os.kill(rmd, signal.SIGKILL)
        wait_for(lambda: not alive(pid), "the program has ended")


def test_every_process_names_its_module_and_node() -> None:
    with Node({"one": BEATING}).start() as node:
        rmd = node.rmd_pid
        assert rmd is not None
        assert title_of(rmd) == "ha-rmd n1"
        titles = ["ha-apphbd n1", "ha-one n1"]
        wait_for(lambda: sorted(titles_below(rmd).values()) == titles, "all have their names")
        assert all(stat_of(pid)[1] == rmd for pid in children_of(rmd))


def test_a_worker_has_only_its_own_descriptors_and_signals() -> None:
    with Node({"one": BEATING, "two": BEATING}).start() as node:
        pid = node.pid("two")
        links = [os.readlink(f"/proc/{pid}/fd/{name}") for name in os.listdir(f"/proc/{pid}/fd")]
        assert not any(node.root.prefix in link and "stacks" not in link for link in links), links
        assert len([link for link in links if link.startswith("socket:")]) == 1, links  # the socket for its heartbeats


def test_a_misconfigured_worker_aborts_the_start_with_its_own_message() -> None:
    with Node({"one": {"command": "tests.real.support.workers:misconfigured"}, "two": BEATING}) as node:
        done = node.run()
        assert done.returncode == 1
        assert done.stderr == "rmd: one cannot start: test.cf:1: this is a mistake\n"
        wait_for(lambda: node.rmd_pid is None, "rmd has ended")
        assert node.log("one").count("mistake") == 1


@pytest.mark.heavy
def test_the_node_runs_without_a_misconfigured_worker_with_escalation_keep() -> None:
    kept = {"command": "tests.real.support.workers:misconfigured", "environment": 'HA_ESCALATION="keep"'}
    with Node({"one": kept, "two": BEATING}).start() as node:
        wait_for(lambda: node.state("one") == "FATAL", "it is given up")
        assert "test.cf:1: this is a mistake" in node.supervisorctl("status", "one")
        assert node.state("two") == "RUNNING"


@pytest.mark.heavy
def test_the_restart_limit_resets_the_node_if_the_stanza_says_so() -> None:
    stanza = {
        "command": "tests.real.support.workers:crashing",
        "environment": 'HA_RESTARTS="2/60",HA_ESCALATION="reset"',
    }
    with Node({"one": stanza, "two": BEATING}, rmd_cf="reset sysrq\n") as node:
        trigger = node.root.path("/proc/sysrq-trigger")
        trigger.parent.mkdir()
        assert node.run("--foreground").returncode == 75
        assert "resetting this node: one was restarted more than 2 times in 60 s" in node.log()
        assert trigger.read_text() == "b"
        assert "two stops" not in node.log("two")


@pytest.mark.heavy
def test_the_rmd_for_slow_guests_has_longer_deadlines() -> None:
    """The tests that need it take minutes, and are seldom run."""

    class PatientNode(Node):
        def command(self, *arguments: str) -> list[str]:
            return [sys.executable, patient_rmd.__file__, "--root", self.root.prefix, *arguments]

    with (
        PatientNode({"logd": {"command": "ha.logd.daemon:main"}}).start() as node,
        Connection.open(node.root, "apphbd", program="test") as apphbd,
    ):
        wait_for(lambda: node.infos()["logd"]["statename"] == "RUNNING", "logd has beaten")
        answer = apphbd.ask(GetClients(), 20_000)
    assert isinstance(answer, Clients)
    assert [line.deadline_ms for line in answer.clients if line.module == "logd"] == [patient_rmd.PATIENT.deadline_ms]
