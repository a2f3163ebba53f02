# SPDX-License-Identifier: GPL-2.0-or-later
"""Runs a program in namespaces of its own, which needs root.

Problem. Some agents create files or set attributes in validate-all. And a program may fail on the standby only because
the resource's file system or address is on the other node.

Rule. A sealed program sees every mount read-only, an empty /run without the sockets of the cluster and of systemd, and
no other process. It cannot mount, or configure the network. Any program can also be run without some mounts, and
without the node's network. This guards against careless agents, not hostile ones: root can still open a disk.

The copies of the mounts are slaves. So no unmount in here reaches the node, and the node's unmounts arrive here.

Sources: mount_namespaces(7), pid_namespaces(7), mount_setattr(2), capabilities(7).
"""

from __future__ import annotations

import ctypes
import fcntl
import os
import select
import signal
import socket
import struct
import time
from typing import NoReturn

import msgspec

from ha.drill.file_systems import mount_points
from ha.drill.model import is_below
from ha.drill.places import real_mount
from ha.lib import proc
from ha.root import Root
from ha.runner.model import End, Job
from ha.runner.process import KILL_WAIT_MS, call

SETUP_TIMEOUT_MS = 10_000
SCRATCH = "/run/tmp"
"""Where a sealed program may write."""

_NEW_MOUNTS, _NEW_IPC, _NEW_PIDS, _NEW_NETWORK = 0x20000, 0x8000000, 0x20000000, 0x40000000
_RECURSIVE_SLAVE, _DETACH = 0x4000 | 0x80000, 2
_SYS_MOUNT_SETATTR, _AT_FDCWD, _AT_RECURSIVE, _READ_ONLY = 442, -100, 0x8000, 1
_SET_PARENT_DEATH_SIGNAL, _DROP_CAPABILITY = 1, 24
_KEPT_CAPABILITIES = frozenset({0, 1, 2, 3, 4, 5, 6, 7, 10, 24, 29})
"""Access to files, signals, low ports, and what `su` needs."""
_SET_INTERFACE_FLAGS, _UP = 0x8914, 1

_libc = ctypes.CDLL(None, use_errno=True)


class SandboxError(Exception):
    """The namespaces cannot be set up, so the program has not run."""


class Isolation(msgspec.Struct, frozen=True):
    is_sealed: bool
    hidden_mounts: tuple[str, ...] = ()
    is_offline: bool = False


def call_isolated(root: Root, job: Job, isolation: Isolation) -> End:
    """Run the job, and return its end. Raises SandboxError."""
    if os.geteuid() != 0:
        raise SandboxError("this node does not run as root")
    reading, writing = os.pipe()
    if (child := os.fork()) == 0:
        _run_inside(root, job, isolation, writing)
    os.close(writing)
    try:
        answer = _read_all(reading, job.timeout_ms + KILL_WAIT_MS + SETUP_TIMEOUT_MS)
    finally:
        os.close(reading)
        os.kill(child, signal.SIGKILL)
        os.waitpid(child, os.WNOHANG if answer is None else 0)
    if not answer:
        raise SandboxError("its namespaces could not be set up in time")
    result: End | str = msgspec.msgpack.decode(answer, type=End | str)
    if isinstance(result, str):
        raise SandboxError(result)
    return result


def _read_all(descriptor: int, timeout_ms: int) -> bytes | None:
    """Return all that is written to a pipe, or None if it is still open at the timeout."""
    deadline, data = time.monotonic() + timeout_ms / 1000, b""
    while select.select([descriptor], [], [], max(0, deadline - time.monotonic()))[0]:
        if not (more := os.read(descriptor, 65_536)):
            return data
        data += more
    return None


def _run_inside(root: Root, job: Job, isolation: Isolation, pipe: int) -> NoReturn:
    """In a fork: enter the namespaces, run the job, and write its End, or the reason why it could not run."""
    try:
        try:
            _enter(root, isolation)
            result: End | str = call(job)
        except OSError as error:
            result = proc.as_text(f"{error.filename or 'setting up its namespaces'}: {error.strerror}")
        with open(pipe, "wb") as file:
            file.write(msgspec.msgpack.encode(result))
    finally:
        os._exit(0)


def _enter(root: Root, isolation: Isolation) -> None:
    flags = _NEW_MOUNTS | (_NEW_NETWORK if isolation.is_offline else 0)
    _checked("unshare", _libc.unshare(flags | (_NEW_PIDS | _NEW_IPC if isolation.is_sealed else 0)))
    if isolation.is_sealed:
        if first := os.fork():  # when the first process of the namespace exits, the kernel kills all others
            os.waitpid(first, 0)
            os._exit(0)
        _libc.prctl(_SET_PARENT_DEATH_SIGNAL, signal.SIGKILL, 0, 0, 0)
    _checked("mount", _libc.mount(None, b"/", None, ctypes.c_ulong(_RECURSIVE_SLAVE), None))
    hidden = [proc.as_text(real_mount(each)) for each in isolation.hidden_mounts]
    for point in reversed(mount_points() if hidden else ()):
        if is_below(proc.as_text(point), hidden) and point != "/" and point in mount_points():
            _checked(f"unmounting {point}", _libc.umount2(os.fsencode(point), _DETACH))
    if isolation.is_offline:
        with socket.socket() as any_socket:
            fcntl.ioctl(any_socket, _SET_INTERFACE_FLAGS, struct.pack("16sH22x", b"lo", _UP))
    if isolation.is_sealed:
        _seal(root)


def _seal(root: Root) -> None:
    _mount("proc", "/proc")
    attributes = struct.pack("4Q", _READ_ONLY, 0, 0, 0)
    arguments = (ctypes.c_long(_AT_FDCWD), b"/", ctypes.c_long(_AT_RECURSIVE), attributes, ctypes.c_long(32))
    _checked("mount_setattr, which needs Linux 5.12", _libc.syscall(ctypes.c_long(_SYS_MOUNT_SETATTR), *arguments))
    _mount("tmpfs", "/run", b"mode=755,size=64m")
    if root.run_dir.is_dir():  # a node with its own root directory
        _mount("tmpfs", str(root.run_dir), b"mode=755,size=64m")
    for folder in (SCRATCH, "/run/lock", root.agents_dir):
        os.makedirs(folder, exist_ok=True)
    os.chmod(SCRATCH, 0o1777)
    last = int(proc.read(proc.PROC / "sys/kernel/cap_last_cap"))
    dropped = set(range(last + 1)) - _KEPT_CAPABILITIES
    for capability in dropped:
        _checked("dropping capabilities", _libc.prctl(_DROP_CAPABILITY, capability, 0, 0, 0))


def _mount(kind: str, point: str, options: bytes | None = None) -> None:
    _checked(f"mounting {point}", _libc.mount(kind.encode(), os.fsencode(point), kind.encode(), None, options))


def _checked(what: str, result: int) -> None:
    if result < 0:
        raise OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()), what)
