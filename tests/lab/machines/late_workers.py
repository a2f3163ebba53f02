# SPDX-License-Identifier: GPL-2.0-or-later
"""Injects a fault into the installed product: a worker that starts late, as it does behind a slow disk."""

from __future__ import annotations

from tests.lab.machines.machine import Machine


def delay_worker(machine: Machine, package: str, seconds: int) -> None:
    """Delay each start of the worker `ha.PACKAGE.daemon` on this machine. Call this before the node starts."""
    path = f"/usr/lib/ha/lib/python3*/site-packages/ha/{package}/daemon.py"
    edit = f"s/^def main(.*/&\\n    import time; time.sleep({seconds})/"
    machine.run(f"sed -i '{edit}' {path} && grep -q time.sleep {path}")
