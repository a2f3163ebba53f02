# SPDX-License-Identifier: GPL-2.0-or-later
"""The hook through which the scheduler reports the reasons for its decisions. The scheduler itself never logs."""

from __future__ import annotations

from ha.pe.model.cluster import Action, Node, Resource
from ha.pe.model.roles import Role


class Reporter:
    """Receives the scheduler's decisions as they are made, in a deterministic order. This base class ignores them."""

    def score(self, resource: Resource, node: Node, term: int, total: int, cause: str, fresh: bool = False) -> None:
        """Report that `term` was added to the resource's score on the node, which is now `total`.

        `cause` names the constraint, option or built-in rule. Adding the terms in order with `scores.add` gives the
        score. A `fresh` term discards all earlier ones.
        """

    def tentative(self, resource: Resource) -> None:
        """Report that the following changes to the resource's own score table may be rolled back. Calls may nest."""

    def settled(self, resource: Resource, kept: bool) -> None:
        """Report that the score changes since the matching `tentative` call were `kept`, or else rolled back."""

    def promotion_term(self, resource: Resource, term: int, total: int, cause: str, fresh: bool = False) -> None:
        """Report that `term` was added to an instance's promotion score. The arguments are as for `score`."""

    def table(self, stage: str, resource: Resource) -> None:
        """Report the resource's score table at a stage, which is named as crm_simulate -s prints it."""

    def promotion(self, resource: Resource, node: Node | None, score: int) -> None:
        """Report an instance's final promotion score. `node` is None if the instance is not assigned to any."""

    def assigned(self, resource: Resource, node: Node | None) -> None:
        """Report that the resource was assigned to `node`, or to no node if that is None."""

    def refused(self, resource: Resource, cause: str) -> None:
        """Report that the resource was given no choice of nodes, regardless of its scores."""

    def role(self, resource: Resource, role: Role, cause: str) -> None:
        """Report that the resource's next role was set."""

    def action(self, action: Action, what: str, cause: str) -> None:
        """Report that an action became "required", "implied", "unrunnable" or "unmigrateable".

        For "required", `cause` is a reason in words. Otherwise it is the key of the action that caused the change.
        """

    def capacity(self, stage: str, node: Node) -> None:
        """Report a node's free capacity before or after assignment, for crm_simulate -U."""

    def utilization(self, resource: Resource, node: Node) -> None:
        """Report that the resource takes up capacity on the node, for crm_simulate -U."""

    def notice(self, text: str) -> None:
        """Report a message for the operator."""
