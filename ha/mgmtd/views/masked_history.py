# SPDX-License-Identifier: GPL-2.0-or-later
"""The history of the configuration, for a user who may not see secrets. The functions raise ClientError.

A difference hides the secrets that it recognizes by their place. Here it is also searched for the secrets of all stored
configurations, because a description may repeat a former password.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Collection, Iterable, Sequence

from lxml.etree import _Element as Element
from msgspec import Struct
from msgspec.structs import replace

from ha.client import history
from ha.client.plan.model import Difference
from ha.client.proposals import Proposal
from ha.client.secrets.declared import DeclaredSecrets
from ha.client.secrets.masked_cib import secrets_of
from ha.config.form.preserved import RESOURCE_TAGS
from ha.lib.masking import STORED, mask, occurring
from ha.root import Root


class Revisions(Struct, frozen=True):
    configurations: list[history.Revision]
    """Newest first."""
    more: bool
    """Older ones are stored too."""


class Comparison(Struct, frozen=True):
    differences: tuple[Difference, ...]


def revisions(root: Root, limit: int) -> Revisions:
    """Return the newest configurations, each with the changes that led to it."""
    found = history.revisions(root, limit + 1)
    secrets = _all_secrets(root)
    shown = [replace(each, differences=each.differences and _masked(each.differences, secrets)) for each in found]
    return Revisions(shown[:limit], len(found) > limit)


def compare(root: Root, old: str, new: str | None) -> Comparison:
    """Return what turns configuration `old` into `new`, or into the current one."""
    return Comparison(_masked(history.diff(root, old, new), _all_secrets(root)))


def restore(root: Root, number: str) -> Proposal:
    """Plan the return to a stored configuration. The plan writes the real values."""
    plan = history.plan_restore(root, number)
    return Proposal(replace(plan, differences=_masked(plan.differences, _all_secrets(root))))


def _all_secrets(root: Root) -> set[str]:
    """Return the secrets of all configurations, and the values of parameters that are stored secrets in any of them."""
    found: set[str] = set()
    values: defaultdict[tuple[str, str], set[str]] = defaultdict(set)
    agents, declared = DeclaredSecrets(root), frozenset[str]()
    for cib in history.newest_first(root):
        declared |= agents.of(cib)
        found |= secrets_of(cib, declared)
        for resource, name, value in _parameters(cib):
            values[resource, name].add(value)
    return found.union(*(each - {STORED} for each in values.values() if STORED in each))


def _parameters(cib: Element) -> Iterable[tuple[str, str, str]]:
    for resource in cib.iter(*RESOURCE_TAGS):
        for pair in resource.iterfind("instance_attributes/nvpair"):
            yield resource.get("id", ""), pair.get("name", ""), pair.get("value", "")


def _masked(differences: Sequence[Difference], secrets: Collection[str]) -> tuple[Difference, ...]:
    found = occurring(secrets, (line for each in differences for line in each.details))
    return tuple(replace(each, details=tuple(mask(line, found) for line in each.details)) for each in differences)
