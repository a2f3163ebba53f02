# SPDX-License-Identifier: GPL-2.0-or-later
"""The start of a cluster that went down as a whole, as in a power cut. No node could log the moment of that loss."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Collection, Iterable

from ha.client.source.log_lines import LogLine
from ha.lib import log_events as logged


def without_superseded(lines: Collection[LogLine]) -> list[LogLine]:
    """Return the lines without each restart without quorum after which its node has logged a new view or restart.

    The cluster's restart is then logged again, unless the node was only cut off from members that have stayed up.
    """
    kinds = (logged.ViewAgreed, logged.RestartedWithoutQuorum, logged.RecoveryClusterRestarted)
    news = sorted((line for line in lines if isinstance(line.event, kinds)), key=lambda line: line.at_ms)
    last = {line.node: line for line in news}
    return [
        line for line in lines if not isinstance(line.event, logged.RestartedWithoutQuorum) or last[line.node] is line
    ]


def last_activity_ms(lines: Iterable[LogLine], restart_ms: int) -> int | None:
    """Return the time of the last line of any crmd or lrmd before a restart, or None if the logs have none.

    A node that has restarted without quorum counts again only when it has started a resource.
    """
    times: dict[str, list[int]] = defaultdict(list)
    waiting: set[str] = set()
    for line in sorted((each for each in lines if each.module in ("crmd", "lrmd")), key=lambda each: each.at_ms):
        match line.event:
            case logged.RestartedWithoutQuorum(started_ms) if started_ms < restart_ms:
                times[line.node] = [each for each in times[line.node] if each < started_ms]
                waiting.add(line.node)
            case logged.OperationFinished(operation="start"):
                waiting.discard(line.node)
        if line.node not in waiting and line.at_ms < restart_ms:
            times[line.node].append(line.at_ms)
    return max((own[-1] for own in times.values() if own), default=None)
