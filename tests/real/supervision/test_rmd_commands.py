# SPDX-License-Identifier: GPL-2.0-or-later
"""The `rmd` command, the stock supervisorctl, and their error messages."""

from __future__ import annotations

import contextlib
import os
import re
import shutil
import signal
import socket
import subprocess
from pathlib import Path

import pytest

from ha.apphbd.io.links import MAX_UNIDENTIFIED
from ha.ipc import codec
from ha.ipc.client import Connection, NotConnected
from ha.ipc.frames import frame
from ha.ipc.hello import PROTOCOL, Hello
from ha.lib.machine import Message
from ha.rmd.msg import GetWorkers, LeaveCluster, ResetNode, StartWorker, StopWorker, Workers
from tests.real.support.rmd_node import Node, alive, children_of, stat_of, title_of
from tests.real.support.waiting import wait_for

pytestmark = pytest.mark.heavy

BEATING = {"command": "tests.real.support.workers:beating"}
LATER = {**BEATING, "autostart": "false"}


def test_the_commands_of_stock_supervisorctl_work() -> None:
    with Node({"one": BEATING, "two": LATER}).start() as node:
        ctl = node.supervisorctl
        assert "RUNNING" in ctl("status", "one")
        assert "STOPPED   Not started" in ctl("status", "two")
        assert ctl("start", "two") == "two: started\n"
        assert ctl("stop", "two") == "two: stopped\n"
        former = node.pid("one")
        assert ctl("restart", "one") == "one: stopped\none: started\n"
        assert node.pid("one") not in (0, former)
        assert ctl("pid", "one") == f"{node.pid('one')}\n"
        assert ctl("pid") == f"{node.rmd_pid}\n"
        assert ctl("signal", "HUP", "one") == "one: signalled\n"
        wait_for(lambda: "hup" in ctl("tail", "one"), "the worker's words are in its log")
        assert "spawned: 'one'" in ctl("maintail", "-2000")
        assert [line.split()[0] for line in ctl("avail").splitlines()] == ["apphbd", "one", "two"]
        assert ctl("stop", "all").count("stopped") == 2


def test_update_adds_removes_and_changes_programs() -> None:
    with Node({"one": BEATING, "two": BEATING}).start() as node:
        one = node.pid("one")
        node.remove_stanza("two")
        node.add_stanza("three", BEATING)
        answer = node.supervisorctl("update")
        assert "two: removed process group" in answer
        assert "three: added process group" in answer
        wait_for(lambda: node.state("three") == "RUNNING", "the added worker runs")
        assert node.pid("one") == one


def test_update_restarts_a_program_whose_stanza_has_changed() -> None:
    with Node({"one": BEATING, "two": {"command": "/bin/sleep 1000"}}).start() as node:
        one, two = node.pid("one"), node.pid("two")
        node.remove_stanza("two")
        node.add_stanza("two", {"command": "/bin/sleep 2000"})
        assert node.supervisorctl("update") == "two: stopped\ntwo: updated process group\n"
        new = node.await_replacement("two", two)
        wait_for(lambda: title_of(new) == "/bin/sleep\x002000", "the new command runs")
        assert (alive(two), node.pid("one")) == (False, one)


def test_tail_follows_a_workers_output(tmp_path: Path) -> None:
    seen = tmp_path / "seen"
    with Node({"one": BEATING}).start() as node, seen.open("wb") as output:
        command, unbuffered = node.supervisorctl_command("tail", "-f", "one"), {**os.environ, "PYTHONUNBUFFERED": "1"}
        with subprocess.Popen(command, env=unbuffered, stdin=subprocess.DEVNULL, stdout=output) as tail:
            try:
                wait_for(lambda: "one starts" in seen.read_text(), "what was said before is shown")
                os.kill(node.pid("one"), signal.SIGHUP)
                wait_for(lambda: "hup" in seen.read_text(), "and what is said now")
            finally:
                tail.kill()
        assert node.supervisorctl("restart", "one") == "one: stopped\none: started\n"


