# SPDX-License-Identifier: GPL-2.0-or-later
"""mgmtd as a program under rmd: whether it is enabled, and its stanza.

The stanza is generated whenever supervisor reads its configuration. So it follows the installed release, and does not
depend on which folder holds the node's other stanzas. A stanza of the same name there takes precedence.
"""

from __future__ import annotations

import os
import shlex
import sys
from pathlib import Path

from ha.ipc.credentials import CLUSTER_USER
from ha.rmd.model import MGMTD
from ha.root import Root

SECTION = f"program:{MGMTD}"
START_DEADLINE_MS = 120_000
"""Generous, because a busy node has better uses for its processors."""
WATCHDOG_MS = 30_000


def marker(root: Root) -> Path:
    """Return the file whose presence enables mgmtd."""
    return root.config_dir / "mgmtd.enabled"


def is_enabled(root: Root) -> bool:
    """Return True if rmd is to run mgmtd."""
    return os.path.exists(marker(root))


def command(root: Root, *options: str) -> list[str]:
    """Return the command line that runs mgmtd. It imports nothing from the current directory (-P)."""
    return [sys.executable, "-P", "-m", "ha.mgmtd", "--root", root.prefix or "/", *options]


def stanza(root: Root) -> dict[str, str]:
    """Return the options of mgmtd's stanza."""
    return {
        "command": shlex.join(command(root)).replace("%", "%%"),
        "user": CLUSTER_USER,
        "directory": "/",
        "priority": "1000",
        "autorestart": "true",
        "stopwaitsecs": "3",
        "killasgroup": "true",
        "environment": (
            f'HA_ESCALATION="keep",HA_START_DEADLINE_MS="{START_DEADLINE_MS}",HA_WATCHDOG_MS="{WATCHDOG_MS}"'
        ),
    }
