# SPDX-License-Identifier: GPL-2.0-or-later
"""Sends garbage to every socket of a cluster. No worker may die, and memory and logs must stay bounded.

    python -m tests.real.programs.garbage [--count 100000] [--seed 1] [--entrance udp] [--entrance cib.sock] ...

On every UDP port: random bytes, truncated and mutated real packets, packets signed with a wrong key; what the kernel
dropped before the worker could read it is sent again. On every unix socket of a node: random bytes, truncated and
mutated real messages, framed random bytes, each on a connection of its own, and messages of 10 MB. toolsd's real
messages are tools' requests, and most mutated ones cost it a fork. Prints how many a second were taken, and how
memory and logs grew.
"""

from __future__ import annotations

import argparse
import contextlib
import errno
import os
import random
import socket
import stat
import struct
import sys
import time
from collections.abc import Callable, Iterator, Sequence
from pathlib import Path

from ha.cib.msg import Query
from ha.crm.msg import GetState
from ha.heartbeat.model.authkeys import parse as parse_authkeys
from ha.heartbeat.model.wire.fields import Fields
from ha.heartbeat.model.wire.packet import pack
from ha.heartbeat.model.wire.sealed import SALT_BYTES, Nonces
from ha.ipc import codec
from ha.ipc.frames import frame
from ha.ipc.hello import PROTOCOL, Hello
from ha.ipc.limits import MAX_FRAME_BYTES
from ha.toolsd import request
from tests.real.support import cluster
from tests.real.support.waiting import wait_for

GIANTS = 100
GIANT_BYTES = 10 * 1024 * 1024
MAX_GROWTH_KB = 48 * 1024
"""A worker may keep buffers that it has grown, but must not grow in proportion to its input."""
MAX_LOG_GROWTH_BYTES = 1024 * 1024
"""The allowed growth of all of a node's logs per socket. Rejections must be counted, not logged one by one."""
SEND_TIMEOUT_S = 5
POOL = 256
"""The number of real packets prepared in advance. Signing each one would take most of the sender's time."""
UDP_BURST = 64
"""The number of packets sent between two checks of the kernel's drop counter."""

UDP = "udp"

Source = Callable[[random.Random], bytes]


def real_packet(chance: random.Random, keys: str, senders: Sequence[str]) -> bytes:
    """Return a valid status packet from one of `senders`."""
    fields = [
        ("t", "status"), ("st", "active"), ("dt", "3e8"), ("protocol", "1"), ("src", chance.choice(senders)),
        ("seq", f"{chance.randrange(1, 5000):x}"), ("hg", f"{int(time.time()):x}"), ("ts", f"{int(time.time()):x}"),
        ("ld", "0.1 0.1 0.1 1/100 100"), ("ttl", "3"),
    ]  # fmt: skip
    return pack(Fields(fields), parse_authkeys(keys, "keys"), nonces=Nonces(chance.randbytes(SALT_BYTES)))


def packets(keys: str, chance: random.Random) -> dict[str, Source]:
    wrong = f"auth 1\n1 chacha20-poly1305 {chance.randbytes(32).hex()}\n"
    # Signed with the cluster's key, but from no real node: a mutation outside the signature must not turn it into a
    # message from a node that never sent it. Only a holder of the key could forge that.
    real = [real_packet(chance, keys, ["nx"]) for _ in range(POOL)]
    forged = [real_packet(chance, wrong, ["n1", "n2", "nx"]) for _ in range(POOL)]
    return {
        "random bytes": lambda chance: chance.randbytes(chance.randrange(1, 1500)),
        "truncated": lambda chance: truncated(chance, chance.choice(real)),
        "mutated": lambda chance: mutated(chance, chance.choice(real)),
        "wrong signature": lambda chance: chance.choice(forged),
    }


HELLO = frame(codec.encode(Hello(protocol=PROTOCOL, kind="program", name="garbage")), MAX_FRAME_BYTES)
REAL = (
    HELLO,
    frame(codec.encode(GetState(request_id="x")), MAX_FRAME_BYTES),
    frame(codec.encode(Query(request_id="x", xpath="//nvpair[@id='x']")), MAX_FRAME_BYTES),
)
TOOL_REQUESTS = tuple(
    frame(request.OPENING + b"\0".join(words), request.MAX_REQUEST_BYTES)
    for words in ((b"crm_node", b"1", b"-n", b"LANG=C"), (b"crm_mon", b"2", b"-1", b"-X", b"TZ=UTC", b"CIB_file=/x"))
)