def test_a_broken_stanza_is_refused_by_update_and_changes_nothing() -> None:
    with Node({"one": BEATING}).start() as node:
        one = node.pid("one")
        node.add_stanza("two", {**BEATING, "environment": 'HA_RESTARTS="often"'})
        answer = node.supervisorctl("update")
        assert "invalid HA_RESTARTS" in answer
        assert "two.conf" in answer
        assert node.pid("one") == one


def test_reload_runs_new_code_under_the_same_pid() -> None:
    with Node({"one": BEATING}).start() as node:
        rmd, one = node.rmd_pid, node.pid("one")
        node.add_stanza("two", BEATING)
        assert "Restarted supervisord" in node.supervisorctl("reload")
        wait_for(lambda: node.state("one") == "RUNNING" and node.pid("one") != one, "the worker was started again")
        assert node.rmd_pid == rmd
        wait_for(lambda: node.state("two") == "RUNNING", "the new stanza is obeyed")


def test_supervisorctl_shutdown_is_a_clean_stop() -> None:
    with Node({"one": BEATING}).start() as node:
        assert node.process is not None
        assert node.supervisorctl("shutdown") == "Shut down\n"
        assert node.process.wait(20) == 0
        assert "one stops" in node.log("one")


def test_a_stop_does_not_wait_for_workers_that_are_not_running() -> None:
    """Such a worker causes no event. If rmd waited for one, each of them would cost a tick of five seconds."""
    idle = {f"idle{number}": LATER for number in range(40)}
    with Node({"one": BEATING, **idle, "two": BEATING}).start() as node:
        assert node.process is not None
        node.process.terminate()
        assert node.process.wait(20) == 0
        assert re.findall(r"stopped: (\w+)", node.log()) == ["two", "one", "apphbd"]


def test_rmd_detaches_when_the_workers_are_ready_and_stops_on_command() -> None:
    with Node({"one": BEATING}) as node:
        assert node.run("--status").returncode == 3
        started = node.run()
        assert (started.returncode, started.stderr) == (0, "")
        assert node.state("one") == "RUNNING"
        assert node.run("--status").stdout == f"rmd is running with pid {node.rmd_pid}\n"
        again = node.run()
        assert again.returncode == 1
        assert f"rmd is already running with pid {node.rmd_pid}" in again.stderr
        assert node.run("--foreground").returncode == 1
        one = node.pid("one")
        assert node.run("--stop").returncode == 0
        assert not alive(one)
        assert node.run("--status").returncode == 3
        assert node.run("--stop").returncode == 0


@pytest.mark.parametrize(
    ("name", "text", "mistake"),
    [
        ("rmd.cf", "reset hard\n", "rmd.cf:1: invalid reset"),
        ("apphbd.cf", "nonsense\n", "apphbd.cf:1: unknown directive 'nonsense'"),
        ("supervisor.d/900-bad.conf", "[program:bad]\n", "does not specify a command in section 'program:bad'"),
        ("supervisor.d/900-bad.conf", "no section\n", "no section headers"),
        ("supervisor.d/900-bad.conf", "[program:bad]\ncommand=a.b:c\nstartsecs=soon\n", "900-bad.conf"),
    ],
)
def test_a_mistake_in_a_file_is_named_and_nothing_is_started(name: str, text: str, mistake: str) -> None:
    with Node({"one": BEATING}) as node:
        (node.root.config_dir / name).write_text(text)
        done = node.run()
        assert done.returncode == 78
        assert mistake in done.stderr
        assert "Traceback" not in done.stderr
        assert node.rmd_pid is None


def test_a_typo_in_haresources_is_reported_before_the_worker_starts() -> None:
    """That worker is responsible for the resources. If it exceeded its restart limit, the machine would be reset."""
    worker = {"command": "ha.haresources.daemon:main"}
    files = {"ha.cf": "node n1 n2\nucast lo 127.0.0.1\n", "haresources": "n1 192.0.2.1\n"}
    with Node({"haresources": worker}, files=files) as node:
        done = node.run()
        assert (done.returncode, node.rmd_pid) == (78, None)
        assert "auto_failback" in done.stderr


