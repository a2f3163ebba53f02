# SPDX-License-Identifier: GPL-2.0-or-later
"""What a roll does to each node."""

from __future__ import annotations

import hashlib

import msgspec
from msgspec.structs import replace

from ha.client.source.roll_record import Record


class Job(msgspec.Struct, frozen=True):
    """The arguments of `ha cluster roll`. A node of a later release has to read them, so fields are only added."""

    command: tuple[str, ...] = ()
    """A program with its arguments, or one line for the shell."""
    reboot: bool = False
    in_place: bool = False
    ready: str = ""
    """A line for the shell, which succeeds when the next node may follow."""
    timeout_s: float = 1800
    """For each step."""
    assume_promotion: bool = False
    """Go on even if it is not known whether another instance can be promoted."""
    this_node_last: bool = False
    """The node on which the command is typed comes last, even if others have promoted instances."""
    accepted_findings: tuple[str, ...] = ()
    """The ids of the warnings about a failing start that existed when the operator gave --accept-problems."""
    force: bool = False
    """Reboot a node even if another could not be fenced meanwhile."""

    @property
    def keeps_coordinator(self) -> bool:
        """True if no successor goes on with other nodes. A roll in place moves no promotion, so it never needs one."""
        return self.this_node_last or self.in_place

    @property
    def digest(self) -> str:
        """Equal for two jobs that change a node in the same way."""
        return hashlib.sha256(msgspec.json.encode((self.command, self.reboot, self.in_place))).hexdigest()[:12]


def continued(earlier: Record | None, job: Job) -> Record:
    """Return the record with which a job begins.

    The same job continues an unfinished roll. Another one takes all nodes again, and first the node that was left.
    """
    if earlier is None:
        return Record(job.digest)
    if earlier.job == job.digest:
        return replace(earlier, failure="")
    again = earlier.current and replace(earlier.current, step="command", boot_id="")
    return Record(job.digest, earlier.serial, current=again)
