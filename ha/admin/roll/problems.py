# SPDX-License-Identifier: GPL-2.0-or-later
"""Decides which problems have appeared since a node's turn began.

The sentence for one lasting problem changes: an age grows, and a reboot takes a node out of a list of failures. So a
problem is recognised by its sentence without numbers and nodes, once for each node that it names.
"""

from __future__ import annotations

import hashlib
import re
from collections.abc import Collection, Iterable

from ha.client.rehearsal.outcomes import census, instances_by_id
from ha.pe.model.cluster import Cluster
from ha.pe.view import disabled

_WORD = re.compile(r"\d+ of \d+|[\w-]+(?:\.[\w-]+)*")
"""A count such as "2 of 3" is one word, because a change of it is a new problem."""
_NUMBER = re.compile(r"[\d.-]+|ms|s|min|h")


def fingerprints(problems: Iterable[str], nodes: Collection[str]) -> set[str]:
    """Return short codes by which `new_problems` recognises these problems."""
    found = set()
    for text in problems:
        words = _WORD.findall(text)
        subject = [word for word in words if word not in nodes and not _NUMBER.fullmatch(word)]
        for node in [word for word in words if word in nodes] or [""]:
            found.add(hashlib.sha256(" ".join((node, *subject)).encode()).hexdigest()[:8])
    return found


def new_problems(problems: Iterable[str], known: Iterable[str], nodes: Collection[str]) -> list[str]:
    """Return the problems that have a fingerprint which is not known."""
    old = set(known)
    return [text for text in dict.fromkeys(problems) if fingerprints([text], nodes) - old]


def outages(cluster: Cluster) -> list[str]:
    """Return a sentence for each enabled service that runs or is promoted nowhere, which no standby may cause."""
    instances, found = instances_by_id(cluster), []
    for name, placement in census(cluster).placements.items():
        first = instances[name][0]
        if placement.is_fence_device or placement.is_replica or disabled(first):
            continue
        if not placement.nodes:
            found.append(f"{name} is not running")
        elif first.top.promotable and not placement.promoted:
            found.append(f"no instance of {first.outermost.id} is promoted")
    return found
