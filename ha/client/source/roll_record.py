# SPDX-License-Identifier: GPL-2.0-or-later
"""The progress of an unfinished `ha cluster roll`, which every online node has as a transient attribute.

It outlives the reboot of any one node, and stays out of the configuration, its history and backups. Users other than
root can read and write attributes, so the record holds only a digest of the commands.
"""

from __future__ import annotations

from collections.abc import Iterable
from typing import Literal

import msgspec

from ha.client.errors import ClientError
from ha.client.exit_codes import Exit

ATTRIBUTE = "#roll"
ABANDON = "ha cluster roll --abandon"


class NodeProgress(msgspec.Struct, frozen=True, omit_defaults=True):
    """The progress on the node that is being rolled."""

    node: str
    problems: tuple[str, ...] = ()
    """Short digests of the problems that existed before. Release 0.3.0 drops them when it writes the record."""
    sentences: tuple[str, ...] = msgspec.field(default=(), name="known")
    """The same as release 0.3.0 makes them."""
    ends_standby: bool = False
    """The node's standby is the roll's, and not the operator's."""
    step: Literal["command", "restart", "return"] = "command"
    """The first step that is not finished."""
    boot_id: str = ""
    """The node's boot in which the command has ended."""
    scores: dict[str, tuple[int, ...]] = {}
    """For each promotable resource, the scores of its usable instances before. Release 0.3.0 drops them too."""
    are_replicas_late: bool = False
    """The wait for these scores has timed out, so the operator may give it up."""


class Record(msgspec.Struct, frozen=True, omit_defaults=True):
    """An unfinished roll."""

    job: str
    """The digest of what is done to each node."""
    serial: int = 0
    """Counts the writes. After an interrupted write, the copy with the highest number is valid."""
    done: tuple[str, ...] = ()
    current: NodeProgress | None = msgspec.field(default=None, name="turn")
    failure: str = ""
    """Why the roll has stopped. It is empty while the roll runs, and after it was killed."""

    def to_text(self) -> str:
        return msgspec.json.encode(self).decode()


def newest_record(values: Iterable[str | None]) -> Record | None:
    """Return the valid one of the nodes' copies, or None if no roll is unfinished. Raises ClientError."""
    with ClientError.wrapping(msgspec.MsgspecError, Exit.DATA_ERROR, f"the node attribute {ATTRIBUTE} is invalid: "):
        copies = [msgspec.json.decode(value, type=Record) for value in values if value]
    return max(copies, key=lambda each: each.serial, default=None)
