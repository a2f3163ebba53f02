# SPDX-License-Identifier: GPL-2.0-or-later
"""The failure for which the node is to be reset, kept for the successors of apphbd and rmd: either may end before rmd
has heard of it.

It counts for one start of the node in one life of the machine. So nobody has to remove it, which a reset leaves no time
for, and it cannot reset the machine twice, also where the run directory is on a disk.
"""

from __future__ import annotations

import os

import msgspec

from ha import whole_file
from ha.apphbd.msg import ClientEvent
from ha.rmd.msg import PAIR_VARIABLE
from ha.root import Root, kernel_boot_id

FILE = "reset-due"
"""Below the run directory."""

MAX_BYTES = 16 * 1024
"""Names have 255 characters at most. A longer file is none of ours."""


class FailureFileError(ValueError):
    """It cannot be read; the text says why."""


class Kept(msgspec.Struct, frozen=True):
    start: str
    failure: ClientEvent


def keep(root: Root, failure: ClientEvent) -> None:
    """Raises OSError."""
    whole_file.replace(root.run_dir / FILE, msgspec.json.encode(Kept(_this_start(), failure)), durable=False)


def load(root: Root) -> ClientEvent | None:
    """None when there was none since the node's start. Raises FailureFileError."""
    path = root.run_dir / FILE
    try:
        with path.open("rb") as file:
            kept = msgspec.json.decode(file.read(MAX_BYTES), type=Kept)
    except FileNotFoundError:
        return None
    except (OSError, msgspec.DecodeError, UnicodeDecodeError, RecursionError) as error:
        raise FailureFileError(f"{path}: {error}") from error
    return kept.failure if kept.start == _this_start() else None


def _this_start() -> str:
    return f"{kernel_boot_id()} {os.environ.get(PAIR_VARIABLE, '')}"
