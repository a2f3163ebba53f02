# SPDX-License-Identifier: GPL-2.0-or-later
"""The stored form of the state of the haresources worker."""

from __future__ import annotations

import msgspec

RECORD = "holding"


class Record(msgspec.Struct, frozen=True):
    """The saved state of the worker. It is valid only within one boot."""

    boot_id: str
    owned: str
    """The kinds of groups that this node holds: none, local, foreign or all."""
    transfer: tuple[str, str] = ("", "none")
    """The phase and groups of a handover with a Heartbeat 3.0.6, which cannot be asked again after a restart."""
    lent: bool = False
    pair_id: str = ""
    """The id of the supervisor pair (rmd and apphbd) under which the record was saved.

    If it has changed, the peer may have taken over, so only groups that still run here stay held.
    """
    peer_file: str = ""
    """The digest of the peer's haresources file, as last known."""
