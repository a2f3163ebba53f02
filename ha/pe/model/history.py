# SPDX-License-Identifier: GPL-2.0-or-later
"""The operation history as the scheduler holds it in memory. `ha.cib.language.history` defines its formats."""

from __future__ import annotations

from ha.cib.language.element import Element
from ha.cib.language.history import ARRIVAL, Execution


class Recorded:
    """One lrm_rsc_op entry of the operation history, parsed but not yet interpreted.

    `owner` is the resource's name in the history. `execution` is None if the entry is unusable or irrelevant.
    `masks_failure` marks a probe which found that the agent cannot work on the node; that counts as "not running".
    """

    __slots__ = ("element", "execution", "exit_code", "id", "interval_ms", "masks_failure", "owner", "task")

    element: Element
    id: str
    owner: str
    task: str
    interval_ms: int
    exit_code: int
    execution: Execution | None
    masks_failure: bool


class ResourceHistory:
    """The recorded operations of one resource on one node, oldest first."""

    __slots__ = ("agent", "arrival", "element", "finds_nothing", "id", "operations", "span")

    def __init__(self, element: Element, operations: list[Recorded], finds_nothing: bool) -> None:
        self.element = element
        self.id = element.get("id")
        self.agent = (element.get("type"), element.get("class"), element.get("provider"))
        """The type, class and provider of the agent that ran the operations."""
        self.operations = operations
        self.arrival: Recorded | None = None
        """The operation after which the node expects the resource to arrive by live migration, if any."""
        for recorded in operations:
            if recorded.element.get("crm-debug-origin") == ARRIVAL:
                self.arrival = recorded
        self.finds_nothing = finds_nothing and self.arrival is None
        """The history is a single ordinary probe, which found the resource not running."""
        self.span: tuple[int, int] | None = None
        """The cached result of `core.status.history_facts.span_of`."""
