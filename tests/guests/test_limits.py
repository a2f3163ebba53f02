# SPDX-License-Identifier: GPL-2.0-or-later
"""The kernel enforces resource limits. A real lrmd runs in a QEMU guest; skipped without QEMU."""

from __future__ import annotations

import sys
from pathlib import Path

from tests.real.support.guest import machine

REPOSITORY = Path(__file__).parents[2]

SCRIPT = """\
mount -t cgroup2 cgroup2 /sys/fs/cgroup
cd {repository}
{python} -m pytest -s -p no:cacheprovider tests/real/support/guest/limits.py >/dev/ttyS0 2>&1 && say "all passed"
"""


def test_a_service_is_held_to_its_limits_and_others_are_unaffected(tmp_path: Path) -> None:
    guest = machine.run(
        tmp_path, SCRIPT.format(repository=REPOSITORY, python=sys.executable), machine.Plan(writable=True)
    )
    guest.at("all passed")
    print("\n".join(line for line in guest.console if line.startswith(("memory:", "cpu:"))))
