# SPDX-License-Identifier: GPL-2.0-or-later
"""Runs a command where it cannot change the running cluster, with or without privileges.

* Namespaces of its own hide the cluster's processes, network and shared memory.
* A seccomp filter fails every connection to a unix socket, wherever the socket lies.
* Files are read-only outside the given folders, and only harmless devices can be opened.
* root keeps the capabilities for access to files and no others.

This guards against mistakes. It is no barrier against a hostile command, which may write to its user's home.
The file is also the program that enters the sandbox, so it imports only the standard library.
Sources: namespaces(7), mount_setattr(2), seccomp_rule_add(3).
"""

from __future__ import annotations

import ctypes
import errno
import json
import os
import signal
import socket
import subprocess
import sys
from collections.abc import Mapping, Sequence
from typing import NamedTuple, NoReturn

CLONE_NEWNS, CLONE_NEWIPC, CLONE_NEWUSER, CLONE_NEWPID, CLONE_NEWNET = (1 << bit for bit in (17, 27, 28, 29, 30))
MS_RDONLY, MS_NOSUID, MS_NODEV, MS_NOEXEC, MS_BIND, MS_REC, MS_PRIVATE = (1 << bit for bit in (0, 1, 2, 3, 12, 14, 18))
MOUNT_ATTR_RDONLY, MOUNT_ATTR_NODEV = 1, 4
AT_FDCWD, AT_RECURSIVE = -100, 0x8000
SYS_MOUNT_SETATTR = 442
PR_SET_PDEATHSIG, PR_CAPBSET_DROP = 1, 24
FILE_CAPABILITIES = (0, 1, 3)
"""CAP_CHOWN, CAP_DAC_OVERRIDE and CAP_FOWNER."""
SCMP_ACT_ALLOW, SCMP_ACT_ERRNO, SCMP_CMP_MASKED_EQ = 0x7FFF0000, 0x50000, 7
SOCK_TYPE_MASK = 0xF
DEVICES = ("/dev/null", "/dev/zero", "/dev/full", "/dev/random", "/dev/urandom", "/dev/tty", "/dev/pts")

_libc = ctypes.CDLL(None, use_errno=True)


class SandboxUnavailable(Exception):
    """The system does not provide what the sandbox needs. The command was not started."""


class Files(NamedTuple):
    """Existing folders and files, by their real paths. Where folders nest, the innermost one counts."""

    writable: list[str]
    protected: list[str]
    emptied: list[str]
    """Replaced by an empty, writable folder that disappears with the command."""
    replaced: dict[str, str]
    """Maps the path of a program to the program that is mounted over it."""


def run(command: Sequence[str], environment: Mapping[str, str], files: Files, output: int | None = None) -> int:
    """Run `command` in the sandbox and return its exit code. Processes that it leaves behind are killed.

    Its standard output and error go to the descriptor `output`. Raises SandboxUnavailable, or OSError if the command
    cannot be executed.
    """
    reading, writing = os.pipe()
    with open(reading, "rb") as pipe:
        try:
            program = [sys.executable, "-I", "-S", __file__, str(writing), json.dumps(files), *command]
            os.set_inheritable(writing, True)  # and the caller's own descriptors stay open, as for `-x <(...)`
            status = subprocess.run(
                program, env=environment, stdout=output, stderr=output, close_fds=False, check=False
            ).returncode
        finally:
            os.close(writing)
        report = pipe.read().decode()
    if report.isdigit():
        raise OSError(int(report), os.strerror(int(report)))
    if report:
        raise SandboxUnavailable(report)
    return status


def _main(report: int, files: Files, command: Sequence[str]) -> NoReturn:
    """Write to `report` why there is no sandbox, or the errno with which the command failed to start."""
    signal.signal(signal.SIGINT, lambda number, frame: None)  # the terminal interrupts the command itself
    os.set_inheritable(report, False)
    try:
        _die_with_parent()
        _enter_namespaces()
        if child := os.fork():  # only children are in the new PID namespace
            _exit_as(os.waitstatus_to_exitcode(os.waitpid(child, 0)[1]))
        _die_with_parent()
        _restrict_files(files)
        _drop_capabilities()
        _forbid_connections()
    except OSError as error:
        os.write(report, (error.strerror or str(error)).encode(errors="replace"))
        os._exit(1)
    try:
        _exit_as(subprocess.run(command, close_fds=False, check=False).returncode)
    except OSError as error:
        os.write(report, str(error.errno).encode())
        os._exit(1)


def _exit_as(status: int) -> NoReturn:
    os._exit(status if status >= 0 else 128 - status)


def _check(result: int, what: str) -> None:
    if result != 0:
        raise OSError(ctypes.get_errno(), f"{what}: {os.strerror(ctypes.get_errno())}")


