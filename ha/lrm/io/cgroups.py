# SPDX-License-Identifier: GPL-2.0-or-later
"""Gives each resource a control group (cgroup v2), which tracks its processes however they detach, and can limit them.

    MOUNT/HOME/ha-NODE-ROOT/RESOURCE   memory.max, cpu.max, pids.max (`ha.lrm.model.limits`)
    MOUNT/HOME/ha-cluster              the processes that were in HOME, once a resource has limits

HOME is the group of heartbeat-resources.service if that unit runs, and otherwise lrmd's own group. Both units have
Delegate=yes. The separate unit lets systemd restart heartbeat.service while a limited resource runs, since the kernel
admits no process to a group whose children have controllers.

Controllers are enabled when the first resource has a limit. For the same reason, the processes in HOME are first moved
to ha-cluster. If HOME is not delegated, nothing is moved and limits are not available.

If the tree is not writable, resources have no groups, and `ha.lrm.io.members` finds their processes by their
environment. Sources: cgroups(7), the kernel's cgroup-v2 documentation, systemd's "Control Group APIs and Delegation".
"""

from __future__ import annotations

import contextlib
import hashlib
import os
from collections.abc import Mapping
from pathlib import Path
from urllib.parse import quote, unquote

from ha.lib import proc
from ha.lrm.model.limits import describe_events
from ha.root import Root

MAX_NAME_LENGTH = 200
SWITCH = "HA_CGROUPS"
"""The variable in lrmd's environment that turns control groups off when it is "no"."""
CLUSTER = "ha-cluster"
RESOURCES_UNIT = "heartbeat-resources.service"
MAX_ROUNDS = 20
"""The number of passes for moving processes out of a group. Each process may fork before it is moved."""
CONTROLLERS = {"memory": "memory.max", "cpu": "cpu.max", "pids": "pids.max"}
EVENTS = ("memory.events", "pids.events")
DELEGATED = ("user.delegate", "trusted.delegate")
"""Extended attributes that systemd gives to a group whose service has Delegate=yes."""


class Cgroups:
    """Manages the resources' control groups below `directory`. If that is None, `why_not` says why there are none."""

    def __init__(self, root: Root, node: str) -> None:
        self.why_not = ""
        self.directory: Path | None = None
        self._refused: dict[str, str] | None = None
        """The reason for each controller that could not be enabled. None until the first attempt."""
        if os.environ.get(SWITCH, "yes") == "no":
            self.why_not = f"{SWITCH}=no"
            return
        try:
            home = _home(own_group())
            tag = hashlib.sha256(root.prefix.encode()).hexdigest()[:8]
            directory = home / f"ha-{node}-{tag}"
            directory.mkdir(exist_ok=True)
            with open(directory / "cgroup.procs", "r+b", buffering=0):
                self.directory = directory
        except OSError as error:
            self.why_not = proc.as_text(f"{error.filename or 'cgroup v2'}: {error.strerror}")
        if self.directory is not None:
            self._sweep(self.directory)

    def make(self, resource_id: str, *, reset: bool = False) -> str:
        """Create the resource's group if it is missing, and return it as `Job.cgroup`, or "" if it cannot have one.

        With `reset`, an empty group is recreated, which clears the event counters that `describe_enforcement` reads.
        """
        if self.directory is None:
            return ""
        path = self.directory / _name(resource_id)
        if reset:
            with contextlib.suppress(OSError):  # the group does not exist, or still has processes
                path.rmdir()
        try:
            path.mkdir(exist_ok=True)
        except OSError:  # the tree is no longer writable; the environment still identifies the processes
            return ""
        return proc.escaped(str(path))

    def limit(self, resource_id: str, limits: Mapping[str, str]) -> list[str]:
        """Write the resource's limits (content by file name), and lift all others.

        Return a message for each that failed.
        """
        if self.directory is None:
            return [f"{file}: control groups are not available ({self.why_not})" for file in limits]
        if limits and self._refused is None:
            self._refused = enable_controllers(self.directory)
        group = self.directory / _name(resource_id)
        failures = []
        for controller, file in CONTROLLERS.items():
            if file not in limits and not (group / file).exists():
                continue
            try:
                (group / file).write_text(limits.get(file, "max"), encoding="ascii")
            except OSError as error:
                reason = (self._refused or {}).get(controller) or error.strerror
                failures.append(proc.as_text(f"{file}: {reason}"))
        return failures

    def describe_enforcement(self, resource_id: str) -> str:
        """Return a sentence on the limits that the kernel has enforced since the resource started, or ""."""
        if self.directory is None:
            return ""
        events = []
        for file in EVENTS:
            try:
                events.append((self.directory / _name(resource_id) / file).read_text(encoding="ascii"))
            except OSError:  # without the controller there is no limit
                events.append("")
        return describe_events(*events)

    def members(self, resource_id: str) -> set[int]:
        if self.directory is None:
            return set()
        try:
            return _processes(self.directory / _name(resource_id))
        except OSError:
            return set()

    def kill(self, resource_id: str) -> None:
        """Send SIGKILL to all processes of the resource's group atomically, so that no fork escapes.

        Needs Linux 5.14.
        """
        if self.directory is not None:
            with contextlib.suppress(FileNotFoundError):
                (self.directory / _name(resource_id) / "cgroup.kill").write_text("1", encoding="ascii")

    def close(self) -> None:
        """Remove the empty groups. Those of running resources stay."""
        if self.directory is not None:
            self._sweep(self.directory)
            with contextlib.suppress(OSError):
                self.directory.rmdir()

    def _sweep(self, directory: Path) -> None:
        """Remove every empty group in `directory`."""
        for path in sorted(directory.iterdir()):
            if path.is_dir():
                with contextlib.suppress(OSError):
                    path.rmdir()


