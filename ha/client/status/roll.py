# SPDX-License-Identifier: GPL-2.0-or-later
"""The warning about an unfinished `ha cluster roll`. It is the only report of a roll whose terminal has rebooted."""

from __future__ import annotations

from collections.abc import Iterator

from ha.client.errors import ClientError
from ha.client.problems import Problem, warning
from ha.client.source.roll_record import ABANDON, ATTRIBUTE, newest_record
from ha.pe.model.cluster import Cluster


def roll_problems(cluster: Cluster) -> Iterator[Problem]:
    """Yield a warning while a roll runs, or after it has stopped."""
    try:
        record = newest_record(node.attributes.get(ATTRIBUTE) for node in cluster.nodes if node.online)
    except ClientError as error:
        yield warning("roll-record-invalid", (), str(error), ABANDON)
        return
    if record is None:
        return
    again = f"run the same command again, or: {ABANDON}"
    if record.failure:
        yield warning("roll-unfinished", (), f"ha cluster roll {record.failure}", f"fix the cause and {again}")
    else:
        where = f": it has reached {record.current.node}" if record.current else ""
        text = f"ha cluster roll has not finished{where}"
        yield warning("roll-unfinished", (), text, f"wait; if it was interrupted, {again}")
