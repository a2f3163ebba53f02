# SPDX-License-Identifier: GPL-2.0-or-later
"""Import the served commands, so that a forked call reads no module from disk."""

from __future__ import annotations

import importlib

from ha.cli import entry
from ha.toolsd.calls import SERVED


def load_modules() -> None:
    for command in sorted(SERVED):
        importlib.import_module(entry.locate_command(command)[0])
