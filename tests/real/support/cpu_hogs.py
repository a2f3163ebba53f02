# SPDX-License-Identifier: GPL-2.0-or-later
"""Processes that keep every processor busy."""

from __future__ import annotations

import contextlib
import os
import subprocess
from collections.abc import Iterator


@contextlib.contextmanager
def hogs(per_core: int) -> Iterator[None]:
    """Start each hog in its own session, like a daemon, because the kernel may share CPU time by session."""
    with contextlib.ExitStack() as running:
        for _ in range(per_core * (os.cpu_count() or 1)):
            hog = running.enter_context(subprocess.Popen(["sh", "-c", "while :; do :; done"], start_new_session=True))
            running.callback(hog.kill)
        yield
