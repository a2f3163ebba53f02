# SPDX-License-Identifier: GPL-2.0-or-later
"""rmd and apphbd watch each other: each may be killed or frozen, and there is always exactly one of each."""

from __future__ import annotations

import os
import queue
import re
import signal
import socket
import sys
import threading
from pathlib import Path

import pytest

from ha.apphbd.core.rmd_monitor import MAX_SHORT_LIVES
from ha.apphbd.model import PLAYGROUND_MARKER
from ha.apphbd.msg import Clients, GetClients
from ha.ipc.client import Connection
from ha.rmd.msg import ResetNode
from tests.real.support.rmd_node import FAST_PAIR, Node, alive, children_of, title_of, titles_below
from tests.real.support.waiting import wait_for

BEATING = {"command": "tests.real.support.workers:beating"}


def await_new_rmd(node: Node, former: int) -> int:
    def ready() -> int:
        pid = node.rmd_pid
        return pid if pid not in (None, former) and node.state("one") == "RUNNING" else 0

    return wait_for(ready, f"another rmd than {former} serves; log:\n{node.log()}")


def await_one_rmd(node: Node, pid: int) -> None:
    """Wait until exactly one rmd runs. A process changes its title shortly after it takes on its role."""
    wait_for(lambda: rmds(node) == [pid], f"{pid} is the one rmd")


def rmds(node: Node) -> list[int]:
    """Return every process that is titled as this node's rmd or apphbd and has the node's log open."""
    log = str(node.root.log_dir / "rmd.log")
    found = []
    for entry in Path("/proc").iterdir():
        try:
            if entry.name.isdigit() and title_of(int(entry.name)) == "ha-rmd n1":
                links = [os.readlink(link) for link in (entry / "fd").iterdir()]
                found += [int(entry.name)] if log in links else []
        except (FileNotFoundError, ProcessLookupError, UnicodeDecodeError):
            continue
    return found


def test_a_killed_apphbd_is_restarted_and_the_workers_keep_running() -> None:
    with Node({"one": BEATING}, rmd_cf=FAST_PAIR).start() as node:
        one, apphbd = node.pid("one"), node.pid("apphbd")
        os.kill(apphbd, signal.SIGKILL)
        node.await_replacement("apphbd", apphbd)
        assert node.pid("one") == one


def test_a_frozen_apphbd_is_replaced_and_then_notices_a_frozen_worker() -> None:
    with Node({"one": BEATING}, rmd_cf=FAST_PAIR).start() as node:
        one, apphbd = node.pid("one"), node.pid("apphbd")
        os.kill(apphbd, signal.SIGSTOP)
        node.await_replacement("apphbd", apphbd)
        assert node.pid("one") == one
        os.kill(one, signal.SIGSTOP)
        node.await_replacement("one", one)


@pytest.mark.heavy
def test_a_worker_that_froze_while_apphbd_was_away_is_found_by_the_new_one() -> None:
    with Node({"one": BEATING}).start() as node:
        one, apphbd = node.pid("one"), node.pid("apphbd")
        os.kill(one, signal.SIGSTOP)
        os.kill(apphbd, signal.SIGKILL)
        node.await_replacement("one", one)
        assert not alive(one)
        assert node.pid("apphbd") != apphbd


def test_when_rmd_is_killed_its_workers_end_and_apphbd_becomes_the_new_rmd() -> None:
    with Node({"one": BEATING}, rmd_cf=FAST_PAIR).start() as node:
        rmd, one, apphbd = node.rmd_pid, node.pid("one"), node.pid("apphbd")
        assert rmd is not None
        os.kill(rmd, signal.SIGKILL)
        assert await_new_rmd(node, rmd) == apphbd
        assert not alive(one)
        await_one_rmd(node, apphbd)
        titles = ["ha-apphbd n1", "ha-one n1"]
        wait_for(lambda: sorted(titles_below(apphbd).values()) == titles, "there is one of each")
        assert "the previous one: it died" in node.log()


