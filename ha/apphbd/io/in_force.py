# SPDX-License-Identifier: GPL-2.0-or-later
"""Saves the settings of the running apphbd, so that it can restart even while its configuration is being edited."""

from __future__ import annotations

import contextlib

import msgspec

from ha.apphbd.model import Settings
from ha.apphbd.model.driver import Driver
from ha.lib import whole_file
from ha.root import Root

FILE = "apphbd.json"
"""The file's name in the run directory."""


class InForce(msgspec.Struct, frozen=True):
    """The settings in effect. `pair` identifies the start of the node to which they belong."""

    pair: str
    settings: Settings
    driver: Driver | None = None
    """The properties of the open watchdog, for `ha config check`."""


_decoder = msgspec.json.Decoder(InForce)


def keep(root: Root, in_force: InForce | None) -> None:
    """Save the settings, or remove the file if `in_force` is None because apphbd is exiting cleanly."""
    with contextlib.suppress(OSError):  # a full /run must not stop the feeding of the watchdog
        if in_force is None:
            (root.run_dir / FILE).unlink()
        else:
            whole_file.replace(root.run_dir / FILE, msgspec.json.encode(in_force), durable=False)


def load(root: Root) -> InForce | None:
    """Return the saved settings, or None if the file is missing or unreadable."""
    try:
        return _decoder.decode((root.run_dir / FILE).read_bytes())
    except (OSError, msgspec.DecodeError, UnicodeDecodeError):
        return None
