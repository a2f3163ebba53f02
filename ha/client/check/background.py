# SPDX-License-Identifier: GPL-2.0-or-later
"""Keeps this node's shared record of its configuration check current. toolsd calls `refresh` on every node."""

from __future__ import annotations

import time

from msgspec.structs import replace

from ha.client.check import shared_result
from ha.client.check.examination import examine_unattended
from ha.client.check.shared_result import NodeCheck
from ha.client.check.watched_files import WatchedFiles
from ha.client.source.idle import version_here
from ha.client.source.workers import ASK_TIMEOUT_MS, connected
from ha.root import Root

INTERVAL_S = 30 * 60
"""With 300 resources, this adds about 2 % to the processor time of an idle node."""
REPAIR_INTERVAL_S = 60
"""The interval while the findings are new, so that a warning ends soon after a repair that changes no watched file."""
REPAIR_PERIOD_S = 3600
"""How long findings count as new. Those that stay are probably intended, and must not cost more than none."""
EDIT_INTERVAL_S = 15
"""The least interval while the CIB is being edited, unless an edit may have ended a finding."""
MAX_DURATION_S = 120
"""The previous record expires this long after a check has begun, in case that check hangs or crashes."""


def refresh(root: Root) -> int:
    """Run the check if it is due, and return the seconds until the next call. Raises ClientError and OSError."""
    now_s, last = int(time.time()), shared_result.load(root).get(root.node_name())
    if last is not None:
        if wait_s := seconds_until_due(last, WatchedFiles(root).stamp(), _configuration(root), now_s):
            return wait_s
        shared_result.store(root, replace(last, expires_at_s=min(last.expires_at_s, now_s + MAX_DURATION_S)))
    return _interval_s(examine_unattended(root))


def seconds_until_due(last: NodeCheck, files: str, configuration: tuple[int, int], now_s: int) -> int:
    """Return 0 if the check is due, given the stamp of the files and the epochs of the CIB as they are now."""
    is_unfinished = last.expires_at_s < last.checked_at_s + shared_result.LIFETIME_S
    if is_unfinished or last.files != files or now_s < last.checked_at_s:
        return 0
    interval_s = _interval_s(last) if last.configuration == configuration else 0 if last.findings else EDIT_INTERVAL_S
    return max(0, last.checked_at_s + interval_s - now_s)


def _interval_s(record: NodeCheck) -> int:
    has_new_findings = record.findings and record.checked_at_s - record.unchanged_since_s < REPAIR_PERIOD_S
    return REPAIR_INTERVAL_S if has_new_findings else INTERVAL_S


def _configuration(root: Root) -> tuple[int, int]:
    with connected(root, "cib") as cib:
        version = version_here(cib, ASK_TIMEOUT_MS)
    return version.admin_epoch, version.epoch