@pytest.mark.parametrize(
    ("ha_cf", "mistake"),
    [("node n1 n2\nkeepalive soon\n", "keepalive"), ("node n1 n2\nucast lo 127.0.0.1\n", "authkeys")],
)
def test_a_configuration_error_is_reported_before_the_watchdog_is_opened(
    tmp_path: Path, ha_cf: str, mistake: str
) -> None:
    """A driver with nowayout would reset the machine after rmd exits, and the error would persist after the reboot."""
    device = tmp_path / "watchdog"
    device.touch()
    with Node({"heartbeat": {"command": "ha.heartbeat.daemon:main"}}, files={"ha.cf": ha_cf}) as node:
        node.environment["HA_WATCHDOG"] = str(device)
        done = node.run("--foreground")
        assert (done.returncode, device.read_bytes(), node.log()) == (78, b"", "")
        assert mistake in done.stderr


def test_a_node_keeps_its_name_until_it_is_stopped() -> None:
    """The host name may change, for example by DHCP, and a restarted worker must still belong to the same node."""
    with Node({}).start() as node:
        (node.root.config_dir / "nodeinfo").write_text("n2\n")
        assert node.root.node_name() == "n1"
        assert node.run("--stop").returncode == 0
        assert node.root.node_name() == "n2"


def test_a_program_that_has_finished_does_not_delay_the_start() -> None:
    once = {"command": "/bin/true", "autorestart": "false"}
    with Node({"one": BEATING, "two": once}) as node:
        assert node.run().returncode == 0


MISTAKES = {"rmd.cf": "reset hard\n", "supervisor.d/002-one.conf": "no section\n"}


@pytest.mark.parametrize("name", MISTAKES)
def test_a_configuration_error_does_not_harm_a_running_node(name: str) -> None:
    """The node survives any reload and the death of rmd. Otherwise nothing would be left to stop its resources."""
    with Node({"one": BEATING}).start() as node:
        former, one = node.rmd_pid, node.pid("one")
        assert former is not None
        (node.root.config_dir / name).write_text(MISTAKES[name])
        assert node.run("--check").returncode == 78
        os.kill(former, signal.SIGHUP)
        wait_for(lambda: "cannot reload; the node continues unchanged: " in node.log(), f"it is refused:\n{node.log()}")
        assert (node.rmd_pid, node.pid("one")) == (former, one)
        os.kill(former, signal.SIGKILL)
        wait_for(lambda: node.rmd_pid not in {None, former}, "apphbd has become the new rmd")
        wait_for(node.is_ready, "the node is back")
        assert node.state("one") == "RUNNING"


def test_a_dead_rmd_is_replaced_even_if_logging_fails() -> None:
    """The disk has become read-only. Without a new rmd, nothing would stop the resources."""
    with Node({"one": BEATING}).start() as node:
        former = node.rmd_pid
        assert former is not None
        log = node.root.log_dir / "rmd.log"
        log.unlink()
        log.mkdir()
        os.kill(former, signal.SIGKILL)
        wait_for(lambda: node.rmd_pid not in {None, former}, "apphbd has become the new rmd")
        wait_for(node.is_ready, "the node is back")
        assert node.state("one") == "RUNNING"


def test_a_stop_continues_if_rmd_dies_meanwhile() -> None:
    """The crmd does not respond, which keeps the node from leaving."""
    with Node({"one": BEATING, "crmd": BEATING}).start() as node:
        former = node.rmd_pid
        assert former is not None
        stopping = subprocess.Popen(node.command("--stop"), env=node.environment)
        asked = "asked crmd to leave the cluster"
        wait_for(lambda: asked in node.log(), "the stop has begun")
        os.kill(former, signal.SIGKILL)
        wait_for(lambda: node.rmd_pid not in {None, former}, "apphbd has become the new rmd")
        wait_for(lambda: node.log().count(asked) == 2, "it goes on with the stop")
        assert "spawned: 'apphbd'" in node.log().split(asked)[1], "the workers start first, because the node is silent"
        assert stopping.poll() is None
        stopping.kill()
        stopping.wait()


