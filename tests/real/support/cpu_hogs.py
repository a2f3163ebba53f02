# SPDX-License-Identifier: GPL-2.0-or-later
"""Processes that keep every processor busy."""

from __future__ import annotations

import contextlib
import os
import subprocess
from collections.abc import Iterator


@contextlib.contextmanager
def hogs(per_core: int) -> Iterator[None]:
    """Each in a session of its own, as a host's daemons are: the kernel may share the processors out by sessions."""
    with contextlib.ExitStack() as running:
        for _ in range(per_core * (os.cpu_count() or 1)):
            hog = running.enter_context(subprocess.Popen(["sh", "-c", "while :; do :; done"], start_new_session=True))
            running.callback(hog.kill)
        yield