def test_when_rmd_is_frozen_it_is_killed_and_replaced() -> None:
    with Node({"one": BEATING}, rmd_cf=FAST_PAIR).start() as node:
        rmd, one = node.rmd_pid, node.pid("one")
        assert rmd is not None
        os.kill(rmd, signal.SIGSTOP)
        new = await_new_rmd(node, rmd)
        assert not alive(rmd)
        assert not alive(one)
        await_one_rmd(node, new)


@pytest.mark.heavy
def test_a_frozen_rmd_is_replaced_before_its_deadline() -> None:
    with Node({"one": BEATING}, rmd_cf="pair_deadline_ms 6000\n").start() as node:
        rmd = node.rmd_pid
        assert rmd is not None
        os.kill(rmd, signal.SIGSTOP)
        await_new_rmd(node, rmd)
        found = wait_for(lambda: re.search(r"previous one: no heartbeat for (\d+) ms", node.log()), "it says why")
        assert 2_000 <= int(found[1]) < 6_000


@pytest.mark.heavy
def test_rmd_and_apphbd_survive_repeated_failures() -> None:
    with Node({"one": BEATING}, rmd_cf=FAST_PAIR).start() as node:
        for number in (signal.SIGKILL, signal.SIGSTOP, signal.SIGKILL, signal.SIGSTOP):
            rmd = node.rmd_pid
            assert rmd is not None
            os.kill(rmd, number)
            new = await_new_rmd(node, rmd)
            await_one_rmd(node, new)


@pytest.mark.heavy
def test_a_new_rmd_supervises_as_the_first_one_did() -> None:
    with Node({"one": BEATING}, rmd_cf=FAST_PAIR).start() as node:
        rmd = node.rmd_pid
        assert rmd is not None
        os.kill(rmd, signal.SIGKILL)
        await_new_rmd(node, rmd)
        one = node.pid("one")
        os.kill(one, signal.SIGSTOP)
        two = node.await_replacement("one", one)
        os.kill(two, signal.SIGKILL)
        node.await_replacement("one", two)


def test_a_clean_stop_leaves_no_process_and_restarts_none() -> None:
    with Node({"one": BEATING, "two": BEATING}).start() as node:
        assert node.process is not None
        rmd = node.rmd_pid
        assert rmd is not None
        everyone = [rmd, *children_of(rmd)]
        node.process.send_signal(signal.SIGTERM)
        assert node.process.wait(20) == 0
        assert not any(map(alive, everyone))
        assert node.rmd_pid is None
        left = {path.name for path in node.root.run_dir.iterdir() if path.is_socket() or path.suffix == ".pid"}
        assert not left
        stopped = [line.split("stopped: ")[1].split()[0] for line in node.log().splitlines() if "stopped: " in line]
        assert stopped == ["two", "one", "apphbd"]


def test_the_fake_watchdog_is_petted_and_only_a_clean_stop_disarms_it() -> None:
    with Node({"one": BEATING}, environment={"HA_WATCHDOG": "/nonexistent"}) as node:
        device = node.root.path("/watchdog")
        device.touch()
        node.environment["HA_WATCHDOG"] = str(device)
        (node.root.config_dir / "apphbd.cf").write_text("watchdog_interval_ms 20\n")
        node.start()
        wait_for(lambda: device.read_bytes().count(b"1") > 5, "it is petted")
        rmd = node.rmd_pid
        assert rmd is not None
        os.kill(rmd, signal.SIGKILL)
        await_new_rmd(node, rmd)
        assert b"V" not in device.read_bytes()
        assert node.run("--stop").returncode == 0
        assert device.read_bytes().lstrip(b"1") == b"V", "it is disarmed once, at the end"


