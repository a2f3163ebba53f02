# SPDX-License-Identifier: GPL-2.0-or-later
"""The formats of the operation history (`lrm_rsc_op`): exit codes, operation keys, transition keys and magic.

Sources: OCF resource agent API 1.1 (exit codes); Pacemaker's published execution status codes.
"""

from __future__ import annotations

from collections.abc import Mapping
from enum import IntEnum
from functools import lru_cache
from typing import NamedTuple

from ha.cib.language.digits import number
from ha.cib.language.element import Element
from ha.cib.language.values import MEMO_SIZE, integer, is_true

OK = 0
GENERIC_ERROR = 1
INVALID_PARAMETER = 2
UNIMPLEMENTED = 3
INSUFFICIENT_PRIVILEGES = 4
NOT_INSTALLED = 5
NOT_CONFIGURED = 6
NOT_RUNNING = 7
RUNNING_PROMOTED = 8
FAILED_PROMOTED = 9
DEGRADED = 190
DEGRADED_PROMOTED = 191
UNKNOWN_RESULT = 193
"""The exit code that is recorded for a pending operation."""
MAX_EXIT_CODE = 255
WITHOUT_DEGRADATION = {DEGRADED: OK, DEGRADED_PROMOTED: RUNNING_PROMOTED}
"""The exit code that each degraded one counts as."""
AGENT_MESSAGE = "agent-message"
"""An extension: the attribute with a line that the agent has logged. `exit-reason` stays as in Pacemaker."""


class Execution(IntEnum):
    """The execution status of an operation, such as a timeout, as distinct from the agent's exit code."""

    PENDING = -1
    DONE = 0
    CANCELLED = 1
    TIMEOUT = 2
    NOT_SUPPORTED = 3
    ERROR = 4
    ERROR_HARD = 5
    ERROR_FATAL = 6
    NOT_INSTALLED = 7
    NOT_CONNECTED = 8
    INVALID = 9
    NO_FENCE_DEVICE = 10
    NO_SECRETS = 11


JOIN = "join"
"""The crm-debug-origin of a node_state of one of our members. An empty lrm_resource there may still be active."""
NEVER_CONNECTED = "never-connected"
"""The crm-debug-origin of a remote node's node_state from its addition to a running cluster until its first session."""
CONNECTION_HOST = "connection_host"
"""The node_state attribute with the member that had a remote node's last session."""
SESSION = "session"
"""The node_state attribute with a remote node's last session. An empty lrm_resource there may still be active."""
UNVERIFIED = "unverified"
"""The lrm_resource attribute that is "true" while results may be missing. The history holds until a probe has run."""
UNDER_WAY = "under-way"
"""The crm-debug-origin of a pending operation that the crmd has recorded. Scheduling does not wait for its result."""
SHOWN = "shown"
"""The crm-debug-origin of a pending operation that is only for display. The DC deletes it before it schedules."""
ARRIVAL = "arrival"
"""The crm-debug-origin of a probe or stop after which the resource may have come by a live migration."""
ANNOUNCED = "announced"
"""The crm-debug-origin of a migrate_to or migrate_from whose target was notified first; also its action's
meta-attribute.
"""
RESULT = "crmd"
"""The crm-debug-origin of any other result that our crmd has recorded."""
OUR_ORIGINS = frozenset((RESULT, UNDER_WAY, SHOWN, ARRIVAL, ANNOUNCED))

CANCELLED = "cancelled"
"""The attribute of a recurring operation's result that has its transition key once the operation no longer runs."""
DIGESTS_OF = "digests-of"
"""The attribute of a demotion that names the earlier operation whose digests it has kept."""
FAILED_CHECKS = "failed-checks"
"""The attribute of a failure in which only the resource's check has failed. Its value is `COUNT;TRANSITION_MAGIC`."""
SPARES_NODE = "never-started"
"""The attribute of a failed stop that must not get its node fenced by default. Its value is the transition magic."""
FIRST_STARTS = "clear_shutdown"
"""The attribute of a node_state from which the DC decides that; see `ha.crm.model.first_starts` and `stop_bans`."""
OF_OPERATION, OF_INTERVAL, LOWERS_TO = "ha_operation", "ha_interval", "ha_lowers_to"
"""The meta-attributes of a clear_failcount that only lowers one operation's fail count, and keeps the history."""

LAST = "_last_0"
"""The id of a resource's latest non-recurring operation is the resource's id and this suffix."""
LAST_FAILURE = "_last_failure_0"
"""The id of a resource's latest failed operation is the resource's id and this suffix."""

