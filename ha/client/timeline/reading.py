# SPDX-License-Identifier: GPL-2.0-or-later
"""The time line of a cluster: its incidents, from the logs of its nodes."""

from __future__ import annotations

import time
from collections.abc import Sequence
from pathlib import Path

from msgspec import Struct

from ha.client.log import Logs, read_logs
from ha.client.timeline.incidents import Incident, incidents_in
from ha.root import Root


class Timeline(Struct, frozen=True):
    incidents: list[Incident]
    """The oldest first."""
    logs: Logs
    """The logs that were read, and why others were not."""


def read_timeline(
    roots: Sequence[Root], *, ask_members: bool = True, files: Sequence[Path] = (), since_s: float | None = None
) -> Timeline:
    """Return the incidents that ended within the last `since_s` seconds, or all of them.

    The logs are those of `roots` (usually just this node's), of `files`, and with `ask_members` those of the other
    members of the first root's cluster. Raises ClientError if no log can be read.
    """
    since_ms = 0 if since_s is None else (time.time() - since_s) * 1000
    logs = read_logs(roots, ask_members=ask_members, files=files, since_s=since_s)
    found = incidents_in(line for log in logs.files for line in log.lines)
    return Timeline([incident for incident in found if incident.ends_ms >= since_ms], logs)
