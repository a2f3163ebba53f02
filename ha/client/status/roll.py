# SPDX-License-Identifier: GPL-2.0-or-later
"""The warning about an unfinished `ha cluster roll`. It is the only report of a roll whose terminal has rebooted."""

from __future__ import annotations

from collections.abc import Iterator

from ha.client.errors import ClientError
from ha.client.source.roll_record import ABANDON, ATTRIBUTE, newest_record
from ha.client.status.model import Problem, warning
from ha.pe.model.cluster import Cluster

_SUBJECT = "ha cluster roll"


def roll_problems(cluster: Cluster) -> Iterator[Problem]:
    """Yield a warning while a roll runs, or after it has stopped."""
    try:
        record = newest_record(node.attributes.get(ATTRIBUTE) for node in cluster.nodes if node.online)
    except ClientError as error:
        yield warning(str(error), ABANDON)
        return
    if record is None:
        return
    again = f"run the same command again, or: {ABANDON}"
    if record.failure:
        yield warning(f"{_SUBJECT} {record.failure}", f"fix the cause and {again}")
    else:
        where = f": it has reached {record.turn.node}" if record.turn else ""
        yield warning(f"{_SUBJECT} has not finished{where}", f"wait; if it was interrupted, {again}")


def is_about_roll(problem: Problem) -> bool:
    """Return True for the warning that a roll is unfinished."""
    return problem.text.startswith(_SUBJECT)
