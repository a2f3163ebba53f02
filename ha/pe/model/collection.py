# SPDX-License-Identifier: GPL-2.0-or-later
"""The base classes of groups, clones and bundles, whose action flags are derived from their members' actions."""

from __future__ import annotations

from abc import abstractmethod

from ha.cib.language.element import Element
from ha.pe.model.cluster import Action, Cluster, Place, Resource


class Collection(Resource):
    """A resource that has members.

    The flags of its actions are cached, because every ordering asks for them. The cache is cleared when an action of
    the collection or of a member changes.
    """

    __slots__ = ("_known_flags",)

    def __init__(self, cluster: Cluster, id: str, xml: Element, orig_xml: Element, parent: Resource | None) -> None:
        super().__init__(cluster, id, xml, orig_xml, parent)
        self._known_flags: dict[tuple[int, str | None], int] = {}

    def actions_changed(self) -> None:
        self._known_flags.clear()
        super().actions_changed()

    def action_flags(self, action: Action, node: Place | None) -> int:
        key = (action.id, None if node is None else node.node.id)
        known = self._known_flags.get(key)
        if known is None:
            known = self._sum_up_flags(action, node)
            self._known_flags[key] = known
        return known

    @abstractmethod
    def _sum_up_flags(self, action: Action, node: Place | None) -> int:
        """Compute the flags of the collection's action from its members' actions on `node`, or on all nodes if None.

        As a side effect, clear those flags of `action` that the members rule out.
        """


class CloneBase(Collection):
    """The state of a clone that `core.instances.promotion` works on. `core.kinds.clone.Clone` adds the behaviour."""

    is_clone = True
    has_instances = True
    __slots__ = ("ordered", "promoted_max", "promoted_node_max", "promotion_done", "promotion_scores_added")

    ordered: bool
    promoted_max: int
    promoted_node_max: int
    promotion_done: bool
    """The instances have been sorted by promotion score."""
    promotion_scores_added: bool
    """The promotion scores have been added to the instances' node scores."""