_UNDERSCORED = ("migrate_from", "migrate_to")
_NOTIFY_PREFIXES = ("pre_notify", "post_notify", "confirmed-pre_notify", "confirmed-post_notify")


def operation_key(resource_id: str, task: str, interval_ms: int = 0) -> str:
    return f"{resource_id}_{task}_{interval_ms}"


def records_pending(value: str | None) -> bool:
    """Return True if this value of an operation's record-pending, or its absence, asks to show it while it runs."""
    return value is None or is_true(value)


def is_cancelled(entry: Element | Mapping[str, str]) -> bool:
    """Return True if the entry is a result of a recurring operation that no longer runs.

    A later result overwrites the entry and cannot delete the mark, so the mark counts only for its own transition key.
    """
    mark = entry.get(CANCELLED)
    return mark is not None and mark == entry.get("transition-key")


def failed_checks(entry: Element) -> int:
    """Return 0 unless only the check has failed in this entry. Otherwise return the number of such failures in a row.

    As in `is_cancelled`, the mark counts only for its own result.
    """
    count, _, magic = (entry.get(FAILED_CHECKS) or "").partition(";")
    return max(0, integer(count) or 0) if magic == entry.get("transition-magic") else 0


def spares_node(entry: Element | Mapping[str, str]) -> bool:
    """Return True for a failed stop whose cause the DC does not expect a fencing to cure.

    As in `is_cancelled`, the mark counts only for its own result.
    """
    mark = entry.get(SPARES_NODE)
    return mark is not None and mark == entry.get("transition-magic")


def digested_task(entry: Element) -> str:
    """Return the operation whose parameters the entry's digests describe."""
    task = entry.get("operation") or ""
    return (entry.get(DIGESTS_OF) or task) if task == "demote" else task


def notify_key(resource_id: str, notify_type: str | None, task: str | None) -> str:
    return f"{resource_id}_{notify_type}_notify_{task}_0"


@lru_cache(maxsize=MEMO_SIZE)
def split_key(key: str) -> tuple[str, str, int] | None:
    """Return the resource id, task and interval in ms of an operation key, or None if the key is invalid."""
    head, _, interval = key.rpartition("_")
    if not head or not interval.isdecimal():
        return None
    interval_ms = number(interval)
    for task in _UNDERSCORED:
        if head.endswith("_" + task):
            return head[: -len(task) - 1], task, interval_ms
    resource_id, _, task = head.rpartition("_")
    if not resource_id:
        return None
    for prefix in _NOTIFY_PREFIXES:
        if resource_id.endswith("_" + prefix):
            return resource_id[: -len(prefix) - 1], f"{prefix}_{task}", interval_ms
    return resource_id, task, interval_ms


class TransitionKey(NamedTuple):
    """`ACTION:TRANSITION:TARGET_RC:UUID`: identifies an action by its transition and DC, and gives its expected exit
    code.
    """

    action_id: int
    transition_id: int
    target_rc: int
    te_uuid: str

    def __str__(self) -> str:
        return f"{self.action_id}:{self.transition_id}:{self.target_rc}:{self.te_uuid}"


def parse_transition_key(text: str | None) -> TransitionKey | None:
    """Parse a transition key. Return None if `text` is not a valid one."""
    parts = (text or "").split(":", 3)
    if len(parts) != 4:
        return None
    action_id, transition_id, target_rc = integer(parts[0]), integer(parts[1]), integer(parts[2])
    if action_id is None or transition_id is None or target_rc is None:
        return None
    return TransitionKey(action_id, transition_id, target_rc, parts[3])


def transition_magic(execution: int, exit_code: int, transition_key: str) -> str:
    """Return `EXECUTION:EXIT_CODE;TRANSITION_KEY`: an outcome, together with the action that it belongs to."""
    return f"{execution:d}:{exit_code};{transition_key}"


def key_of_magic(magic: str | None) -> TransitionKey | None:
    """Return the transition key within a transition magic, or None if it has no valid one."""
    return parse_transition_key((magic or "").partition(";")[2])


def stamped_message(entry: Mapping[str, str], message: str) -> str:
    """Return the value of AGENT_MESSAGE for an entry.

    Entries are merged into the status, so the attribute outlasts its result. The stamp names that result.
    """
    return f"{entry['call-id']}:{entry['last-rc-change']};{message}"


def message_of(entry: Element) -> str:
    """Return the line that the agent has logged with this result, or ""."""
    stamp, _, message = (entry.get(AGENT_MESSAGE) or "").partition(";")
    return message if stamp == f"{entry.get('call-id')}:{entry.get('last-rc-change')}" else ""
