# SPDX-License-Identifier: GPL-2.0-or-later
"""Shell scripts that are supervised through `ha apphb beat` and `run`, and the events that `ha apphb watch` prints."""

from __future__ import annotations

import contextlib
import json
import os
import select
import signal
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

import pytest

from ha.apphbd.client import Application
from ha.apphbd.msg import ClientEvent, Subscribe
from ha.ipc.client import Connection
from tests.real.supervision.test_apphbd_clients import kill_and_await, watched
from tests.real.support.rmd_node import Node, alive
from tests.real.support.waiting import wait_for

pytestmark = pytest.mark.heavy

HA = Path(sys.executable).with_name("ha")
LONG = ("--interval-ms", "600000")
NAME = "backup/default"


@pytest.fixture
def node() -> Iterator[Node]:
    with Node({}).start() as started:
        yield started


@pytest.fixture(scope="module")
def shared() -> Iterator[Node]:
    """One node for the tests that read the last event of their application, and so leave nothing behind."""
    with Node({}).start() as started:
        yield started


@contextlib.contextmanager
def apphb(node: Node, *arguments: str) -> Iterator[subprocess.Popen[bytes]]:
    pipe = subprocess.PIPE
    with subprocess.Popen(
        [HA, "apphb", *arguments], env=node.environment, stdin=pipe, stdout=pipe, stderr=pipe, bufsize=0
    ) as process:
        try:
            yield process
        finally:
            process.kill()


@contextlib.contextmanager
def events_of(node: Node) -> Iterator[Iterator[str]]:
    def events(watcher: Connection) -> Iterator[str]:
        while isinstance(event := watcher.receive(20_000), ClientEvent):
            if event.module == NAME:
                yield event.event

    with Connection.open(node.root, "apphbd", program="test") as watcher:
        watcher.ask(Subscribe(), 5000)
        yield events(watcher)


def write(process: subprocess.Popen[bytes], data: bytes) -> None:
    assert process.stdin is not None
    process.stdin.write(data)


def line_of(process: subprocess.Popen[bytes]) -> str:
    assert process.stdout is not None
    assert select.select([process.stdout], [], [], 20)[0], "no output"
    return process.stdout.readline().decode()


ECHOING = ("--", "sh", "-c", "echo $$; while read line; do echo >&3; done")


@pytest.mark.parametrize(("command", "script"), [("beat", ()), ("run", ECHOING)])
def test_a_line_is_a_heartbeat_and_silence_is_a_failure(node: Node, command: str, script: tuple[str, ...]) -> None:
    times = ("--warn-ms", "100", "--interval-ms", "1500")
    with events_of(node) as events, apphb(node, command, "backup", *times, *script) as process:
        assert [next(events), next(events)] == ["HBWARN", "NOHB"]
        write(process, b"copied\n")
        assert next(events) == "HBAGAIN"


@pytest.mark.parametrize(
    ("lines", "event", "status"),
    [
        (b"one\nend\n", "HBUNREG", 0),
        (b"one\nend", "HBUNREG", 0),
        (b"one\n", "HUP", 1),
        (b"", "HUP", 1),
        (b"endless\n" + b"\xff" * 200_000 + b"end\n", "HUP", 1),
    ],
    ids=["end", "end without a line feed", "crash", "crash at once", "lines that only look so"],
)
def test_end_of_input_is_a_clean_exit_only_after_the_last_line(
    shared: Node, lines: bytes, event: str, status: int
) -> None:
    with events_of(shared) as events, apphb(shared, "beat", "backup", *LONG) as process:
        process.communicate(lines, 20)
        assert (next(events), process.returncode) == (event, status)


@pytest.mark.parametrize(
    ("command", "event", "status"),
    [
        (["sh", "-c", "echo >&3"], "HBUNREG", 0),
        (["sh", "-c", "echo end >&3; exit 3"], "HUP", 3),
        (["sh", "-c", "kill -KILL $$"], "HUP", 137),
        (["/nonexistent"], "HBUNREG", 5),
    ],
)
def test_a_command_is_judged_by_its_exit_status(shared: Node, command: list[str], event: str, status: int) -> None:
    with events_of(shared) as events, apphb(shared, "run", "backup", *LONG, "--", *command) as process:
        assert (next(events), process.wait(20)) == (event, status)


@pytest.mark.parametrize(("command", "script", "status"), [("beat", (), 0), ("run", ECHOING, 143)])
def test_a_requested_stop_is_not_a_failure(shared: Node, command: str, script: tuple[str, ...], status: int) -> None:
    with events_of(shared) as events, apphb(shared, command, "backup", *LONG, *script) as process:
        wait_for(lambda: NAME in watched(shared), "it is watched")
        process.terminate()
        assert (next(events), process.wait(20)) == ("HBUNREG", status)


def test_the_command_ends_with_the_process_that_a_recovery_kills(node: Node) -> None:
    with apphb(node, "run", "backup", *LONG, *ECHOING) as process:
        script = int(line_of(process))
        process.kill()
        wait_for(lambda: not alive(script), "the script has ended")


def test_a_hung_script_is_detected_by_the_next_apphbd(node: Node) -> None:
    with apphb(node, "beat", "backup", "--interval-ms", "1000") as process:
        kept = node.root.run_dir / "applications"
        wait_for(lambda: kept.exists() and json.loads(kept.read_text())[0]["interval_ms"] == 1000, "it has registered")
        process.send_signal(signal.SIGSTOP)  # so that no event is sent before the test subscribes
        kill_and_await(node, "apphbd")
        with events_of(node) as events:
            process.send_signal(signal.SIGCONT)
            assert next(events) == "NOHB"


def test_the_boot_flag_resets_the_node_and_requires_root(node: Node) -> None:
    with apphb(node, "run", "backup", *LONG, "--boot", "false") as process:
        _, said = process.communicate(timeout=20)
    if os.geteuid() == 0:
        wait_for(lambda: f"resetting this node: {NAME}" in node.log(), "the node is reset")
    else:
        assert (process.returncode, said) == (4, b"ha apphb: only root may ask for --boot\n")


def test_a_command_is_not_run_if_it_cannot_be_watched(node: Node) -> None:
    def status_of(*arguments: str) -> int:
        with apphb(node, "run", *arguments, "echo", "it runs") as process:
            printed, said = process.communicate(timeout=20)
        assert not printed and said.startswith(b"ha apphb: ")
        return process.returncode

    assert status_of("back\nup", *LONG) == 2
    assert status_of("backup", "--interval-ms", "5", "--warn-ms", "5") == 2
    node.power_off()
    assert status_of("backup", *LONG) == 102


@pytest.mark.parametrize("form", ["text", "json"])
def test_watch_prints_each_event_at_once_and_ends_with_apphbd(node: Node, form: str) -> None:
    with apphb(node, "watch", "--output-as", form) as watch:

        def has_printed() -> bool:  # there is no signal that it has subscribed
            Application.register(node.root, "backup", "nightly", interval_ms=600_000).unregister()
            return bool(select.select([watch.stdout], [], [], 0)[0])

        wait_for(has_printed, "it prints an event")
        line = line_of(watch)
        if form == "json":
            assert {"event": "HBUNREG", "name": "backup", "pid": os.getpid()}.items() <= json.loads(line).items()
        else:
            assert line.startswith(f"backup/nightly (pid {os.getpid()}) ended its watch, ")
        assert node.run("--stop").returncode == 0
        assert watch.wait(20) == 102
