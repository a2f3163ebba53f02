# SPDX-License-Identifier: GPL-2.0-or-later
"""Records the state of a new cluster, brings the cluster back to it after a test, and verifies the result.

The configuration and the resources' nodes are restored, and failures are cleaned up as an operator would do. The files
that a test has added below /usr and /lab are removed. A test must undo any other change itself.

Like a cluster in use, it keeps its history: the logs, the fencings, the recorded operations and what the daemons
remember. Any node may be the DC.
"""

from __future__ import annotations

import os
from pathlib import Path
from xml.etree import ElementTree

from tests.lab.machines.machine import Machine
from tests.machines.cluster import Cluster
from tests.polling import attempts

WATCHED_FOLDERS = ("etc", "opt", "root", "srv", "usr")
PROBLEMS_END_TIMEOUT_S = 10


class Baseline:
    def __init__(self, cluster: Cluster) -> None:
        self.cluster = cluster
        self._first = cluster[cluster.nodes[0]]
        self._configuration = self._section("configuration")
        self._places = self._current_places()
        self._files = {machine: _own_files(machine) for machine in cluster.machines}
        self._lab_files = set(cluster.machines.shared.iterdir())
        self._facts = self._current_facts()

    def restore(self) -> None:
        """Make the cluster ready for another test. Raises AssertionError if a difference remains."""
        cluster = self.cluster
        cluster.machines.heal()
        try:
            self._restore_resources()
        finally:
            cluster.witness.check_stops(allowed_on=cluster.nodes)
        self._remove_added_files()
        self._verify()
        cluster.switch.fenced.clear()
        cluster.to_be_fenced.clear()
        cluster.witness.forget_faults()

    def _restore_resources(self) -> None:
        if "fail-count-" in self._section("status"):
            self._first.run("crm_resource --cleanup")
        if self._current_places() != self._places:
            locations = "".join(
                f'<rsc_location id="{name}-returns" rsc="{name}" node="{node}" score="INFINITY"/>'
                for name, node in self._places.items()
            )
            self._configure(self._configuration.replace("<constraints/>", f"<constraints>{locations}</constraints>"))
        if self._section("configuration") != self._configuration:
            self._configure(self._configuration)
        self.cluster.settle()

    def _configure(self, xml: str) -> None:
        self._first.run("cibadmin --replace --scope configuration --xml-pipe && crm_resource --wait", input=xml)

    def _remove_added_files(self) -> None:
        for file in set(self.cluster.machines.shared.iterdir()) - self._lab_files:
            file.unlink()
        for machine, files in self._files.items():
            for name in _own_files(machine).keys() - files.keys():
                if name.startswith("usr/") and not _in_image(machine, name):
                    machine.path(name).unlink()

    def _verify(self) -> None:
        for machine, files in self._files.items():
            changed = {name for name, _ in _own_files(machine).items() ^ files.items()}
            assert not changed, f"{machine} has changed files: {sorted(changed)}"
        for name, value in self._current_facts().items():
            assert value == self._facts[name], f"{name}: expected {self._facts[name]}, found {value}"
        for _ in attempts(PROBLEMS_END_TIMEOUT_S, least_s=1):
            problems = self.cluster.problems(self._first.name)
            if not problems:
                return
        raise AssertionError(f"the status has problems: {problems}")

    def _section(self, scope: str) -> str:
        return self._first.run(["cibadmin", "--query", "--scope", scope]).stdout

    def _current_places(self) -> dict[str, str]:
        """Return the node of each running resource that is not a clone."""
        status = ElementTree.fromstring(self._first.run("crm_mon --output-as xml").stdout)
        resources = [*status.iterfind("resources/resource"), *status.iterfind("resources/group")]
        return {each.get("id"): node.get("name") for each in resources for node in each.iter("node")}

    def _current_facts(self) -> dict[str, object]:
        status, switch = ElementTree.fromstring(self._section("status")), self.cluster.switch
        return {
            "nodes": list(self.cluster.nodes),
            "configuration": self._section("configuration"),
            "places of resources": self._current_places(),
            "node attributes": sorted((each.get("id"), each.get("value")) for each in status.iter("nvpair")),
            "tickets": [each.attrib for each in status.iter("ticket_state")],
            "power switch": (switch.has_power, switch.boots_machines, switch.password),
            "mounts": [_mount_points(machine) for machine in self.cluster.machines],
        }


def _mount_points(machine: Machine) -> set[bytes]:
    """Return the machine's mount points, except those that systemd makes for logins and units."""
    points = {line.split()[1] for line in Path(f"/proc/{machine.init}/mounts").read_bytes().splitlines()}
    return {point for point in points if not point.startswith((b"/run/user/", b"/run/credentials/"))}


def _own_files(machine: Machine) -> dict[str, tuple[int, bytes]]:
    """Return the watched files that differ from the machine's image, without backups such as /etc/passwd-."""
    files = {}
    for folder in WATCHED_FOLDERS:
        for path in (machine.disk / folder).rglob("*[!-]"):
            name = str(path.relative_to(machine.disk))
            if (path.is_symlink() or not path.is_dir()) and _mode_and_content(path) != _in_image(machine, name):
                files[name] = _mode_and_content(path)
    return files


def _in_image(machine: Machine, name: str) -> tuple[int, bytes] | None:
    paths = (layer / "disk" / name for layer in machine.lab.image.layers)
    return next((_mode_and_content(path) for path in paths if os.path.lexists(path)), None)


def _mode_and_content(path: Path) -> tuple[int, bytes]:
    """Describe a file of an overlay's layer. A deleted file is a device there, and has no content."""
    if path.is_symlink():
        return path.lstat().st_mode, bytes(path.readlink())
    return path.stat().st_mode, path.read_bytes() if path.is_file() else b""