def enable_controllers(directory: Path) -> dict[str, str]:
    """Enable each controller for the groups in `directory`. Return the reason for each that the kernel refused."""
    own = directory.parent
    try:
        available = set((own / "cgroup.controllers").read_text(encoding="ascii").split())
        if _processes(own):
            if not _is_delegated(own):
                return dict.fromkeys(CONTROLLERS, f"{own} was not delegated to the cluster (Delegate=yes in its unit)")
            _move_away(own)
    except OSError as error:
        return dict.fromkeys(CONTROLLERS, f"{error.filename}: {error.strerror}")
    refused = {}
    for controller in CONTROLLERS:
        if controller not in available:
            refused[controller] = f"the cgroup controller {controller} is not available in {own}"
            continue
        for group in (own, directory):
            try:
                (group / "cgroup.subtree_control").write_text(f"+{controller}", encoding="ascii")
            except OSError as error:
                refused[controller] = f"{group}/cgroup.subtree_control: {error.strerror}"
                break
    return refused


def _home(own: Path) -> Path:
    beside = own.parent / RESOURCES_UNIT
    return beside if _is_delegated(beside) else own


def _is_delegated(group: Path) -> bool:
    for name in DELEGATED:
        with contextlib.suppress(OSError):
            if os.getxattr(group, name) == b"1":
                return True
    return False


def _move_away(own: Path) -> None:
    """Move all processes of the group `own`, and any that they fork meanwhile, to its child group ha-cluster."""
    target = own / CLUSTER
    target.mkdir(exist_ok=True)
    for _ in range(MAX_ROUNDS):
        members = _processes(own)
        if not members:
            return
        for pid in members:
            with contextlib.suppress(ProcessLookupError):
                (target / "cgroup.procs").write_text(str(pid), encoding="ascii")


def _processes(group: Path) -> set[int]:
    text = (group / "cgroup.procs").read_text(encoding="ascii")
    return {int(line) for line in text.split() if line != "0"}  # 0 stands for a process in another pid namespace


def own_group() -> Path:
    """Return the directory of the cluster's own control group. Raises OSError if cgroup v2 is not mounted."""
    process = proc.Process()
    mount = next((each.point for each in process.mounts() if each.kind == "cgroup2"), None)
    if mount is None:
        raise FileNotFoundError(2, "is not mounted", "cgroup v2")
    group = process.control_groups().get(0)
    if group is None:
        raise FileNotFoundError(2, "has no entry for this process", "cgroup v2")
    own = Path(mount) / os.path.relpath(group, "/")
    return own.parent if own.name == CLUSTER else own


def resource_of_group(name: str) -> str:
    """Return the id of the resource whose group has this directory name, or "" for any other group."""
    return unquote(name.removeprefix("r-")) if name.startswith("r-") and "." not in name else ""


def _name(resource_id: str) -> str:
    """Return the directory name for a resource's group. It has no dot, so it cannot clash with a kernel file."""
    return "r-" + quote(resource_id, safe="").replace(".", "%2E")[:MAX_NAME_LENGTH]
