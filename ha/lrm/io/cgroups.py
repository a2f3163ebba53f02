# SPDX-License-Identifier: GPL-2.0-or-later
"""A control group for each resource (cgroup v2): its processes are known however they daemonise, and may be limited.

    MOUNT / HOME / ha-NODE-ROOT / RESOURCE        memory.max, cpu.max, pids.max (`ha.lrm.model.limits`)
                 / ha-cluster                     whoever else was in HOME, once there are limits

HOME is the group of the unit heartbeat-resources.service, where it runs: else systemd could not start heartbeat.service
again while a resource with a limit lives, since the kernel lets no process into a group whose children have
controllers. Without that unit it is the group that lrmd itself is in. Either unit delegates its tree to us
(Delegate=yes). Where the tree cannot be written, resources have no groups, and their processes are known by the marks
that their agents' environment carried (see `ha.lrm.io.members`).

Controllers are switched on when the first resource has a limit. The kernel gives them to a group only when no process
is in the group itself, so those in HOME move into one beside the resources; of a group that was not delegated to
us nothing is moved, and there are no limits.

Source: cgroups(7), the kernel's cgroup-v2 documentation, systemd's "Control Group APIs and Delegation".
"""

from __future__ import annotations

import contextlib
import hashlib
import os
from collections.abc import Mapping
from pathlib import Path
from urllib.parse import quote

from ha.lrm.model.limits import describe_events
from ha.root import Root

MAX_NAME_LENGTH = 200
SWITCH = "HA_CGROUPS"
"""In lrmd's environment: "no" leaves resources without control groups."""
CLUSTER = "ha-cluster"
RESOURCES_UNIT = "heartbeat-resources.service"
MAX_ROUNDS = 20
"""Of moving processes away: each may have forked another one."""
CONTROLLERS = {"memory": "memory.max", "cpu": "cpu.max", "pids": "pids.max"}
EVENTS = ("memory.events", "pids.events")
DELEGATED = ("user.delegate", "trusted.delegate")
"""Extended attributes that systemd gives to a group whose service has Delegate=yes."""


class Cgroups:
    """`directory` is where the resources' groups are, None when there are none; `why_not` then says why."""

    def __init__(self, root: Root, node: str) -> None:
        self.why_not = ""
        self.directory: Path | None = None
        self._refused: dict[str, str] | None = None  # controller -> why it cannot be had; None: not tried yet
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
            self.why_not = f"{error.filename or 'cgroup v2'}: {error.strerror}"
        if self.directory is not None:
            self._sweep(self.directory)

    def make(self, resource_id: str, *, anew: bool = False) -> str:
        """The directory of the resource's group, made when missing; "" when it can have none. `anew`: an empty one is
        replaced, so that the kernel counts from now on (`reached`)."""
        if self.directory is None:
            return ""
        path = self.directory / _name(resource_id)
        if anew:
            with contextlib.suppress(OSError):  # there is none, or processes live in it
                path.rmdir()
        try:
            path.mkdir(exist_ok=True)
        except OSError:  # the tree was taken from us; the marks remain
            return ""
        return str(path)

    def limit(self, resource_id: str, limits: Mapping[str, str]) -> list[str]:
        """Set the resource's limits (file -> text), take back those of before, and say why some are not in force."""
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
                failures.append(f"{file}: {reason}")
        return failures

    def reached(self, resource_id: str) -> str:
        """Which limits the kernel has enforced since the resource's start, in words; "" for none."""
        if self.directory is None:
            return ""
        events = []
        for file in EVENTS:
            try:
                events.append((self.directory / _name(resource_id) / file).read_text(encoding="ascii"))
            except OSError:  # no controller, no limit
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
        """SIGKILL to all members in one stroke, against which no fork helps (since Linux 5.14)."""
        if self.directory is not None:
            with contextlib.suppress(FileNotFoundError):
                (self.directory / _name(resource_id) / "cgroup.kill").write_text("1", encoding="ascii")

    def close(self) -> None:
        """What is empty goes; the rest stays with the resources that run on."""
        if self.directory is not None:
            self._sweep(self.directory)
            with contextlib.suppress(OSError):
                self.directory.rmdir()

    def _sweep(self, directory: Path) -> None:
        """Groups without members are of no use; those with members cannot be removed, and are not."""
        for path in sorted(directory.iterdir()):
            if path.is_dir():
                with contextlib.suppress(OSError):
                    path.rmdir()


def enable_controllers(directory: Path) -> dict[str, str]:
    """For the groups in `directory`, each by itself: a kernel may refuse one. Returns the refused with the reasons."""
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
    """The cluster's processes, and those that they fork meanwhile. One that has ended cannot be moved."""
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
    return {int(line) for line in text.split() if line != "0"}  # 0: of a namespace that we do not see


def own_group() -> Path:
    """The directory of the cluster's group in the unified hierarchy. Raises OSError when none is mounted."""
    mount = next(
        (fields[4] for line in Path("/proc/self/mountinfo").read_text(encoding="utf-8").splitlines()
         if "cgroup2" in (fields := line.split())[fields.index("-") + 1 :]), None,
    )  # fmt: skip
    if mount is None:
        raise FileNotFoundError(2, "is not mounted", "cgroup v2")
    for line in Path("/proc/self/cgroup").read_text(encoding="utf-8").splitlines():
        if line.startswith("0::"):
            own = Path(mount) / os.path.relpath(line[3:], "/")
            return own.parent if own.name == CLUSTER else own
    raise FileNotFoundError(2, "has no entry for this process", "cgroup v2")


def _name(resource_id: str) -> str:
    """A directory's name that no file of the kernel's has, for those hold a dot."""
    return "r-" + quote(resource_id, safe="").replace(".", "%2E")[:MAX_NAME_LENGTH]
