# SPDX-License-Identifier: GPL-2.0-or-later
"""Reads commands.txt, and runs a command as a script does: with pipes, or in a pseudo-terminal as under `ssh -t`."""

from __future__ import annotations

import contextlib
import errno
import os
import pty
import select
import subprocess
import tty
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from pathlib import Path

from tests.real.promise import facts

TIMEOUT_S = 120
PREPARATION = "do"


@dataclass(frozen=True)
class Command:
    section: str
    since: str
    form: str
    line: str


def read_commands() -> Iterator[Command]:
    section = ""
    for text in Path(__file__).with_name("commands.txt").read_text().splitlines():
        if text.startswith("["):
            section = text.strip("[]")
        elif text and not text.startswith("#"):
            yield Command(section, *text.split(maxsplit=2))


def prepare(line: str, environment: dict[str, str], folder: Path) -> str:
    """Run a command that must succeed, and return its output."""
    done = _run(line, environment, folder, stdin=subprocess.DEVNULL, capture_output=True, text=True)
    assert done.returncode == 0, f"{line}: exit code {done.returncode}\n{done.stderr}"
    return done.stdout


def with_pipes(command: Command, environment: dict[str, str], folder: Path) -> set[str]:
    done = _run(command.line, environment, folder, stdin=subprocess.DEVNULL, capture_output=True, text=True)
    return {f"exit code {done.returncode}", *facts.of_output(command.form, done.stdout)}


def with_terminal(command: Command, environment: dict[str, str], folder: Path) -> set[str]:
    """Give each stream a terminal. "No" is typed in advance, and stays unread unless the command asks a question."""
    (keyboard, stdin), (screen, stdout), (error_screen, stderr) = pty.openpty(), pty.openpty(), pty.openpty()
    with contextlib.ExitStack() as stack:
        for descriptor in (keyboard, stdin, screen, error_screen):
            stack.callback(os.close, descriptor)
        threads = stack.enter_context(ThreadPoolExecutor())
        tty.setraw(stdout)  # otherwise each newline gets a carriage return
        os.write(keyboard, b"n\n")
        output, _ = threads.submit(_read_screen, screen), threads.submit(_read_screen, error_screen)
        try:
            done = _run(command.line, environment, folder, stdin=stdin, stdout=stdout, stderr=stderr)
        finally:
            os.close(stdout)
            os.close(stderr)
        found = {f"exit code {done.returncode}", *facts.of_output(command.form, output.result())}
        if select.select([stdin], [], [], 0)[0]:
            found.add("asks no question")
        return found


def _read_screen(descriptor: int) -> str:
    received = bytearray()
    try:
        while chunk := os.read(descriptor, 65536):
            received += chunk
    except OSError as error:
        if error.errno != errno.EIO:  # the end of a terminal's output
            raise
    return received.decode()


def _run(line: str, environment: dict[str, str], folder: Path, **streams) -> subprocess.CompletedProcess:
    options = {"env": environment, "cwd": folder, "timeout": TIMEOUT_S, "start_new_session": True}
    return subprocess.run(["sh", "-c", line], check=False, **options, **streams)
