# SPDX-License-Identifier: GPL-2.0-or-later
"""Starts mgmtd for a test."""

from __future__ import annotations

import contextlib
import signal
import subprocess
import sys
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

import httpx


@dataclass
class Mgmtd:
    """A running mgmtd. `url` has no final slash."""

    url: str
    process: subprocess.Popen[str]
    log: Path

    @property
    def port(self) -> int:
        return int(self.url.rpartition(":")[2])

    def client(self, token: str = "", **options) -> httpx.Client:
        headers = {"Authorization": f"Bearer {token}"} if token else {}
        if self.url.startswith("http:"):
            options["verify"] = False  # or each client would load all trusted certificates
        return httpx.Client(base_url=self.url, headers=headers, timeout=60, trust_env=False, **options)


@contextlib.contextmanager
def serving(log: Path, *options: object) -> Iterator[Mgmtd]:
    """Run mgmtd on a free port of the loopback, with `--root DIR` or `--playground DIR`."""
    command = [sys.executable, "-m", "ha.mgmtd", "--listen", "127.0.0.1:0", *map(str, options)]
    with log.open("a") as errors, subprocess.Popen(command, stdout=subprocess.PIPE, stderr=errors, text=True) as child:
        try:
            line = child.stdout.readline()
            assert line.startswith("listening on "), log.read_text()
            yield Mgmtd(line.split()[2].rstrip("/"), child, log)
        finally:
            child.send_signal(signal.SIGCONT)
            child.terminate()
            try:
                child.wait(20)
            finally:
                child.kill()
