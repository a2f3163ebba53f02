# SPDX-License-Identifier: GPL-2.0-or-later
"""One entry of the operation history, tied to its resource and node."""

from __future__ import annotations

from ha.cib.language.history import Execution
from ha.pe.core.status.history_facts import expected_exit_code, history_key
from ha.pe.model.cluster import Node, Resource
from ha.pe.model.history import Recorded


class Entry:
    """A recorded operation of a known resource on a node.

    `exit_code` and `execution` start as recorded, and are rewritten as the result is interpreted.
    """

    __slots__ = (
        "element", "execution", "exit_code", "expected_exit_code", "id", "interval_ms", "key", "masks_failure", "node",
        "owner", "resource", "task",
    )  # fmt: skip

    def __init__(self, resource: Resource, node: Node, recorded: Recorded, execution: Execution) -> None:
        self.resource = resource
        self.node = node
        self.execution = execution
        self.element = recorded.element
        self.id = recorded.id
        self.owner = recorded.owner
        self.key = history_key(recorded.element)
        self.task = recorded.task
        self.interval_ms = recorded.interval_ms
        self.expected_exit_code = expected_exit_code(recorded.element)
        self.exit_code = recorded.exit_code
        self.masks_failure = recorded.masks_failure and not resource.is_bundled
