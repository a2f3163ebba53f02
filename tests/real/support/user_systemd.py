# SPDX-License-Identifier: GPL-2.0-or-later
"""A real systemd for one test: a user manager on a bus of the test, in its own mount namespace and control group."""

from __future__ import annotations

import contextlib
import os
import subprocess
from collections.abc import Iterator
from pathlib import Path

import pytest
from jeepney import DBusAddress, HeaderFields, MessageType, Properties, new_method_call
from jeepney.bus_messages import MatchRule, message_bus
from jeepney.io.blocking import open_dbus_connection
from jeepney.wrappers import unwrap_msg

from tests.lab.cgroups import own_group
from tests.real.support.fake_systemd import MANAGER, SYSTEMD, unit_path
from tests.real.support.waiting import wait_for

PROGRAM = Path("/lib/systemd/systemd")
NAMESPACES = ["unshare", "--mount", "--cgroup"]
MOUNTS = "mount -t tmpfs tmpfs /run && mkdir -p /run/systemd/system && mount -t cgroup2 cgroup2 /sys/fs/cgroup"
CALL_TIMEOUT_S = 120


class UserSystemd:
    def __init__(self, address: str, units: Path) -> None:
        self.units = units
        self.connection = open_dbus_connection(address)
        self._signals = open_dbus_connection(address)
        self._signals.send_and_get_reply(message_bus.AddMatch(MatchRule(type="signal", member="Reloading")))
        self._reloads = 0

    def close(self) -> None:
        self.connection.close()
        self._signals.close()

    def add(self, name: str, service: str, unit: str = "") -> None:
        (self.units / f"{name}.service").write_text(f"[Unit]\nDefaultDependencies=no\n{unit}\n[Service]\n{service}\n")

    def call(self, method: str, signature: str | None = None, *arguments: object) -> tuple:
        message = new_method_call(MANAGER, method, signature, arguments)
        return unwrap_msg(self.connection.send_and_get_reply(message, timeout=CALL_TIMEOUT_S))

    def get(self, unit: str, name: str, interface: str = "Service") -> object:
        address = DBusAddress(unit_path(unit), bus_name=SYSTEMD, interface=f"{SYSTEMD}.{interface}")
        reply = self.connection.send_and_get_reply(Properties(address).get(name), timeout=CALL_TIMEOUT_S)
        return unwrap_msg(reply)[0][1]

    def reloads(self) -> int:
        """Return how many daemon-reloads systemd has begun."""
        with contextlib.suppress(TimeoutError):
            while True:
                message = self._signals.receive(timeout=0.05)
                is_signal = message.header.message_type is MessageType.signal
                if is_signal and message.header.fields[HeaderFields.member] == "Reloading" and message.body[0]:
                    self._reloads += 1
        return self._reloads


@contextlib.contextmanager
def user_systemd(directory: Path, address: str, drop_ins: Path) -> Iterator[UserSystemd]:
    """Run systemd on the bus at `address`. It reads only the test's units, and the node's `drop_ins`."""
    if not PROGRAM.exists():
        pytest.skip("systemd is not installed")
    trial = [*NAMESPACES, "sh", "-c", MOUNTS]
    if os.geteuid() != 0 or subprocess.run(trial, capture_output=True, check=False).returncode:
        pytest.skip("a systemd of the test's own needs root, with mount and cgroup namespaces")
    units, runtime = directory / "units", directory / "runtime"
    for folder in (units, runtime, drop_ins):
        folder.mkdir(parents=True, exist_ok=True)
    (units / "default.target").write_text("[Unit]\nWants=dbus.socket dbus.service\n")
    # systemd connects to the bus only while these two units run. The test's own dbus-daemon does their work.
    (units / "dbus.socket").write_text(f"[Unit]\nDefaultDependencies=no\n[Socket]\nListenStream={runtime}/unused\n")
    (units / "dbus.service").write_text("[Unit]\nDefaultDependencies=no\n[Service]\nExecStart=/bin/sleep infinity\n")
    environment = {
        "PATH": os.environ["PATH"],
        "HOME": str(directory),
        "XDG_RUNTIME_DIR": str(runtime),
        "DBUS_SESSION_BUS_ADDRESS": address,
        "SYSTEMD_UNIT_PATH": f"{units}:{drop_ins}",
    }
    with _control_group(f"ha-test-{os.getpid()}-{directory.name}") as group:
        script = (
            f"echo $$ >{group}/cgroup.procs && exec {' '.join(NAMESPACES)} sh -c '{MOUNTS} && exec {PROGRAM} --user'"
        )
        process = subprocess.Popen(["sh", "-c", script], env=environment, stdin=subprocess.DEVNULL)
        systemd = UserSystemd(address, units)
        try:
            has_owner = message_bus.NameHasOwner(SYSTEMD)
            wait_for(lambda: systemd.connection.send_and_get_reply(has_owner).body[0], "systemd is on the bus")
            systemd.call("Subscribe")
            yield systemd
        finally:
            systemd.close()
            process.kill()
            process.wait()


@contextlib.contextmanager
def _control_group(name: str) -> Iterator[Path]:
    """Create a control group below the test's own, and kill everything in it at the end."""
    if not (own := own_group()):
        pytest.skip("cgroup v2 is not mounted")
    group = own / name
    try:
        group.mkdir()
    except OSError as error:
        pytest.skip(f"cannot create a control group for systemd: {error}")
    if not (group / "cgroup.kill").exists():
        group.rmdir()
        pytest.skip("the kernel has no cgroup.kill (Linux 5.14)")
    try:
        yield group
    finally:
        (group / "cgroup.kill").write_text("1")
        wait_for(lambda: "populated 0" in (group / "cgroup.events").read_text(), "the test's units are gone")
        for folder, _, _ in os.walk(group, topdown=False):
            os.rmdir(folder)