def test_a_root_that_cannot_be_used_is_named() -> None:
    with Node({"one": BEATING}) as node:
        node.root.path("/run").write_text("a file where a directory should be")
        done = node.run()
        assert done.returncode == 1
        assert f"{node.root.run_dir} cannot be created or used" in done.stderr
        node.root.path("/run").unlink()


# rmd.sock ------------------------------------------------------------------------------------------------------------


def test_workers_can_be_started_and_stopped_repeatedly_by_message() -> None:
    with Node({"one": BEATING, "pengine": LATER}).start() as node:
        with Connection.open(node.root, "rmd", program="test") as rmd:
            for message in (StartWorker(worker="pengine"), StartWorker(worker="pengine")):
                rmd.send(message)
            first = node.await_replacement("pengine", 0)
            rmd.send(StopWorker(worker="pengine"))
            rmd.send(StartWorker(worker="pengine"))  # before it has stopped
            second = node.await_replacement("pengine", first)
            for message in (StopWorker(worker="pengine"), StopWorker(worker="pengine"), StopWorker(worker="unknown")):
                rmd.send(message)
            wait_for(lambda: node.state("pengine") == "STOPPED", "it is stopped")
            assert not alive(second)
            answer = rmd.ask(GetWorkers(), 5000)
            assert isinstance(answer, Workers)
            assert [(line.worker, line.state) for line in answer.workers] == [
                ("apphbd", "RUNNING"),
                ("one", "RUNNING"),
                ("pengine", "STOPPED"),
            ]
            assert answer.workers[1].pid == node.pid("one")
        assert "for unknown, which no stanza defines" in node.log()


def test_the_crmd_leaves_the_cluster_before_any_worker_is_stopped() -> None:
    with Node({"one": BEATING, "crmd": {"command": "tests.real.support.workers:obedient_crmd"}}).start() as node:
        assert node.process is not None
        node.process.send_signal(signal.SIGTERM)
        wait_for(lambda: "asked to leave" in node.log("crmd"), "the crmd is asked")
        one, crmd = node.pid("one"), node.pid("crmd")
        os.kill(one, signal.SIGKILL)  # workers that the crmd needs in order to leave are still restarted
        node.await_replacement("one", one)
        os.kill(crmd, signal.SIGKILL)  # and a restarted crmd is asked again
        node.await_replacement("crmd", crmd)
        wait_for(lambda: node.log("crmd").count("asked to leave") == 2, "the new crmd is asked too")
        node.root.path("/may-leave").touch()
        assert node.process.wait(20) == 0
        assert "crmd has left the cluster" in node.log()


def test_the_wait_for_the_crmd_to_leave_times_out() -> None:
    stanzas = {"crmd": {"command": "tests.real.support.workers:obedient_crmd"}}
    with Node(stanzas, rmd_cf="leave_timeout_ms 200\n").start() as node:
        assert node.process is not None
        wait_for(lambda: node.pid("crmd") and node.state("crmd") == "RUNNING", "the crmd runs")
        node.process.send_signal(signal.SIGTERM)
        assert node.process.wait(20) == 0
        assert "crmd did not leave the cluster within 200 ms" in node.log()


def test_a_reset_request_ends_all_processes_if_resets_are_disabled() -> None:
    with Node({"one": BEATING}).start() as node:
        assert node.process is not None
        rmd = node.rmd_pid
        assert rmd is not None
        everyone = children_of(rmd)
        with Connection.open(node.root, "rmd", program="test") as connection:
            connection.send(ResetNode(reason="the lease is lost"))
            assert node.process.wait(20) == 75
        assert "resetting this node: the lease is lost (rmd.cf: reset none)" in node.log()
        wait_for(lambda: not any(map(alive, everyone)), "every worker has ended")


def test_reset_by_sysrq_where_that_is_configured() -> None:
    with Node({"one": BEATING}, rmd_cf="reset sysrq\n").start() as node:
        trigger = node.root.path("/proc/sysrq-trigger")
        trigger.parent.mkdir()
        with Connection.open(node.root, "rmd", program="test") as connection:
            connection.send(ResetNode(reason="the lease is lost"))
            wait_for(trigger.exists, "sysrq is triggered")
        wait_for(lambda: trigger.read_text() == "b", "the trigger says b")


