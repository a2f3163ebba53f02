# SPDX-License-Identifier: GPL-2.0-or-later
"""Class systemd: a real lrmd, a real dbus-daemon, and a stand-in for systemd behind it."""

from __future__ import annotations

import contextlib
import select
import socket
import subprocess
import threading
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest
from jeepney import new_error, new_method_return

from ha.lrm.core.units import UnitOutcome, action
from ha.lrm.io.systemd import SystemBus
from ha.lrm.msg import Agents, GetMetadata, ListAgents, Metadata
from tests.real.support.fake_systemd import Manager, Unit, bus
from tests.real.support.lrm_node import LrmNode, lrm_node
from tests.real.support.waiting import wait_for


@pytest.fixture
def daemon(short_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[tuple[str, subprocess.Popen[bytes]]]:
    with bus(short_path) as (address, daemon):
        monkeypatch.setenv("DBUS_SYSTEM_BUS_ADDRESS", address)
        yield address, daemon


@pytest.fixture
def manager(daemon: tuple[str, subprocess.Popen[bytes]]) -> Iterator[Manager]:
    manager = Manager(daemon[0], {"web.service": Unit()})
    yield manager
    manager.stop()


@pytest.fixture
def node(short_path: Path, daemon: object) -> Iterator[LrmNode]:
    with lrm_node(short_path) as node:
        yield node


def without_retries(node: LrmNode) -> None:
    (node.root.config_dir / "rmd.cf").write_text("stall_timeout_ms 0\n")
    node.kill()
    node.start()


def drop_in(node: LrmNode, unit: str = "web.service") -> Path:
    return node.root.path("/run/systemd/system") / f"{unit}.d" / "zz-heartbeat.conf"


def test_the_life_cycle_of_a_unit(node: LrmNode, manager: Manager) -> None:
    seen_at_reload: list[bool] = []
    manager.on_reload = lambda: seen_at_reload.append(drop_in(node).exists())
    assert node.run("monitor", "web", "systemd").rc == 7
    assert node.run("start", "web", "systemd").rc == 0
    assert manager.units["web.service"].state == "active"
    text = drop_in(node).read_text()
    assert "Restart=no" in text
    assert "Before=heartbeat.service" in text
    assert node.run("monitor", "web.service", "systemd").rc == 0
    assert node.run("restart", "web", "systemd").rc == 0
    assert node.run("stop", "web", "systemd").rc == 0
    assert not drop_in(node).parent.exists()
    assert node.run("monitor", "web", "systemd").rc == 7
    wait_for(lambda: seen_at_reload == [True, False], "systemd reloads before the start, and after the stop")
    assert node.run("stop", "web", "systemd", user_data="again").rc == 0
    assert manager.count("Reload") == 2
    assert node.run("promote", "web", "systemd").rc == 3


def test_missing_units(node: LrmNode, manager: Manager) -> None:
    for operation, rc in (("start", 5), ("monitor", 5), ("stop", 0)):
        assert node.run(operation, "absent", "systemd").rc == rc
    result = node.run("start", "../../etc/passwd", "systemd")
    assert (result.rc, result.status) == (5, "not installed")
    assert node.run("stop", "../../etc/passwd", "systemd").rc == 0


def test_states_and_jobs(node: LrmNode, manager: Manager) -> None:
    unit = manager.units["web.service"]
    unit.state, unit.passing_answers = "active", 3
    assert node.run("monitor", "web", "systemd").rc == 0  # only once it was no longer activating
    unit.state = "failed"
    result = node.run("monitor", "web", "systemd")
    assert (result.rc, result.exit_reason) == (7, "web.service is in state failed")
    result = node.run("start", "web", "systemd")
    assert (result.rc, "state failed" in result.exit_reason) == (1, True)
    unit.state, unit.job_result = "inactive", "dependency"
    result = node.run("start", "web", "systemd")
    assert (result.rc, "dependency" in result.exit_reason) == (1, True)
    unit.job_result, manager.tells_jobs = "done", False
    assert node.run("start", "web", "systemd").rc == 0  # detected from the unit's state, since no signal was sent
    unit.state = "failed"
    assert "state failed" in node.run("start", "web", "systemd", user_data="again").exit_reason  # and no timeout


def test_class_service_prefers_a_unit_to_a_script(node: LrmNode, manager: Manager) -> None:
    node.agent("web", 'say script "$1"', kind="lsb")
    node.agent("old", 'say script "$1"', kind="lsb")
    assert node.run("start", "web", "service").rc == 0
    assert manager.units["web.service"].state == "active"
    assert node.run("start", "old", "service", id="r2").rc == 0
    assert node.logged() == ["script start"]


def test_lists_and_metadata(node: LrmNode, manager: Manager) -> None:
    assert node.crmd is not None
    node.crmd.send(ListAgents(request_id="1", agent_class="systemd"))
    assert node.crmd.receive(Agents).names == ["idle", "web"]
    node.crmd.send(ListAgents(request_id="2"))
    assert "systemd" in node.crmd.receive(Agents).names
    for _ in range(2):
        node.crmd.send(GetMetadata(request_id="3", agent_class="systemd", agent_type="web"))
        assert '<action name="monitor" timeout="100s" interval="60s"/>' in node.crmd.receive(Metadata).xml
    node.crmd.send(GetMetadata(request_id="4", agent_class="systemd", agent_type="absent"))
    assert node.crmd.receive(Metadata).rc == 5


@pytest.mark.parametrize("method", ["LoadUnit", "StartUnit", "Reload", "Get"])
def test_an_unresponsive_systemd_times_out_without_blocking_other_operations(
    node: LrmNode, manager: Manager, method: str
) -> None:
    manager.silent.add(method)
    result = node.run("start", "web", "systemd", timeout_ms=1_500)  # enough to reach the method on a busy machine
    assert (result.rc, result.status) == (1, "timeout")
    assert method.lower() in result.exit_reason.lower()
    node.agent("Test", "exit 0")
    assert node.run("monitor", id="r2").rc == 0
    manager.silent.clear()
    assert node.run("start", "web", "systemd", user_data="again").rc == 0


def test_a_unit_is_stopped_and_started_though_run_is_too_full_for_a_reload(node: LrmNode, manager: Manager) -> None:
    assert node.run("start", "web", "systemd").rc == 0
    manager.instead["Reload"] = lambda message: new_error(message, "org.freedesktop.systemd1.DiskFull")
    assert node.run("stop", "web", "systemd").rc == 0
    assert manager.units["web.service"].state == "inactive"
    assert node.run("start", "web", "systemd").rc == 0
    manager.instead["Reload"] = lambda message: new_error(message, "org.freedesktop.DBus.Error.AccessDenied")
    result = node.run("start", "web", "systemd")
    assert (result.rc, "AccessDenied" in result.exit_reason) == (1, True)


class TimelessLoop:
    """Watches one socket, and fires no timer."""

    def watch(self, fd, on_readable):
        self.fd, self.on_readable = fd, on_readable

    def now(self):
        return 0

    def unwatch(self, *_):
        pass

    watch_writable = call_at = unwatch


def test_more_stops_at_once_than_the_bus_allows_pending_replies(short_path: Path, manager: Manager) -> None:
    manager.units = {f"web{number}.service": Unit("active") for number in range(150)}
    loop, outcomes = TimelessLoop(), []
    system_bus = SystemBus(str(short_path / "bus"), short_path, loop, print)
    for unit in manager.units:
        system_bus.run(action("stop", unit), 20_000, outcomes.append)
    while len(outcomes) < 150 and select.select([loop.fd], [], [], 20)[0]:
        loop.on_readable()
    system_bus.close()
    assert outcomes == [UnitOutcome(0)] * 150


def test_malformed_replies(node: LrmNode, manager: Manager) -> None:
    manager.instead["LoadUnit"] = lambda message: new_method_return(message, "s", ("no path",))
    result = node.run("start", "web", "systemd")
    assert (result.rc, result.status) == (1, "error")
    assert "invalid D-Bus object path" in result.exit_reason
    manager.instead = {"Get": lambda message: new_method_return(message, "u", (7,))}
    assert node.run("monitor", "web", "systemd").status == "error"
    manager.instead.clear()
    assert node.run("start", "web", "systemd", user_data="again").rc == 0


def test_the_bus_dies_during_an_operation(
    node: LrmNode, manager: Manager, daemon: tuple[str, subprocess.Popen[bytes]]
) -> None:
    manager.instead["StartUnit"] = lambda message: (daemon[1].kill(), new_method_return(message))[1]
    result = node.run("start", "web", "systemd", timeout_ms=1_500)
    assert (result.rc, result.status, "cannot connect" in result.exit_reason) == (1, "timeout", True)


def test_a_bus_on_which_systemd_was_never_seen_fails_after_the_stall_timeout(node: LrmNode) -> None:
    without_retries(node)
    result = node.run("monitor", "web", "systemd")
    assert (result.rc, result.status, "ServiceUnknown" in result.exit_reason) == (1, "error", True)


def test_a_systemd_that_has_left_the_bus_is_awaited_until_the_timeout(node: LrmNode, manager: Manager) -> None:
    without_retries(node)
    assert node.run("monitor", "web", "systemd").rc == 7
    manager.stop()
    result = node.run("stop", "web", "systemd", timeout_ms=600)
    assert (result.status, "ServiceUnknown" in result.exit_reason) == ("timeout", True)


@pytest.mark.parametrize(("operation", "method", "rc"), [("monitor", "GetUnit", 7), ("stop", "StopUnit", 0)])
def test_a_systemd_that_does_not_answer_is_asked_again(
    node: LrmNode, manager: Manager, operation: str, method: str, rc: int
) -> None:
    manager.silent = {method}
    with ThreadPoolExecutor() as pool:
        result = pool.submit(node.run, operation, "web", "systemd", timeout_ms=1_000)
        wait_for(lambda: manager.count(method) > 1, "the first attempt has timed out")
        manager.silent = set()
        assert (result.result().rc, result.result().status) == (rc, "done")


@pytest.mark.parametrize("restarts_bus", [False, True], ids=["reexec", "bus"])
def test_a_lost_call_is_repeated(
    node: LrmNode, manager: Manager, daemon: tuple[str, subprocess.Popen[bytes]], short_path: Path, restarts_bus: bool
) -> None:
    steps = (("start", "Reload"), ("monitor", "GetUnit"), ("stop", "StopUnit"), ("start", "ListUnitsByPatterns"))
    process = daemon[1]
    with ThreadPoolExecutor() as pool, contextlib.ExitStack() as buses:
        for operation, method in steps:
            manager.silent, before = {method}, manager.count(method)
            result = pool.submit(node.run, operation, "web", "systemd", user_data=method)
            wait_for(lambda method=method, before=before: manager.count(method) > before, "the call is pending")
            if restarts_bus:
                process.kill()
                process.wait()
            manager.stop()
            if restarts_bus:
                _, process = buses.enter_context(bus(short_path))
            manager.silent = set()
            manager.join_bus()
            assert (result.result().rc, result.result().exit_reason) == (0, "")
            assert manager.units["web.service"].state == ("inactive" if operation == "stop" else "active")


GARBAGE = {
    "no handshake": [b"what?\r\n"],
    "endless line": [b"x" * 100_000],
    "hangs up": [b""],
    "noise": [b"OK 1234\r\n", b"\x00\xff" * 5_000],
    "a message of 120 MB": [b"OK 1234\r\n", b"l\x02\x00\x01\x00\x0e\x27\x07\x01" + b"\0" * 64],
    "a message of nonsense": [b"OK 1234\r\n", b"l\x02\x00\x01\x08\0\0\0\x01\0\0\0\x10\0\0\0" + b"\xfe" * 64],
}


@pytest.mark.parametrize("said", GARBAGE.values(), ids=GARBAGE.keys())
def test_garbage_on_the_bus(short_path: Path, monkeypatch: pytest.MonkeyPatch, said: list[bytes]) -> None:
    listener = socket.socket(socket.AF_UNIX)
    listener.bind(str(short_path / "bus"))
    listener.listen()
    monkeypatch.setenv("DBUS_SYSTEM_BUS_ADDRESS", f"unix:path={short_path / 'bus'}")

    def speak() -> None:
        stream, _ = listener.accept()
        for data in said:
            stream.recv(4_096)
            stream.sendall(data)
        if said == [b""]:
            stream.close()
        else:
            with contextlib.suppress(ConnectionResetError):  # lrmd closes the connection with data unread
                while stream.recv(4_096):
                    pass
            stream.close()

    speaker = threading.Thread(target=speak, daemon=True)
    speaker.start()
    with lrm_node(short_path) as node:
        result = node.run("start", "web", "systemd", timeout_ms=5_000)
        assert (result.rc, result.status) == (1, "error")
        assert result.exit_reason
        node.agent("Test", "exit 0")
        assert node.run("monitor", id="r2").rc == 0
    listener.close()
    speaker.join()


def test_a_node_without_systemd(short_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.delenv("DBUS_SYSTEM_BUS_ADDRESS", raising=False)
    with lrm_node(short_path) as node:
        result = node.run("start", "web", "systemd")
        assert (result.rc, result.status) == (5, "not installed")
        assert node.crmd is not None
        node.crmd.send(ListAgents(request_id="1"))
        assert "systemd" not in node.crmd.receive(Agents).names
