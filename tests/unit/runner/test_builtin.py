# SPDX-License-Identifier: GPL-2.0-or-later
"""A built-in job runs in a real runner. Whatever its function does, the worker gets a result and can run the next."""

import ctypes
import errno
import gc
import os
import resource
import signal
import socket

import pytest

from ha.runner import network_check
from tests.unit.runner.test_runners import Bench


def behave(text, action):
    match action:
        case "hang":  # in the C library and deaf to signals, like a resolver
            signal.pthread_sigmask(signal.SIG_BLOCK, signal.valid_signals())
            ctypes.CDLL(None).pause()
        case "crash":
            os.kill(os.getpid(), signal.SIGKILL)
        case "raise":
            raise KeyError(text)
        case "lack descriptors":
            limits = resource.getrlimit(resource.RLIMIT_NOFILE)
            resource.setrlimit(resource.RLIMIT_NOFILE, (0, limits[1]))
            try:
                return network_check.attempt(text, "tcp")
            finally:
                resource.setrlimit(resource.RLIMIT_NOFILE, limits)
        case "check":
            gc.disable()
            return network_check.attempt(text, "http")
        case "environment":
            return " ".join(os.environ)
    return str(os.getpid())


@pytest.fixture
def bench(tmp_path):
    bench = Bench(tmp_path / "spool", behave)
    yield bench
    bench.runners.close()


@pytest.fixture
def server():
    with socket.create_server(("127.0.0.1", 0)) as listener:
        listener.settimeout(60)
        yield listener


def start(bench, action, text="", **more):
    return bench.start("", argv=(action,), stdin=text.encode(), is_builtin=True, **more)


def runner(bench):
    return int(bench.end_of(start(bench, "pid")).stdout)


def test_one_process_runs_functions_and_starts_agents(bench):
    assert runner(bench) == int(bench.run("echo $PPID", reuse_runner=True).stdout) == runner(bench) != os.getpid()
    end = bench.end_of(start(bench, "environment"))
    assert (end.fate, end.code, end.stdout) == ("exited", 0, b"")


@pytest.mark.parametrize(("action", "timeout_ms", "fate", "code"), [
    ("hang", 20, "timeout", 0),
    ("crash", 60_000, "lost", 0),
    ("raise", 60_000, "lost", 0),
    ("lack descriptors", 60_000, "not started", errno.EMFILE),
])  # fmt: skip
def test_a_function_that_does_not_return_ends_its_runner(bench, server, capfd, action, timeout_ms, fate, code):
    target = f"127.0.0.1:{server.getsockname()[1]}"
    target.encode("idna")  # rmd's image has this codec, which could not be loaded without a descriptor
    first = runner(bench)
    end = bench.end_of(start(bench, action, target, timeout_ms=timeout_ms))
    assert (end.fate, end.code) == (fate, code)
    assert not os.path.exists(f"/proc/{first}") and runner(bench) != first
    logged = capfd.readouterr().err
    assert ("KeyError" in logged) == (action == "raise") and target not in logged


@pytest.mark.parametrize("answer", [b"HTTP/1.0 500 X\r\n\r\n", b"HTTP/1.1 204 X\r\n\r\n", b"220 mail\r\n"])
def test_a_check_leaves_no_connection_open(bench, server, answer):
    descriptors = f"/proc/{runner(bench)}/fd"
    before = os.listdir(descriptors)
    job = start(bench, "check", f"http://127.0.0.1:{server.getsockname()[1]}/")
    with server.accept()[0] as connection:
        connection.sendall(answer)
        assert bench.end_of(job).fate == "exited"
        assert os.listdir(descriptors) == before