def test_reset_by_reboot_where_that_is_configured() -> None:
    """In a pid namespace reboot(2) ends the namespace's first process, as if by SIGHUP, and nothing else."""
    apart = ["unshare", "--user", "--map-root-user", "--pid", "--kill-child"]
    if shutil.which("unshare") is None or subprocess.run([*apart, "true"], capture_output=True, check=False).returncode:
        pytest.skip("no pid namespace can be made here")
    stanza = {
        "command": "tests.real.support.workers:crashing",
        "environment": 'HA_RESTARTS="1/60",HA_ESCALATION="reset"',
    }
    with Node({"one": stanza}, rmd_cf="reset reboot\n") as node:
        first = ["sh", "-c", '[ $$ = 1 ] && "$@"; exit', "sh"]  # never in the machine's own namespace
        done = subprocess.run(
            [*apart, *first, *node.command("--foreground")], env=node.environment, capture_output=True, timeout=60,
            check=False,
        )  # fmt: skip
        if "reboot(2): Operation not permitted" in node.log():
            pytest.skip("reboot(2) is forbidden here, in a namespace too")
        assert "(rmd.cf: reset reboot)" in node.log()
        assert done.returncode == -signal.SIGHUP, done.stderr


def test_only_the_crmd_links_as_a_worker() -> None:
    with Node({"one": BEATING}).start() as node:
        for hello in (
            Hello(protocol=PROTOCOL, kind="worker", name="cib"),
            Hello(protocol=PROTOCOL + 1, kind="program", name="x"),
            LeaveCluster(),
        ):
            assert "Refused" in dialogue(node, frame(codec.encode(hello), 4096))


def dialogue(node: Node, data: bytes) -> str:
    with socket.socket(socket.AF_UNIX, socket.SOCK_STREAM) as link:
        link.settimeout(20)
        link.connect(str(node.root.socket("rmd")))
        link.sendall(data)
        return link.recv(4096).decode("latin-1")


def test_malformed_input_on_the_sockets_only_closes_the_link() -> None:
    with Node({"one": BEATING}).start() as node:
        pids = {name: node.pid(name) for name in ("apphbd", "one")}
        for name in ("rmd", "apphbd"):
            for data in (b"\xff\xff\xff\xff", b"\0\0\0\0", b"\0\0\0\5nonse", b"GET / HTTP/1.0\r\n\r\n"):
                with socket.socket(socket.AF_UNIX, socket.SOCK_STREAM) as link:
                    link.settimeout(20)
                    link.connect(str(node.root.socket(name)))
                    link.sendall(data)
                    wait_for(lambda link=link: link.recv(4096) == b"", "the link is closed")
        assert {name: node.pid(name) for name in ("apphbd", "one")} == pids


def test_idle_connections_do_not_block_other_clients() -> None:
    with Node({"one": BEATING}).start() as node:
        silent = []
        for _ in range(80):
            link = socket.socket(socket.AF_UNIX, socket.SOCK_STREAM)
            link.connect(str(node.root.socket("rmd")))
            silent.append(link)
        with Connection.open(node.root, "rmd", program="test") as rmd:
            assert isinstance(rmd.ask(GetWorkers(), 5000), Workers)
        for link in silent:
            link.close()


def test_evicting_a_link_with_pending_input_crashes_nothing() -> None:
    """The newest connection evicts the oldest, which has sent data in the same turn of the event loop."""
    with Node({"one": BEATING}, rmd_cf="pair_deadline_ms 60000\n").start() as node, contextlib.ExitStack() as stack:
        pid = node.rmd_pid
        assert pid is not None

        def stranger() -> socket.socket:
            link = stack.enter_context(socket.socket(socket.AF_UNIX, socket.SOCK_STREAM))
            link.connect(str(node.root.socket("rmd")))
            return link

        silent = [stranger() for _ in range(MAX_UNIDENTIFIED)]
        node.infos()  # rmd has accepted them one loop turn later
        os.kill(pid, signal.SIGSTOP)
        wait_for(lambda: stat_of(pid)[0] == "T", "rmd sleeps")
        for link in silent:
            link.sendall(b"\0")
        stranger()
        os.kill(pid, signal.SIGCONT)
        silent[0].settimeout(20)
        with pytest.raises(ConnectionResetError):  # its data was never read
            silent[0].recv(1)
        assert node.infos()["one"]["statename"] == "RUNNING"
        assert node.rmd_pid == pid


