# SPDX-License-Identifier: GPL-2.0-or-later
"""Distinguishes a failure that the cluster has already handled from one that no DC has recorded.

Problem. A corrected parameter and failure-timeout delete a failure only from the status. The node keeps it in its
history, and sends that to every new DC. Taken for new, the failure would restart or ban a healthy resource.

Rule. A failure that is no longer the resource's state is new only if the status ends just before it.
"""

from __future__ import annotations

from ha.cib.language.history import LAST
from ha.crm.model.history import call_id, changed_s
from ha.crm.model.status import ResourceRecord
from ha.lrm.msg import OperationResult


def was_cleared(record: ResourceRecord | None, failure: OperationResult) -> bool:
    """Return True if a failure that the status lacks is past, and must not be recorded again.

    It is recorded if the status shows its operation as pending, or has only an earlier run of that operation.
    """
    if not failure.is_past:
        return False
    entries = record.operations.values() if record is not None else ()
    own = (entry for entry in entries if entry.get("transition-key") == failure.user_data)
    return all(entry.get("op-status") != "-1" and changed_s(entry) >= failure.last_rc_change_s for entry in own)


def is_outdated(record: ResourceRecord | None, failure: OperationResult) -> bool:
    """Return True if the status has the result of an operation that a cluster node ran after this failure.

    This also covers nodes before release 0.5.0. They mark no failure as past, and report one again when they shut down.
    """
    last = record.operations.get(record.resource.id + LAST, {}) if record is not None else {}
    if last.get("op-status") != "0":
        return False
    if failure.interval_ms and last.get("operation") == "monitor":
        return False  # a probe does not end a recurring operation, which keeps its lower call id
    return call_id(last) > failure.call_id and changed_s(last) >= failure.last_rc_change_s
