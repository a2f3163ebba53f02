# SPDX-License-Identifier: GPL-2.0-or-later
"""toolsd's C client sends its whole command line, and runs the command exactly once whatever fails."""

from __future__ import annotations

import os
import socket
import subprocess
import sys
import tempfile
import threading
from collections.abc import Callable, Iterator
from pathlib import Path

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from ha.toolsd.request import GO, NUMBER_BYTES, number, read_number, unpack

CLIENT = Path(sys.executable).parent / "toolsd-client"
pytestmark = pytest.mark.skipif(not CLIENT.exists(), reason="there was no C compiler when the commands were installed")

WORDS = st.binary(max_size=20).map(lambda word: word.replace(b"\0", b" "))
NAMES = WORDS.map(lambda word: word.replace(b"=", b"") or b"A")
BY_PYTHON = 42
"""The exit code of the fake Python interpreter."""
Answer = Callable[[socket.socket], None]


class Toolsd:
    """A fake toolsd below a root directory. It accepts one call, stores the request, and responds as `answer` says."""

    def __init__(self, root: str) -> None:
        self.root = root
        self.body = b""
        path = Path(root, "run", "heartbeat")
        path.mkdir(parents=True)
        self._listener = socket.socket(socket.AF_UNIX)
        self._listener.bind(str(path / "toolsd.sock"))
        self._listener.listen()
        (Path(root) / "python").write_text(f"#!/bin/sh\nexit {BY_PYTHON}\n")
        (Path(root) / "python").chmod(0o755)

    def close(self) -> None:
        self._listener.close()

    def hang_up(self) -> None:
        """Hang up on a call that has not been accepted."""
        self._listener.accept()[0].close()

    def call(self, answer: Answer, *arguments: bytes, **options: object) -> subprocess.CompletedProcess[bytes]:
        """Run `crm_mon` with these arguments, as the kernel does by its first line."""
        thread = threading.Thread(target=self._serve, args=(answer,))
        thread.start()
        command = [bytes(CLIENT), os.fsencode(f"{self.root}/python"), b"/usr/sbin/crm_mon", *arguments]
        options.setdefault("env", {"HA_ROOT": self.root})
        done = subprocess.run(command, capture_output=True, timeout=30, check=False, **options)  # type: ignore[call-overload]
        thread.join()
        return done  # type: ignore[no-any-return]

    def _serve(self, answer: Answer) -> None:
        connection, _ = self._listener.accept()
        with connection:
            data = connection.recv(1 << 16)
            while len(data) < read_number(data) + NUMBER_BYTES:
                data += connection.recv(1 << 16)
            self.body = data[NUMBER_BYTES:]
            answer(connection)


@pytest.fixture(scope="module")
def toolsd() -> Iterator[Toolsd]:
    with tempfile.TemporaryDirectory(prefix="ha-") as root:
        server = Toolsd(root)
        yield server
        server.close()


def take_go(connection: socket.socket) -> None:
    connection.send(number(os.getpid()))
    word, streams, _, _ = socket.recv_fds(connection, 1, 3)
    for stream in streams:
        os.close(stream)
    assert word == GO and len(streams) == 3


def exit_with(code: int) -> Answer:
    def answer(connection: socket.socket) -> None:
        take_go(connection)
        connection.send(bytes((code,)))

    return answer


@settings(max_examples=50, deadline=None)
@given(st.lists(WORDS), st.dictionaries(NAMES, WORDS))
def test_the_whole_request_reaches_toolsd(
    toolsd: Toolsd, arguments: list[bytes], environment: dict[bytes, bytes]
) -> None:
    environment[b"HA_ROOT"] = os.fsencode(toolsd.root)
    environment.pop(b"HA_TOOLSD", None)
    done = toolsd.call(exit_with(7), *arguments, env=environment)
    assert done.returncode == 7
    assert unpack(toolsd.body) == ("crm_mon", arguments, environment)


def test_a_request_longer_than_a_packet(toolsd: Toolsd) -> None:
    arguments = [b"x" * 100_000] * 10
    assert toolsd.call(exit_with(0), *arguments).returncode == 0
    assert unpack(toolsd.body)[1] == arguments


def refuse(connection: socket.socket) -> None:
    """Close the connection."""


def say_nothing(connection: socket.socket) -> None:
    connection.recv(1)


@pytest.mark.parametrize("answer", [refuse, say_nothing])
def test_a_call_that_toolsd_did_not_start_falls_back_to_python(toolsd: Toolsd, answer: Answer) -> None:
    assert toolsd.call(answer).returncode == BY_PYTHON


def test_a_call_that_toolsd_started_is_not_run_twice(toolsd: Toolsd) -> None:
    done = toolsd.call(take_go)
    assert (done.returncode, done.stderr) == (137, b"the process that did the work was killed\n")


@pytest.mark.parametrize("environment", [{"HA_TOOLSD": "off"}, {"HA_ROOT": "/nowhere"}, {"HA_ROOT": "/n" * 100}])
def test_without_toolsd(toolsd: Toolsd, environment: dict[str, str]) -> None:
    command = [CLIENT, f"{toolsd.root}/python", "/usr/sbin/crm_mon"]
    done = subprocess.run(command, env={"HA_ROOT": toolsd.root, **environment}, timeout=30, check=False)
    assert done.returncode == BY_PYTHON


def test_calling_the_client_directly_is_refused() -> None:
    done = subprocess.run([CLIENT], capture_output=True, text=True, timeout=30, check=False)
    assert done.returncode == 64 and "not called by hand" in done.stderr


def test_a_frozen_toolsd_does_not_keep_the_output_open(toolsd: Toolsd) -> None:
    """The call is never accepted, but the reader of the output still sees EOF."""
    command = [CLIENT, f"{toolsd.root}/python", "/usr/sbin/crm_mon"]
    done = subprocess.run(command, env={"HA_ROOT": toolsd.root}, capture_output=True, timeout=30, check=False)
    assert done.returncode == BY_PYTHON
    toolsd.hang_up()