def _die_with_parent() -> None:
    _check(_libc.prctl(PR_SET_PDEATHSIG, ctypes.c_ulong(signal.SIGKILL)), "prctl")


def _enter_namespaces() -> None:
    spaces = CLONE_NEWNS | CLONE_NEWIPC | CLONE_NEWPID | CLONE_NEWNET
    if _libc.unshare(spaces) == 0:
        return
    user, group = os.geteuid(), os.getegid()
    _check(_libc.unshare(spaces | CLONE_NEWUSER), "creating a user namespace")
    for name, text in (("setgroups", "deny"), ("uid_map", f"{user} {user} 1"), ("gid_map", f"{group} {group} 1")):
        with open(f"/proc/self/{name}", "w", encoding="ascii") as file:
            file.write(text)


def _restrict_files(files: Files) -> None:
    here = os.getcwd()
    devices = [path for path in DEVICES if os.path.exists(path)]
    writable = [path for path in files.writable if not os.statvfs(path).f_flag & os.ST_RDONLY]
    _mount("none", "/", "", MS_REC | MS_PRIVATE)
    for path in sorted({*writable, *files.protected, *devices}):  # a mount of its own has attributes of its own
        try:
            _mount(path, path, "", MS_BIND | MS_REC)
        except OSError:
            if os.path.exists(path):  # the folder of another node may have been removed since it was listed
                raise
    for path, replacement in files.replaced.items():
        _mount(replacement, path, "", MS_BIND)
    _set_attributes("/", AT_RECURSIVE, add=MOUNT_ATTR_RDONLY | MOUNT_ATTR_NODEV)
    for path in writable:
        _set_attributes(path, 0, remove=MOUNT_ATTR_RDONLY)
    for path in devices:
        _set_attributes(path, 0, remove=MOUNT_ATTR_NODEV)
    for path in files.emptied:
        _mount("tmpfs", path, "tmpfs", MS_NOSUID | MS_NODEV)
    _mount("proc", "/proc", "proc", MS_RDONLY | MS_NOSUID | MS_NODEV | MS_NOEXEC)
    if os.access(here, os.X_OK):
        os.chdir(here)  # onto the new mount


def _mount(source: str, target: str, kind: str, flags: int) -> None:
    result = _libc.mount(os.fsencode(source), os.fsencode(target), kind.encode(), ctypes.c_ulong(flags), None)
    _check(result, f"mounting {target}")


def _set_attributes(path: str, flags: int, *, add: int = 0, remove: int = 0) -> None:
    attributes = (ctypes.c_uint64 * 4)(add, remove, 0, 0)
    number, folder, how, size = map(ctypes.c_long, (SYS_MOUNT_SETATTR, AT_FDCWD, flags, ctypes.sizeof(attributes)))
    _check(_libc.syscall(number, folder, os.fsencode(path), how, attributes, size), "mount_setattr (Linux 5.12)")


def _drop_capabilities() -> None:
    with open("/proc/sys/kernel/cap_last_cap", encoding="ascii") as file:
        last = int(file.read())
    for capability in range(last + 1):
        if capability not in FILE_CAPABILITIES:
            _check(_libc.prctl(PR_CAPBSET_DROP, ctypes.c_ulong(capability)), "dropping capabilities")


class _Comparison(ctypes.Structure):
    _fields_ = (
        ("argument", ctypes.c_uint),
        ("op", ctypes.c_int),
        ("mask", ctypes.c_uint64),
        ("value", ctypes.c_uint64),
    )


def _forbid_connections() -> None:
    """Fail connect(2), and the creation of datagram sockets and io_urings, which can send without it."""
    seccomp = ctypes.CDLL("libseccomp.so.2")
    seccomp.seccomp_init.restype = ctypes.c_void_p
    rules = ctypes.c_void_p(seccomp.seccomp_init(SCMP_ACT_ALLOW))

    def forbid(name: bytes, condition: _Comparison | None = None) -> int:
        count, conditions = (0, None) if condition is None else (1, ctypes.byref(condition))
        call = seccomp.seccomp_syscall_resolve_name(name)
        return int(seccomp.seccomp_rule_add_array(rules, SCMP_ACT_ERRNO | errno.EACCES, call, count, conditions))

    results = [forbid(b"connect"), forbid(b"io_uring_setup")]
    for kind in (socket.SOCK_DGRAM, socket.SOCK_RAW):
        is_of_kind = _Comparison(1, SCMP_CMP_MASKED_EQ, SOCK_TYPE_MASK, kind)
        results += [forbid(b"socket", is_of_kind), forbid(b"socketpair", is_of_kind)]
    if failure := min(results) or seccomp.seccomp_load(rules):
        raise OSError(-failure, f"seccomp: {os.strerror(-failure)}")


if __name__ == "__main__":
    _main(int(sys.argv[1]), Files(*json.loads(sys.argv[2])), sys.argv[3:])
