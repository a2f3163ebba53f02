# SPDX-License-Identifier: GPL-2.0-or-later
"""What crm_mon and crm_resource show of one CIB in their many forms, recorded from Pacemaker 2.1.5.

`recorded.txt` holds it, `cib.xml` the CIB.

tests/real compares the recording with an installed Pacemaker, tests/unit ours with the recording.
"""

from __future__ import annotations

import re
from collections.abc import Iterator
from pathlib import Path

CIB = Path(__file__).parent / "cib.xml"
RECORDED = Path(__file__).parent / "recorded.txt"
NOW = re.compile(r'(Last updated: |<last_update time=").*?("/>|$)', re.MULTILINE)
REQUEST = re.compile(r' request=".*?"', re.MULTILINE)


def recorded() -> Iterator[tuple[str, str]]:
    """Return the recorded pairs of command line and output."""
    for block in RECORDED.read_text().split("\n$ ")[1:]:
        command, _, printed = block.partition("\n")
        yield command, printed


def timeless(printed: str) -> str:
    return REQUEST.sub("", NOW.sub(r"\1\2", printed))
