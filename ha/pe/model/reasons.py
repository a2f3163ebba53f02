# SPDX-License-Identifier: GPL-2.0-or-later
"""Records why the scheduler decided as it did: every term of every score, and the causes of roles and actions."""

from __future__ import annotations

from typing import NamedTuple

from ha.cib.language import scores
from ha.pe.model.cluster import Action, Node, Resource
from ha.pe.model.reporter import Reporter
from ha.pe.model.roles import Role


class Term(NamedTuple):
    """One contribution to a score. `cause` is the id of the constraint, or names the option or built-in rule.

    A `fresh` term resets the score: all earlier terms are discarded.
    """

    amount: int
    cause: str
    fresh: bool = False


def fold(terms: list[Term]) -> int:
    """Return the score that results from adding the terms in order.

    The order matters, because each addition is clipped to the infinities, which absorb later terms (`scores.add`).
    """
    total: int | None = None
    for term in terms:
        total = term.amount if total is None or term.fresh else scores.add(total, term.amount)
    assert total is not None, "an account without terms has no sum"
    return total


def counting(terms: list[Term]) -> list[Term]:
    """Return the terms that make up the final score: those from the last `fresh` term onwards."""
    last = max((index for index, term in enumerate(terms) if term.fresh), default=0)
    return terms[last:]


class Reasons(Reporter):
    """A reporter that stores everything reported during one scheduler run, so that it can be queried afterwards.

    Resources are keyed by identity, because instances may be renamed while the history is read.
    """

    def __init__(self) -> None:
        self._accounts: dict[Resource, list[tuple[Node, Term]]] = {}
        self._lengths: dict[Resource, list[int]] = {}
        self._promotions: dict[Resource, list[Term]] = {}
        self._roles: dict[Resource, list[tuple[Role, str]]] = {}
        self._refusals: dict[Resource, list[str]] = {}
        self._causes: dict[Action, list[str]] = {}
        self.notices: list[str] = []

    # Recording -------------------------------------------------------------------------------------------------

    def score(self, resource: Resource, node: Node, term: int, total: int, cause: str, fresh: bool = False) -> None:
        self._accounts.setdefault(resource, []).append((node, Term(term, cause, fresh)))

    def tentative(self, resource: Resource) -> None:
        self._lengths.setdefault(resource, []).append(len(self._accounts.get(resource, ())))

    def settled(self, resource: Resource, kept: bool) -> None:
        length = self._lengths[resource].pop()
        if not kept and resource in self._accounts:
            del self._accounts[resource][length:]

    def promotion_term(self, resource: Resource, term: int, total: int, cause: str, fresh: bool = False) -> None:
        self._promotions.setdefault(resource, []).append(Term(term, cause, fresh))

    def refused(self, resource: Resource, cause: str) -> None:
        self._refusals.setdefault(resource, []).append(cause)

    def role(self, resource: Resource, role: Role, cause: str) -> None:
        self._roles.setdefault(resource, []).append((role, cause))

    def action(self, action: Action, what: str, cause: str) -> None:
        if cause:
            self._causes.setdefault(action, []).append(cause if what == "required" else f"{what} by {cause}")

    def notice(self, text: str) -> None:
        self.notices.append(text)

    # Queries ---------------------------------------------------------------------------------------------------

    def terms(self, resource: Resource, node: Node) -> list[Term]:
        """Return all terms of the resource's score on the node, in order. Return [] if the node has no score."""
        return [term for known, term in self._accounts.get(resource, ()) if known is node]

    def promotion_terms(self, resource: Resource) -> list[Term]:
        return list(self._promotions.get(resource, ()))

    def refusals(self, resource: Resource) -> list[str]:
        """Return the reasons, other than scores, why the resource got no node or no choice of nodes."""
        return list(self._refusals.get(resource, ()))

    def roles(self, resource: Resource) -> list[tuple[Role, str]]:
        """Return each next role that was set for the resource, with its cause. The last one is in effect."""
        return list(self._roles.get(resource, ()))

    def causes(self, action: Action) -> list[str]:
        """Return what made the action required or unrunnable, in the order in which the scheduler found it."""
        return list(self._causes.get(action, ()))