@pytest.mark.heavy
def test_the_device_is_given_the_configured_times_and_its_boot_status_is_reported() -> None:
    configured = "watchdog_device /dev/null\nwatchdog_timeout_ms 15000\nwatchdog_pretimeout_ms 5000\n"
    stanzas = {"apphbd": {"command": "tests.real.support.workers:apphbd_after_a_reset"}}
    with Node(stanzas, files={"apphbd.cf": configured}, environment={"HA_WATCHDOG": "/dev/null"}).start() as node:
        reported = "warning: watchdog /dev/null reports the cause of the machine's last reset: watchdog reset"
        wait_for(lambda: reported in node.log("apphbd"), "the boot status is reported")
        wait_for(lambda: "driver: timeout 15 s\ndriver: pre-timeout 5 s\n" in node.log("apphbd"), "both times are set")


@pytest.mark.heavy
def test_an_unavailable_watchdog_is_reported() -> None:
    with Node({"one": BEATING}, environment={"HA_WATCHDOG": "/nonexistent"}) as node:
        done = node.run()
        assert done.returncode == 1
        assert done.stderr == "rmd: apphbd cannot start: watchdog /nonexistent: No such file or directory\n"


def test_apphbd_answers_programs() -> None:
    with Node({"one": BEATING}).start() as node:
        with Connection.open(node.root, "apphbd", program="test") as apphbd:
            answer = apphbd.ask(GetClients(), 5000)
        assert isinstance(answer, Clients)
        assert {(line.module, line.pid, line.state) for line in answer.clients} == {
            ("rmd", node.rmd_pid, "well"),
            ("one", node.pid("one"), "well"),
        }


@pytest.mark.heavy
def test_the_new_rmd_also_sends_systemd_ready_and_watchdog_notifications(tmp_path: Path) -> None:
    address = tmp_path / "notify"
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as systemd:
        systemd.bind(str(address))
        told: queue.SimpleQueue[str] = queue.SimpleQueue()
        reader = threading.Thread(target=read_at_once, args=(systemd, told), daemon=True)
        reader.start()
        environment = {"NOTIFY_SOCKET": str(address), "WATCHDOG_USEC": "200000"}
        with Node({"one": BEATING}, environment=environment).start() as node:
            rmd = node.rmd_pid
            assert rmd is not None
            assert await_words(told, "READY=1") == f"READY=1\nMAINPID={rmd}\nSTATUS=every worker has started"
            await_words(told, "WATCHDOG=1")
            second = node.run("--foreground")  # as systemd would, had it been slower than apphbd
            assert second.returncode == 0, second.stderr
            assert f"MAINPID={rmd}\n" in await_words(told, "taken over")
            os.kill(rmd, signal.SIGKILL)
            new = await_new_rmd(node, rmd)
            assert f"MAINPID={new}\n" in await_words(told, "READY=1")
            await_words(told, "WATCHDOG=1")
            node.run("--stop")
            await_words(told, "STOPPING=1")
        systemd.shutdown(socket.SHUT_RD)
        reader.join()


def read_at_once(systemd: socket.socket, told: queue.SimpleQueue[str]) -> None:
    """Read promptly, as systemd does. A queue full of watchdog notifications would drop the important datagrams."""
    while text := systemd.recv(4096):  # nothing, once it is shut down
        told.put(text.decode())


def await_words(told: queue.SimpleQueue[str], words: str) -> str:
    while words not in (text := told.get(timeout=20)):
        continue
    return text


def test_a_watchdog_reset_ends_all_processes_without_disarming_it() -> None:
    with Node({"one": BEATING}, rmd_cf="reset watchdog\n") as node:
        device = node.root.path("/watchdog")
        device.touch()
        node.environment["HA_WATCHDOG"] = str(device)
        node.start()
        assert node.process is not None
        rmd = node.rmd_pid
        assert rmd is not None
        everyone = children_of(rmd)
        with Connection.open(node.root, "rmd", program="test") as connection:
            connection.send(ResetNode(reason="the lease is lost"))
            assert node.process.wait(20) == 75
        wait_for(lambda: not any(map(alive, everyone)), "everyone has ended")
        assert set(device.read_bytes()) == {ord("1")}


