# SPDX-License-Identifier: GPL-2.0-or-later
"""Saves a failure that requires a reset of the node, in case apphbd or rmd dies before rmd has acted on it.

The record is valid only for the current boot and the current start of the node. So it need not be removed before the
reset, and cannot reset the machine twice, even if the run directory is on a disk.
"""

from __future__ import annotations

import os

import msgspec

from ha.apphbd.msg import ClientEvent
from ha.lib import whole_file
from ha.rmd.msg import PAIR_VARIABLE
from ha.root import Root, kernel_boot_id

FILE = "reset-due"
"""The file's name in the run directory."""

MAX_BYTES = 16 * 1024
"""A larger file is invalid, because names have at most 255 characters."""


class FailureFileError(ValueError):
    """The saved failure cannot be read."""


class Kept(msgspec.Struct, frozen=True):
    start: str
    failure: ClientEvent


def keep(root: Root, failure: ClientEvent) -> None:
    """Save the failure. Raises OSError."""
    whole_file.replace(root.run_dir / FILE, msgspec.json.encode(Kept(_this_start(), failure)), durable=False)


def load(root: Root) -> ClientEvent | None:
    """Return the failure saved since the node's start, or None. Raises FailureFileError."""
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
