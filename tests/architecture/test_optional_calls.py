# SPDX-License-Identifier: GPL-2.0-or-later
"""Only ha.lib.system_calls uses the names that some builds of Python lack."""

from __future__ import annotations

import re
from pathlib import Path

import ha

PACKAGE = Path(ha.__file__).parent
OPTIONAL_NAME = re.compile(r"\b(os|signal|fcntl)\.(pidfd_|P_PIDFD|memfd_create|MFD_|F_SEAL_|F_(ADD|GET)_SEALS)")


def test_pidfd_and_memfd_go_through_the_fallback():
    users = {str(path.relative_to(PACKAGE)) for path in PACKAGE.rglob("*.py") if OPTIONAL_NAME.search(path.read_text())}
    assert users == {"lib/system_calls.py"}