@pytest.mark.heavy
def test_an_rmd_in_a_crash_loop_is_not_replaced_forever() -> None:
    with Node({"one": BEATING}).start() as node:
        lives = 0
        while True:
            rmd, apphbd = node.rmd_pid, node.pid("apphbd")
            assert rmd is not None
            lives += 1
            os.kill(rmd, signal.SIGKILL)
            wait_for(
                lambda apphbd=apphbd: not alive(apphbd) or (node.rmd_pid == apphbd and node.state("one") == "RUNNING"),
                "apphbd has become the new rmd, or has ended",
            )
            if not alive(apphbd):
                break
            assert lives <= MAX_SHORT_LIVES
        assert lives == MAX_SHORT_LIVES + 1
        assert node.rmd_pid is None


@pytest.mark.heavy
@pytest.mark.skipif(os.geteuid() != 0, reason="only root can become another user")
def test_a_program_that_has_changed_its_user_does_not_keep_rmd_from_being_replaced() -> None:
    daemon = {"command": f"{sys.executable} -uc 'import os, signal; os.setuid(65534); print(65534); signal.pause()'"}
    with Node({"one": BEATING, "daemon": daemon}).start() as node:
        wait_for(lambda: node.log("daemon") == "65534\n", "it has given up its privileges")
        rmd, former = node.rmd_pid, node.pid("daemon")
        assert rmd is not None
        try:
            os.kill(rmd, signal.SIGKILL)
            await_new_rmd(node, rmd)
            assert not alive(former)
        finally:
            if alive(former):
                os.kill(former, signal.SIGKILL)


@pytest.mark.parametrize("notify", ["main", "none"])
@pytest.mark.parametrize("end", ["killed", "frozen", "reset"])
@pytest.mark.heavy
def test_children_of_programs_end_with_rmd_and_children_of_workers_do_not(end: str, notify: str) -> None:
    wrapper = {"command": "/bin/sh -c 'sleep 1000 & echo $!; wait'", "environment": f'HA_NOTIFY="{notify}"'}
    stanzas = {"wrapper": wrapper, "one": {"command": "tests.real.support.workers:with_a_child"}}
    with Node(stanzas, rmd_cf=FAST_PAIR).start() as node:
        child = int(wait_for(lambda: node.log("wrapper"), "the program has a child"))
        runner = int(wait_for(lambda: node.log("one"), "the worker has a child").split()[0])
        rmd = node.rmd_pid
        assert rmd is not None
        if end == "reset":
            with Connection.open(node.root, "rmd", program="test") as connection:
                connection.send(ResetNode(reason="the lease is lost"))
                wait_for(lambda: not alive(child), "the program's child has ended")
        else:
            os.kill(rmd, signal.SIGKILL if end == "killed" else signal.SIGSTOP)
            await_new_rmd(node, rmd)
            assert not alive(child)
        assert alive(runner)


@pytest.mark.heavy
def test_a_reload_keeps_petting_a_running_watchdog(tmp_path: Path) -> None:
    device = tmp_path / "watchdog"
    device.touch()
    with Node({"one": BEATING}, files={"apphbd.cf": f"watchdog_device {device}\n"}) as node:
        node.environment.pop("HA_WATCHDOG", None)
        node.root.path(PLAYGROUND_MARKER).touch()
        node.start()
        assert node.run("--check").returncode == 0
        rmd, apphbd = node.rmd_pid, node.pid("apphbd")
        assert rmd is not None
        (node.root.config_dir / "apphbd.cf").write_text("")
        os.kill(rmd, signal.SIGHUP)
        wait_for(lambda: "cannot reload" in node.log() or not alive(apphbd), "the reload is refused, or done")
        assert alive(apphbd) or device.read_bytes().endswith(b"V")
        assert node.run("--stop").returncode == 0
        assert device.read_bytes().endswith(b"V")
        assert node.run("--check").returncode == 0
