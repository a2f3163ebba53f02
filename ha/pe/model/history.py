# SPDX-License-Identifier: GPL-2.0-or-later
"""The operation history as the scheduler holds it. Its formats and codes are in `ha.cib.language.history`."""

from __future__ import annotations

from ha.cib.language.element import Element
from ha.cib.language.history import ARRIVAL, Execution


class Recorded:
    """One operation as the text of the history has it: an entry with `id`, under the resource's name `owner`.

    `execution` is None for an entry that tells nothing. `masks_failure`: it is a probe that found that the agent cannot
    work there, which is as good as "not running".
    """

    __slots__ = (
        "element", "execution", "exit_code", "expected_exit_code", "id", "interval_ms", "key", "masks_failure",
        "owner", "task",
    )  # fmt: skip

    element: Element
    id: str
    owner: str
    key: str
    task: str
    interval_ms: int
    expected_exit_code: int
    exit_code: int
    execution: Execution | None
    masks_failure: bool


class ResourceHistory:
    """What a node has done with one resource, oldest first.

    `agent` is the (type, class, provider) that did it, `span` what `core.status.history_facts.span_of` found.
    `finds_nothing`: there is nothing but a plain probe, which found the resource not running.
    `arrival`: the operation since which the node expects the resource.
    """

    __slots__ = ("agent", "arrival", "element", "finds_nothing", "id", "operations", "span")

    def __init__(self, element: Element, operations: list[Recorded], finds_nothing: bool) -> None:
        self.element = element
        self.id = element.get("id")
        self.agent = (element.get("type"), element.get("class"), element.get("provider"))
        self.operations = operations
        self.arrival: Recorded | None = None
        for recorded in operations:
            if recorded.element.get("crm-debug-origin") == ARRIVAL:
                self.arrival = recorded
        self.finds_nothing = finds_nothing and self.arrival is None
        self.span: tuple[int, int] | None = None