def messages(real: Sequence[bytes]) -> dict[str, Source]:
    return {
        "random bytes": lambda chance: chance.randbytes(chance.randrange(1, 1500)),
        "truncated": lambda chance: truncated(chance, chance.choice(real)),
        "mutated": lambda chance: mutated(chance, chance.choice(real)),
        "framed random bytes": lambda chance: frame(chance.randbytes(chance.randrange(1, 1500)), MAX_FRAME_BYTES),
    }


def truncated(chance: random.Random, data: bytes) -> bytes:
    return data[: chance.randrange(len(data))]


def mutated(chance: random.Random, data: bytes) -> bytes:
    changed = bytearray(data)
    for _ in range(chance.randrange(1, 4)):
        changed[chance.randrange(len(changed))] ^= chance.randrange(1, 256)
    return bytes(changed) if changed != data else mutated(chance, data)


# Sending -------------------------------------------------------------------------------------------------------------


def flood_udp(port: int, source: Source, count: int, chance: random.Random) -> None:
    """Send packets until the worker has actually read `count` of them."""
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as out:
        _, dropped = inbox(port)
        left = count
        while left > 0:
            burst = min(left, UDP_BURST)
            for _ in range(burst):
                out.sendto(source(chance), ("127.0.0.1", port))
            waiting, now_dropped = inbox(port)
            left -= max(0, burst - (now_dropped - dropped))
            if now_dropped > dropped:
                await_reader(port, waiting)
            dropped = now_dropped


