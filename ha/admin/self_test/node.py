# SPDX-License-Identifier: GPL-2.0-or-later
"""Serves the requests of `ha cluster self-test` on one machine."""

from __future__ import annotations

import fcntl
import platform
import time
from pathlib import Path

from ha import __version__
from ha.admin.backup import destroying
from ha.admin.backup.occupancy import cluster_files, occupying_files
from ha.admin.kit import systemd
from ha.admin.kit.server import Server, load_record, lock_folder, store_record
from ha.admin.node_copy import installing
from ha.admin.node_copy.installing import has_content
from ha.admin.node_copy.model import NodeCopy
from ha.admin.node_copy.reading import read_copy
from ha.admin.self_test import ports, reading, requests
from ha.admin.self_test.requests import LOCK, UNIT, Description, Observation, Request, System
from ha.client.errors import ClientError
from ha.client.exit_codes import Exit
from ha.lib import whole_file
from ha.root import Root, kernel_boot_id

UNIT_FILE = f"/etc/systemd/system/{UNIT}.service"
UNIT_TEXT = """[Unit]
Description=The service of ha cluster self-test

[Service]
ExecStart=/bin/sleep infinity
"""
FIREWALLS = ("firewalld", "ufw", "nftables")
OTHER_CLUSTERS = ("pacemaker.service", "pacemaker_remote.service")


class Node(Server):
    REQUESTS = Request

    def __init__(self, root: Root) -> None:
        super().__init__(root)
        self._saved = root.path(destroying.FOLDER) / "before-self-test.json"

    def serve(self, request: Request) -> object:
        if not systemd.has_units(self._root):
            raise ClientError(Exit.UNIMPLEMENTED, "the self-test needs a machine that has booted with systemd")
        match request:
            case requests.Describe():
                return Description(
                    self._system(), time.time(), self._occupying(), self._saved.exists(), self._is_testing()
                )
            case requests.Exchange(own, other, token):
                return ports.exchange(own, other, token.encode())
            case requests.Prepare():
                self._prepare()
            case requests.Observe(since_s):
                return self._observe(since_s)
            case requests.Restore(backups):
                self._restore(backups)
        return None

    def _system(self) -> System:
        distribution = platform.freedesktop_os_release()["PRETTY_NAME"]
        firewall = next((each for each in FIREWALLS if _is_filtering(each)), "")
        return System(
            distribution, platform.release(), platform.machine(), platform.python_version(), __version__,
            reading.selinux_mode(self._root), reading.fips_mode(), firewall,
        )  # fmt: skip

    def _occupying(self) -> tuple[str, ...]:
        """A stopped node of Pacemaker counts on both layers, because the test reboots the machine."""
        files = map(str, occupying_files(self._root, "corosync"))
        return (*files, *(each for each in OTHER_CLUSTERS if systemd.show(each, "ActiveState") == "active"))

    def _is_testing(self) -> bool:
        with (lock_folder(self._root) / LOCK).open("a") as file:
            try:
                fcntl.flock(file, fcntl.LOCK_SH | fcntl.LOCK_NB)
            except BlockingIOError:
                return True
        return False

    def _prepare(self) -> None:
        if not self._saved.exists():
            self._saved.parent.mkdir(mode=0o700, parents=True, exist_ok=True)
            store_record(self._saved, read_copy(self._root, "corosync"))
        whole_file.replace(Path(UNIT_FILE), UNIT_TEXT.encode(), mode=0o644)
        systemd.systemctl("daemon-reload")

    def _observe(self, since_s: float) -> Observation:
        root, pid = self._root, _main_pid(systemd.HEARTBEAT)
        return Observation(
            boot_id=kernel_boot_id(),
            node=reading.process(root, pid) if pid else None,
            starts_at_boot=systemd.show(systemd.HEARTBEAT, "UnitFileState") == "enabled",
            workers=reading.workers(root, pid) if pid else {},
            service_pid=_main_pid(f"{UNIT}.service"),
            denials=reading.denials(root, since_s),
        )

    def _restore(self, backups: tuple[str, ...]) -> None:
        if files := cluster_files(self._root):
            raise ClientError(Exit.EXISTS, f"{files[0]} is still there: ", "run: ha cluster destroy")
        for name in backups:
            self._saved.with_name(Path(name).name).unlink(missing_ok=True)
        Path(UNIT_FILE).unlink(missing_ok=True)
        systemd.systemctl("daemon-reload")
        if (saved := load_record(self._saved, NodeCopy)) is not None:
            for entry in saved.entries:  # `ha cluster init` has kept a copy of each file that it has replaced
                if entry.data is not None and has_content(copy := Path(f"{entry.path}.old"), entry.data):
                    copy.unlink()
            installing.install(self._root, saved)
            self._saved.unlink()


def _main_pid(unit: str) -> int:
    return int(systemd.show(unit, "MainPID"))


def _is_filtering(firewall: str) -> bool:
    if systemd.show(f"{firewall}.service", "ActiveState") != "active":
        return False
    return firewall != "ufw" or "ENABLED=yes" in Path("/etc/ufw/ufw.conf").read_text().split()  # its unit always is
