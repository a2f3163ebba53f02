# SPDX-License-Identifier: GPL-2.0-or-later
"""Tiny workers for tests of rmd and apphbd. They send heartbeats, or misbehave in a chosen way."""

from __future__ import annotations

import fcntl
import os
import select
import signal
import socket
import struct
import sys

from ha.apphbd import daemon
from ha.apphbd.io.loop import boot_time_ms
from ha.apphbd.io.watchdog import WDIOC_GETBOOTSTATUS, WDIOC_GETSUPPORT, WDIOC_SETPRETIMEOUT, WDIOC_SETTIMEOUT
from ha.apphbd.msg import BEATS_VARIABLE, Beat, Goodbye
from ha.ipc import codec
from ha.ipc.frames import FrameReader, frame
from ha.ipc.hello import PROTOCOL, Hello
from ha.ipc.limits import MAX_FRAME_BYTES
from ha.rmd.msg import LeaveCluster, LeftCluster
from ha.root import Root

INTERVAL_MS = 50
WARNTIME_MS = 250
DEADLINE_MS = 600


def beating(root: Root) -> int:
    """Beat until SIGTERM, and print a line then. Print "hup" on SIGHUP."""
    return _beat(root, os.environ["SUPERVISOR_PROCESS_NAME"])


def telling_its_policy(root: Root) -> int:
    """Print the scheduling policy, then beat."""
    print(f"policy {os.sched_getscheduler(0)}", flush=True)
    return beating(root)


def with_a_child(root: Root) -> int:
    """Start a child in the worker's process group and print its pid, then beat."""
    print(os.posix_spawn("/bin/sleep", ["sleep", "1000"], os.environ), flush=True)
    return beating(root)


def crashing(root: Root) -> int:
    """Beats once and dies."""
    _send(_beat_of(os.environ["SUPERVISOR_PROCESS_NAME"]))
    print("about to crash", flush=True)
    raise RuntimeError("this worker crashes")


def silent(root: Root) -> int:
    """Never beats."""
    signal.pause()
    return 0


def silent_when_told(root: Root) -> int:
    """Beat until SIGTERM. If the file /silent exists, record this worker there and never beat."""
    silence = root.path("/silent")
    if not silence.exists():
        return beating(root)
    silence.write_text(str(os.getpid()))
    return silent(root)


def wedging(root: Root) -> int:
    """Beat until SIGHUP, then block forever in `wedged_here`."""
    name = os.environ["SUPERVISOR_PROCESS_NAME"]
    received: list[int] = []
    signal.signal(signal.SIGHUP, lambda number, frame: received.append(number))
    while not received:
        _send(_beat_of(name))
        select.select([], [], [], INTERVAL_MS / 1000)
    return wedged_here()


def wedged_here() -> int:
    while True:
        signal.pause()


def obedient_crmd(root: Root) -> int:
    """Act as the crmd: when rmd asks it to leave the cluster, leave once the file `may-leave` exists."""
    asked = False
    while True:
        with _link_to_rmd(root) as rmd:
            reader = FrameReader(MAX_FRAME_BYTES)
            while True:
                _send(_beat_of("crmd"))
                if asked and root.path("/may-leave").exists():
                    rmd.sendall(frame(codec.encode(LeftCluster()), MAX_FRAME_BYTES))
                    asked = False
                if not select.select([rmd], [], [], INTERVAL_MS / 1000)[0]:
                    continue
                data = rmd.recv(65536)
                if not data:
                    break
                for message in map(codec.decode, reader.feed(data)):
                    if isinstance(message, LeaveCluster):
                        print("asked to leave", flush=True)
                        asked = True


def _link_to_rmd(root: Root) -> socket.socket:
    link = socket.socket(socket.AF_UNIX, socket.SOCK_STREAM)
    link.connect(str(root.socket("rmd")))
    link.sendall(frame(codec.encode(Hello(protocol=PROTOCOL, kind="worker", name="crmd")), MAX_FRAME_BYTES))
    return link


def leaving_for_good(root: Root) -> int:
    """Exit with the status that prevents a restart."""
    return 100


def _beat(root: Root, name: str) -> int:
    read, write = os.pipe2(os.O_NONBLOCK | os.O_CLOEXEC)
    received: list[int] = []
    for number in (signal.SIGTERM, signal.SIGHUP):
        signal.signal(number, lambda number, frame: received.append(number))
    signal.set_wakeup_fd(write)
    print(f"{name} starts", flush=True)
    while signal.SIGTERM not in received:
        _send(_beat_of(name))
        if signal.SIGHUP in received:
            received.clear()
            print("hup", flush=True)
        if select.select([read], [], [], INTERVAL_MS / 1000)[0]:
            os.read(read, 4096)
    _send(Goodbye(module=name, pid=os.getpid()))
    print(f"{name} stops", file=sys.stderr, flush=True)
    return 0


def _beat_of(name: str) -> Beat:
    return Beat(
        module=name, pid=os.getpid(), interval_ms=INTERVAL_MS, warntime_ms=WARNTIME_MS, deadline_ms=DEADLINE_MS,
        at_ms=boot_time_ms(),
    )  # fmt: skip


def _send(message: Beat | Goodbye) -> None:
    try:
        os.write(int(os.environ[BEATS_VARIABLE]), codec.encode(message))
    except BlockingIOError:
        return  # apphbd is being restarted: the next beat arrives


def misconfigured(root: Root) -> int:
    """Fail with a configuration error."""
    print("test.cf:1: this is a mistake", file=sys.stderr)
    return 78


def apphbd_without_magic_close(root: Root) -> int:
    """The real apphbd, on a driver with a fixed timeout of 30 s that stops when it is closed."""

    def driver(descriptor: int, request: int, argument: bytes) -> bytes:
        return struct.pack("=II32s", 0x8000, 0, b"plain") if request == WDIOC_GETSUPPORT else struct.pack("i", 30)

    fcntl.ioctl = driver  # type: ignore[assignment]
    return daemon.main(root)


def apphbd_after_a_reset(root: Root) -> int:
    """The real apphbd, on a fake driver that reports a past reset and prints the timeouts it is given."""

    def driver(descriptor: int, request: int, argument: bytes) -> bytes:
        if name := {WDIOC_SETTIMEOUT: "timeout", WDIOC_SETPRETIMEOUT: "pre-timeout"}.get(request):
            print(f"driver: {name} {struct.unpack('i', argument)[0]} s", flush=True)
        return struct.pack("i", 0x20) if request == WDIOC_GETBOOTSTATUS else argument

    fcntl.ioctl = driver  # type: ignore[assignment]
    return daemon.main(root)