def await_reader(port: int, waiting: int) -> None:
    wait_for(lambda: inbox(port)[0] <= waiting // 2, "the worker reads on")


def inbox(port: int) -> tuple[int, int]:
    """Return the bytes queued on the port's socket, and the packets the kernel dropped (proc(5), /proc/net/udp)."""
    wanted = f":{port:04X}"
    for line in Path("/proc/net/udp").read_text().splitlines()[1:]:
        words = line.split()
        if words[1].endswith(wanted):
            return int(words[4].partition(":")[2], 16), int(words[-1])
    raise AssertionError(f"nobody listens on UDP port {port}")


def flood_unix(path: Path, source: Source, count: int, chance: random.Random) -> None:
    """Send `count` messages, as datagrams or on one connection each. Half of them follow a valid greeting."""
    kind = kind_of(path)
    if kind == socket.SOCK_DGRAM:
        with connected(path, kind) as out:
            for _ in range(count):
                out.send(source(chance) or b"\0")
        return
    for number in range(count):
        # The worker may close the connection before everything is sent.
        with contextlib.suppress(BrokenPipeError, ConnectionResetError), connected(path, kind) as out:
            out.sendall((HELLO if number % 2 else b"") + source(chance))


def flood_toolsd(path: Path, source: Source, count: int, chance: random.Random) -> None:
    """Flood toolsd. It does not fork for a caller that has left, so a complete message waits for its reply."""
    for _ in range(count):
        data = source(chance)
        with contextlib.suppress(BrokenPipeError, ConnectionResetError), connected(path, socket.SOCK_STREAM) as out:
            out.sendall(data)
            if request.read_number(data) <= len(data) - request.NUMBER_BYTES:
                out.recv(request.NUMBER_BYTES)


def kind_of(path: Path) -> int:
    try:
        with connected(path, socket.SOCK_STREAM):
            return socket.SOCK_STREAM
    except OSError as error:
        if error.errno != errno.EPROTOTYPE:
            raise
    return socket.SOCK_DGRAM


@contextlib.contextmanager
def connected(path: Path, kind: int) -> Iterator[socket.socket]:
    with socket.socket(socket.AF_UNIX, kind) as out:
        # Use the kernel's timeout: with Python's, a full backlog would be an error instead of a wait.
        out.setsockopt(socket.SOL_SOCKET, socket.SO_SNDTIMEO, struct.pack("ll", SEND_TIMEOUT_S, 0))
        out.connect(str(path))
        yield out


def giants(path: Path, count: int) -> None:
    """Send oversized messages. The kernel rejects such a datagram, and the worker's limit rejects it on a stream."""
    body = GIANT_BYTES.to_bytes(4, "big") + b"\0" * GIANT_BYTES
    kind = kind_of(path)
    for _ in range(count):
        with contextlib.suppress(BrokenPipeError, ConnectionResetError), connected(path, kind) as out:
            try:
                out.sendall(body)
            except OSError as error:
                if error.errno != errno.EMSGSIZE:
                    raise


# Judging -------------------------------------------------------------------------------------------------------------


def sockets(c: cluster.TestCluster, node: str) -> list[Path]:
    folder = c.layout.root(node).run_dir
    return sorted(path for path in folder.rglob("*") if stat.S_ISSOCK(path.lstat().st_mode))


def resident_kb(pid: int) -> int:
    for line in Path(f"/proc/{pid}/status").read_text().splitlines():
        if line.startswith("VmRSS:"):
            return int(line.split()[1])
    return 0


class Judge:
    """Raises AssertionError as soon as a worker has died, or its memory or the log has grown too much."""

    def __init__(self, c: cluster.TestCluster) -> None:
        self.c = c
        self.workers = {node: c.workers(node) for node in c.layout.nodes}
        self.memory = {pid: resident_kb(pid) for workers in self.workers.values() for pid in workers.values()}
        self.logs = self.log_bytes()

    def judge(self) -> None:
        for node, workers in self.workers.items():
            for worker, pid in workers.items():
                assert Path(f"/proc/{pid}").exists(), f"{worker} on {node} died"
                grown = resident_kb(pid) - self.memory[pid]
                assert grown < MAX_GROWTH_KB, f"{worker} on {node} grew by {grown} kB"

    def judge_logs(self) -> None:
        now = self.log_bytes()
        for node, size in now.items():
            grown = size - self.logs[node]
            assert grown < MAX_LOG_GROWTH_BYTES, f"the logs of {node} grew by {grown} bytes"
        self.logs = now

    def log_bytes(self) -> dict[str, int]:
        folders = {node: self.c.layout.root(node).log_dir for node in self.c.layout.nodes}
        return {node: sum(path.stat().st_size for path in folder.iterdir()) for node, folder in folders.items()}

    def most_grown(self) -> str:
        grown = {
            f"{worker} on {node}": resident_kb(pid) - self.memory[pid]
            for node, workers in self.workers.items()
            for worker, pid in workers.items()
        }
        worst = max(grown, key=lambda name: grown[name])
        return f"{worst} by {grown[worst]} kB"


def run(
    c: cluster.TestCluster,
    count: int,
    seed: int,
    tell: Callable[[str], None],
    giants_each: int = GIANTS,
    entrances: Sequence[str] = (),
) -> None:
    """Send `count` of each kind to each entrance: "udp" or the name of a socket of the first node. Default: all.

    Raises AssertionError as soon as a guarantee is violated.
    """
    chance = random.Random(seed)
    c.settle()
    events = c.events()
    judge = Judge(c)
    node = c.layout.nodes[0]
    if not entrances or UDP in entrances:
        for name, source in packets(c.layout.root(node).authkeys.read_text(), chance).items():
            began = time.monotonic()
            for target in c.layout.nodes:
                flood_udp(c.layout.ports[target], source, count, chance)
            judge.judge()
            tell(f"udp, {name}: {count} to each of {len(c.layout.nodes)} ports, {rate(3 * count, began)}")
        judge.judge_logs()
    for path in sockets(c, node):
        if entrances and path.name not in entrances:
            continue
        began = time.monotonic()
        flood, real = (flood_toolsd, TOOL_REQUESTS) if path.stem == "toolsd" else (flood_unix, REAL)
        kinds = messages(real)
        for source in kinds.values():
            flood(path, source, count, chance)
            judge.judge()
        speed = rate(len(kinds) * count, began)
        giants(path, giants_each)
        judge.judge()
        judge.judge_logs()
        tell(f"{path.name}: {count} of each of {len(kinds)} kinds, {speed}; {giants_each} of {GIANT_BYTES} bytes")
        assert c.events() == events, f"{path.name}: the service was affected"
    c.settle()
    judge.judge()
    assert c.events() == events, "the service was affected"
    tell(f"every worker lives; the most that one grew: {judge.most_grown()}")


def rate(count: int, began: float) -> str:
    return f"{count / (time.monotonic() - began):.0f} a second"


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--count", type=int, default=100_000, help="of each kind, on each entrance")
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--entrance", action="append", default=[], help="udp or a socket's name; may be repeated")
    options = parser.parse_args()
    print(f"seed {options.seed}, pid {os.getpid()}", flush=True)
    with cluster.running(3) as c:
        c.add_recorder("service")
        # A real sender has its own machine, so the sender's CPU use must not starve the nodes.
        os.nice(19)
        run(c, options.count, options.seed, lambda text: print(text, flush=True), entrances=options.entrance)
    return 0


if __name__ == "__main__":
    sys.exit(main())
