# SPDX-License-Identifier: GPL-2.0-or-later
"""Finds resources by their id, or by the name that the operation history uses for them."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import Generic, Protocol, Self, TypeVar


class Indexable(Protocol):
    """The attributes of a resource that the index uses."""

    id: str
    history_id: str | None
    children: list[Self]

    @property
    def outermost(self) -> Indexable: ...


R = TypeVar("R", bound=Indexable)


class ResourceIndex(Generic[R]):
    """An index of resources and instances. One name can match several, such as the instances of an anonymous clone."""

    __slots__ = ("_by_history", "_by_id")

    def __init__(self) -> None:
        self._by_id: dict[str, list[R]] = {}
        self._by_history: dict[str, list[R]] = {}

    def add(self, resource: R) -> None:
        """Add one resource, without its children."""
        self._by_id.setdefault(resource.id, []).append(resource)

    def remove(self, is_removed: Callable[[R], bool]) -> None:
        """Remove every resource for which `is_removed` returns True."""
        for index in (self._by_id, self._by_history):
            for known in index.values():
                known[:] = [one for one in known if not is_removed(one)]

    def set_history_id(self, resource: R, history_id: str | None) -> None:
        """Set the name that the operation history uses for an instance, when that differs from the instance's id."""
        if resource.history_id is not None:
            self._by_history[resource.history_id].remove(resource)
        resource.history_id = history_id
        if history_id is not None:
            self._by_history.setdefault(history_id, []).append(resource)

    def first(self, name: str, outermost: Sequence[R]) -> R | None:
        """Return the resource with this name that comes first in `outermost`, the list of top-level resources."""
        alone = self._by_id.get(name)
        if alone is not None and len(alone) == 1 and not self._by_history.get(name):
            return alone[0]
        matches = self._matches(name)
        if len(matches) < 2:
            return matches[0] if matches else None
        order = _positions(matches, outermost)
        return min(matches, key=lambda resource: order.get(resource, len(order)))

    def last_to_first(self, name: str, outermost: Sequence[R]) -> list[R]:
        """Return all resources with this name, in the reverse of their order in `outermost`."""
        matches = self._matches(name)
        if len(matches) > 1:
            order = _positions(matches, outermost)
            matches.sort(key=lambda resource: -order[resource])
        return matches

    def _matches(self, name: str) -> list[R]:
        found = list(self._by_id.get(name, ()))
        for resource in self._by_history.get(name, ()):
            if resource not in found:
                found.append(resource)
        return found


def _positions(matches: list[R], outermost: Sequence[R]) -> dict[Indexable, int]:
    """Number the resources in depth-first order. If all `matches` are in one clone, as is usual, number only that."""
    order: dict[Indexable, int] = {}
    stack = list({resource.outermost for resource in matches})
    if len(stack) > 1:
        stack = list(reversed(outermost))
    while stack:
        resource = stack.pop()
        order[resource] = len(order)
        stack.extend(reversed(resource.children))
    return order
