# SPDX-License-Identifier: GPL-2.0-or-later
"""The settings of the apphbd that runs, for the one that may have to take its place while somebody edits the files."""

from __future__ import annotations

import contextlib

import msgspec

from ha import whole_file
from ha.apphbd.model import Settings
from ha.apphbd.model.driver import Driver
from ha.root import Root

FILE = "apphbd.json"
"""Below the run directory."""


class InForce(msgspec.Struct, frozen=True):
    """`pair` names this start of the node."""

    pair: str
    settings: Settings
    driver: Driver | None = None
    """Of the open watchdog, for `ha config check`."""


_decoder = msgspec.json.Decoder(InForce)


def keep(root: Root, in_force: InForce | None) -> None:
    """None: apphbd has ended in good order."""
    with contextlib.suppress(OSError):  # a full /run must not cost the pets
        if in_force is None:
            (root.run_dir / FILE).unlink()
        else:
            whole_file.replace(root.run_dir / FILE, msgspec.json.encode(in_force), durable=False)


def load(root: Root) -> InForce | None:
    """None also for what cannot be read: then the configuration alone counts."""
    try:
        return _decoder.decode((root.run_dir / FILE).read_bytes())
    except (OSError, msgspec.DecodeError, UnicodeDecodeError):
        return None
