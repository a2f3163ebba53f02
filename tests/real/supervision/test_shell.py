# SPDX-License-Identifier: GPL-2.0-or-later
"""The worker shell in real processes: links, durable state, timers, clients, unknown peers and disconnects."""

from __future__ import annotations

import contextlib
import os
import signal
import socket
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

import pytest

from ha.crm.msg import FailResource, GetState, State
from ha.ipc import codec
from ha.ipc.client import Connection, NotConnected
from ha.ipc.frames import frame
from ha.ipc.hello import PROTOCOL, Hello
from ha.ipc.limits import MAX_FRAME_BYTES
from ha.root import Root
from tests.real.support.waiting import wait_for

pytestmark = pytest.mark.heavy


@pytest.fixture
def root(short_path: Path) -> Root:
    root = Root.choose(short_path / "n1")
    root.config_dir.mkdir(parents=True)
    (root.config_dir / "nodeinfo").write_text("n1\n")
    return root


@contextlib.contextmanager
def running(root: Root, worker: str) -> Iterator[subprocess.Popen[bytes]]:
    process = subprocess.Popen(
        [sys.executable, "-m", "ha.shell", f"tests.real.support.toy_machines:{worker}", "--root", root.prefix],
        stderr=subprocess.PIPE,
    )
    try:
        yield process
    finally:
        with contextlib.suppress(ProcessLookupError):
            process.kill()
        process.wait()
        assert process.stderr is not None
        process.stderr.close()


def ask(root: Root) -> State:
    def connected() -> Connection | None:
        with contextlib.suppress(NotConnected):
            return Connection.open(root, "crmd", program="test")
        return None

    with wait_for(connected, "the toy crmd answers") as link:
        answer = link.ask(GetState(request_id=link.new_request_id()), timeout_ms=10_000)
    assert isinstance(answer, State)
    return answer


def test_workers_find_each_other_and_a_program_gets_the_answer(root: Root) -> None:
    with running(root, "crmd"), running(root, "pengine"):
        assert ask(root).fsm == "<graph request='7'/>"


def test_a_restarted_worker_is_linked_again_and_has_its_durable_state(root: Root) -> None:
    with running(root, "pengine"):
        with running(root, "crmd"):
            assert ask(root).node == "1"
        with running(root, "crmd"):
            assert ask(root).node == "2"


def test_timers_fire(root: Root) -> None:
    with running(root, "crmd"), running(root, "pengine"):
        wait_for(lambda: ask(root).transition_id >= 3, "the timer has fired three times")


def test_sigterm_ends_a_worker_cleanly(root: Root) -> None:
    with running(root, "crmd") as process, running(root, "pengine"):
        ask(root)
        process.send_signal(signal.SIGTERM)
        assert process.wait(10) == 0
        assert not root.socket("crmd").exists()


def test_a_broken_invariant_ends_the_worker(root: Root) -> None:
    with running(root, "crmd") as process, running(root, "pengine"):
        ask(root)
        with Connection.open(root, "crmd", program="test") as link, pytest.raises(NotConnected):
            link.ask(FailResource(request_id="x", resource_id="r", node="n"), timeout_ms=10_000)
        assert process.wait(10) == 1


def raw(root: Root) -> socket.socket:
    stream = socket.socket(socket.AF_UNIX, socket.SOCK_STREAM)
    stream.connect(str(root.socket("crmd")))  # blocks while the backlog is full
    stream.settimeout(10)
    return stream


UNKNOWN_PEERS = {
    "http": b"GET / HTTP/1.1\r\n\r\n",
    "ff": b"\xff" * 64,
    "noise": frame(os.urandom(2000), 4096),
    "not in the table of links": frame(codec.encode(Hello(protocol=PROTOCOL, kind="worker", name="cib")), 4096),
    "protocol": frame(codec.encode(Hello(protocol=PROTOCOL + 1, kind="program", name="newer")), 4096),
    "no hello": frame(codec.encode(GetState(request_id="no hello before")), 4096),
    "a giant": (MAX_FRAME_BYTES).to_bytes(4, "big") + b"x" * 100_000,
}


def test_an_unknown_peer_is_disconnected_and_the_worker_survives(root: Root) -> None:
    with running(root, "crmd") as process, running(root, "pengine"):
        ask(root)
        for name, said in UNKNOWN_PEERS.items():
            print("sending:", name)
            with raw(root) as stream:
                with contextlib.suppress(BrokenPipeError, ConnectionResetError):
                    stream.sendall(said)
                with contextlib.suppress(ConnectionResetError):
                    while stream.recv(4096):
                        pass
            assert ask(root).fsm
            assert process.poll() is None


def test_programs_that_disconnect_right_after_their_hello_do_no_harm(root: Root) -> None:
    hello = frame(codec.encode(Hello(protocol=PROTOCOL, kind="program", name="hasty")), 4096)
    with running(root, "crmd") as process, running(root, "pengine"):
        ask(root)
        for _ in range(300):
            with raw(root) as stream:
                stream.sendall(hello)
        assert ask(root).fsm
        assert process.poll() is None


def test_connecting_to_a_stopped_worker_raises_not_connected(root: Root) -> None:
    with pytest.raises(NotConnected, match="not running"):
        Connection.open(root, "crmd", program="test")