def test_an_unexpected_request_is_only_logged(caplog: pytest.LogCaptureFixture) -> None:
    with Node({"one": BEATING}).start() as node, Connection.open(node.root, "rmd", program="test") as rmd:
        message: Message = LeaveCluster()
        rmd.send(message)
        wait_for(lambda: "ignoring unexpected message LeaveCluster" in node.log(), "it is logged")
        assert isinstance(rmd.ask(GetWorkers(), 5000), Workers)


def test_a_program_gets_an_error_without_rmd() -> None:
    with Node({}) as node, pytest.raises(NotConnected, match="the cluster is not running on this node"):
        Connection.open(node.root, "rmd", program="test")


@pytest.mark.parametrize("name", ["rmd", "apphbd"])
def test_a_hundred_messages_of_ten_megabytes_do_not_fill_memory(name: str) -> None:
    with Node({"one": BEATING}).start() as node:
        pid = node.rmd_pid if name == "rmd" else node.pid(name)
        assert pid is not None
        before = resident_kib(pid)
        data = b"\x00\x98\x96\x80" + b"x" * 10_000_000  # a correct length prefix
        for _ in range(100):
            with socket.socket(socket.AF_UNIX, socket.SOCK_STREAM) as link:
                link.settimeout(20)
                link.connect(str(node.root.socket(name)))
                with pytest.raises((BrokenPipeError, ConnectionResetError)):
                    link.sendall(data)
        assert alive(pid)
        assert resident_kib(pid) < before + 8_000


def resident_kib(pid: int) -> int:
    lines = Path(f"/proc/{pid}/status").read_text().splitlines()
    return int(next(line for line in lines if line.startswith("VmRSS:")).split()[1])


def test_a_node_whose_root_is_removed_ends() -> None:
    with Node({"one": BEATING}).start() as node:
        assert node.process is not None
        rmd = node.rmd_pid
        assert rmd is not None
        everyone = [rmd, *children_of(rmd)]
        shutil.rmtree(node.root.prefix, ignore_errors=True)  # the node may write there meanwhile
        assert node.process.wait(20) == 75
        wait_for(lambda: not any(map(alive, everyone)), "everyone has ended")
        node.root.path("/").mkdir()


def test_a_worker_runs_even_if_its_log_cannot_be_opened() -> None:
    """The policy engine of a new DC must start even if the disk has become read-only."""
    with Node({"two": BEATING}) as node:
        node.add_stanza("one", {**BEATING, "stdout_logfile": str(node.root.config_dir)})
        node.start()
        assert node.state("one") == "RUNNING"
        wait_for(lambda: f"cannot write {node.root.config_dir}: Is a directory" in node.log(), "rmd logs the cause")
        before = len(os.listdir(f"/proc/{node.rmd_pid}/fd"))
        for _ in range(4):
            former = node.pid("one")
            os.kill(former, signal.SIGKILL)
            node.await_replacement("one", former)
        assert len(os.listdir(f"/proc/{node.rmd_pid}/fd")) <= before + 2


@pytest.mark.parametrize("opening", [b"\0", b"POST /RPC2 HTTP/1.1\r\nContent-Length: 10000000\r\n\r\n"])
def test_an_endless_request_to_supervisorctls_socket_is_disconnected(opening: bytes) -> None:
    with Node({"one": BEATING}).start() as node, socket.socket(socket.AF_UNIX, socket.SOCK_STREAM) as link:
        link.settimeout(20)
        link.connect(str(node.root.socket("supervisor")))
        with pytest.raises((BrokenPipeError, ConnectionResetError)):
            link.sendall(opening + b"\0" * 10_000_000)
        assert node.state("one") == "RUNNING"
