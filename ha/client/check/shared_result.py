# SPDX-License-Identifier: GPL-2.0-or-later
"""The part of a node's configuration check that every node's status shows, as a shared record.

It has the findings that threaten a takeover on this node. Advice is left out, and so is what the status of each node
finds by itself: a copy of that would outlast its repair.
"""

from __future__ import annotations

import time
from collections.abc import Iterable, Iterator

from msgspec import Struct
from msgspec.structs import replace

from ha.attrd.msg import NODE_CHECK
from ha.cib.model.version import version_of
from ha.client.check.boot import Boot, read_boot
from ha.client.check.concerns import ABOUT_A_RESOURCE as ABOUT_A_RESOURCE
from ha.client.check.concerns import Concerns
from ha.client.check.fence_traps import PROGRAMS, SHARED_OUTLET
from ha.client.problems import Problem
from ha.client.source import shared_records
from ha.lib.masking import mask
from ha.pe.model.cluster import Cluster
from ha.root import Root

LIFETIME_S = 35 * 60
MAX_FINDINGS = 50
MAX_TEXT_CHARACTERS = 500
"""With these two limits, a record fits into an attribute."""

_THREATENING_WARNINGS = (
    "agent", "metadata", "enabled-at-boot", "pacemaker-running", "dlm", "no-realtime", "fips",
    "host-name-swapped", "guard-lifted",
)  # fmt: skip
_ERRORS_IN_EVERY_STATUS = (
    "no-fence-device", "option-conflict", "value", "constraint", "order-cycle", "missing-parameter", "disk",
    "tie-breaker",
)  # fmt: skip
_PROGRAM_PARAMETERS = {parameter for programs in PROGRAMS.values() for parameter, _, _ in programs}


class NodeCheck(Struct, frozen=True, kw_only=True):
    """One node's record. The times are in seconds since the epoch. The defaults stand for a damaged record."""

    checked_at_s: int = 0
    expires_at_s: int = 0
    files: str = ""
    """The stamp of the watched files before the check."""
    configuration: tuple[int, int] = (0, 0)
    """The admin_epoch and the epoch of the checked CIB."""
    findings: tuple[Problem, ...] = ()
    omitted: int = 0
    """The number of findings beyond MAX_FINDINGS."""
    unchanged_since_s: int = 0
    """The time of the first check with these findings."""
    boot: Boot | None = None


def load(root: Root) -> dict[str, NodeCheck]:
    """Return the records by node. A damaged one counts as expired. Raises ClientError."""
    found = shared_records.load_all(root, "", NODE_CHECK, NodeCheck)
    return {node: record or NodeCheck() for (node, _), record in found.items()}


def store(root: Root, record: NodeCheck) -> None:
    """Replace this node's record. Raises ClientError."""
    shared_records.store(root, root.node_name(), NODE_CHECK, record)


def share(root: Root, files: str, cluster: Cluster, findings: Iterable[Problem]) -> NodeCheck:
    """Store and return the record of a check that has just ended. Raises ClientError and OSError."""
    node, now_s, version = root.node_name(), int(time.time()), version_of(cluster.document.root)
    threats = sorted(takeover_threats(node, cluster, findings), key=lambda each: each.severity != "error")
    kept = tuple(replace(each, text=_short(each.text), remedy=_short(each.remedy)) for each in threats[:MAX_FINDINGS])
    last = load(root).get(node) if kept else None
    record = NodeCheck(
        checked_at_s=now_s,
        expires_at_s=now_s + LIFETIME_S,
        files=files,
        configuration=(version.admin_epoch, version.epoch),
        findings=kept,
        omitted=len(threats) - len(kept),
        unchanged_since_s=last.unchanged_since_s if last is not None and last.findings == kept else now_s,
        boot=read_boot(root),
    )
    store(root, record)
    return record


def takeover_threats(node: str, cluster: Cluster, findings: Iterable[Problem]) -> Iterator[Problem]:
    """Yield those findings of a node that belong in its record."""
    concerns = Concerns(cluster, node)
    for each in findings:
        if _is_threat(node, cluster, each) and concerns.applies(each) and not concerns.has_one_place(each):
            yield each


def _is_threat(node: str, cluster: Cluster, found: Problem) -> bool:
    match found.severity, found.code, found.subjects:
        case "error", "check", (_, "invalid"):
            return False
        case "error", "sbd", (_, second, *_):
            return cluster.node(second) is None  # stonithd reports a device and a node to every status
        case "error", code, _:
            return code not in _ERRORS_IN_EVERY_STATUS
        case _, "fence-device-setting", (_, setting):
            return setting in _PROGRAM_PARAMETERS or setting == SHARED_OUTLET
        case _, "alert", (_, topic, *_):
            return topic == node
        case _:
            return found.code in _THREATENING_WARNINGS


def _short(text: str) -> str:
    return mask(text)[:MAX_TEXT_CHARACTERS]
