# SPDX-License-Identifier: GPL-2.0-or-later
"""Process and memory file descriptors, and renameat2, on any build of Python.

A Python built against old kernel headers, as conda's and uv's are, lacks `os.pidfd_open`, `signal.pidfd_send_signal`,
`os.memfd_create` and the seal constants even on a kernel that has them. The functions here use Python's own where they
exist, and the C library otherwise. Setup and installation run this module before any dependency is installed.

Source: pidfd_open(2), pidfd_send_signal(2), memfd_create(2), fcntl(2), rename(2).
"""

from __future__ import annotations

import os
import signal
import sys

MFD_CLOEXEC = 1
MFD_ALLOW_SEALING = 2
F_ADD_SEALS = 1033
F_SEAL_SEAL = 1
F_SEAL_SHRINK = 2
F_SEAL_GROW = 4
RENAME_NOREPLACE = 1
RENAME_EXCHANGE = 2
_AT_FDCWD = -100

# By number, because glibc has wrappers only since 2.36. Alpha, IA-64 and MIPS count differently.
_SYS_PIDFD_SEND_SIGNAL = 424
_SYS_PIDFD_OPEN = 434


def pidfd_open(pid: int) -> int:
    """Return a close-on-exec descriptor that refers to the process and becomes readable when it exits."""
    if hasattr(os, "pidfd_open"):
        return os.pidfd_open(pid)
    return _call_libc("syscall", _SYS_PIDFD_OPEN, pid, 0)


def pidfd_send_signal(pidfd: int, number: int) -> None:
    """Send a signal to the process of a descriptor from `pidfd_open`."""
    if hasattr(signal, "pidfd_send_signal"):
        signal.pidfd_send_signal(pidfd, number)
    else:
        _call_libc("syscall", _SYS_PIDFD_SEND_SIGNAL, pidfd, number, 0, 0)


def memfd_create(name: str, flags: int = MFD_CLOEXEC) -> int:
    """Return the descriptor of a new anonymous file in memory."""
    if hasattr(os, "memfd_create"):
        return os.memfd_create(name, flags)
    return _call_libc("memfd_create", os.fsencode(name), flags)


def renameat2(source: str, target: str, flags: int) -> None:
    """Rename a file, but only if the target is missing, or exchange the two."""
    _call_libc("renameat2", _AT_FDCWD, os.fsencode(source), _AT_FDCWD, os.fsencode(target), flags)


def _call_libc(function: str, *arguments: int | bytes) -> int:
    """Call a function of the C library, and raise OSError if it fails."""
    import ctypes  # optional in CPython, and most builds never get here

    if any(isinstance(value, int) and not -(2**31) <= value < 2**31 for value in arguments):
        raise OverflowError(f"{function}: an argument does not fit a C int")  # truncated, a pid would be another's
    call = getattr(ctypes.CDLL(None, use_errno=True), function)
    result: int = call(*(ctypes.c_long(value) if isinstance(value, int) else value for value in arguments))
    if result < 0:
        raise OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()))
    return result


def lacking() -> str:
    """Return what the kernel lacks for supervising processes, with the remedy; "" if it lacks nothing."""
    try:
        os.close(pidfd_open(os.getpid()))
    except OSError as error:
        return f"pidfd_open: {error.strerror}: Linux 5.3 or newer is needed, and no filter of system calls against it"
    return ""


if __name__ == "__main__":
    sys.exit(lacking() or None)
