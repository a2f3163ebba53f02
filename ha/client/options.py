# SPDX-License-Identifier: GPL-2.0-or-later
"""Read and change cluster options. The changes are proposals: see `ha.client.proposals`.

An option may be named as in Pacemaker 2.1 or 3. All functions raise ClientError.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping

from lxml.etree import _Element as Element
from msgspec import Struct

from ha.cib.language.ids import derive_id
from ha.cib.language.option_sets import BOOTSTRAP_SET, cluster_options
from ha.client import changes
from ha.client.editing.draft import Draft
from ha.client.errors import ClientError
from ha.client.exit_codes import Exit
from ha.client.proposals import Proposal, Proposer
from ha.client.source.pairs import Pair, Pairs
from ha.config.cluster_options import BY_ANY_NAME, CLUSTER_OPTIONS, ClusterOption
from ha.config.spelling import nearest, with_suggestion
from ha.config.validation.attributes import RESOURCE_META
from ha.root import Root


class OptionValue(Struct, frozen=True):
    name: str
    value: str
    """The configured value, or else the default."""
    default: str
    is_set: bool


def describe(name: str) -> ClusterOption:
    """Return an option's default, valid values and meaning."""
    if name not in BY_ANY_NAME:
        raise _unknown(name, ())
    return BY_ANY_NAME[name]


def list_options(root: Root) -> list[OptionValue]:
    """Return every known option, then those with other names that the CIB has. Rules are not evaluated."""
    configured = cluster_options(_configuration(changes.current_cib(root)))
    names = [*CLUSTER_OPTIONS, *sorted(configured.keys() - BY_ANY_NAME.keys())]
    return [_value(name, configured) for name in names]


def get(root: Root, name: str) -> OptionValue:
    """Return one option."""
    configured = cluster_options(_configuration(changes.current_cib(root)))
    if name not in BY_ANY_NAME and name not in configured:
        raise _unknown(name, configured)
    return _value(name, configured)


def set_options(root: Root, values: Mapping[str, str], *, force: bool = False) -> Proposal:
    """Propose to set options. Without `force`, an unknown name or an invalid value is refused."""
    proposer = Proposer(root)
    draft = Draft(proposer.before)
    pairs = Pairs(draft, "crm_config")
    for name, value in values.items():
        found = _unconditional(draft, pairs, name)
        if not found and name not in BY_ANY_NAME and not force:
            raise _unknown(name, ())
        for pair in found:
            pairs.update(pair, value)
        if not found:
            pairs.create(BY_ANY_NAME[name].name if name in BY_ANY_NAME else name, value, _plain_set(draft))
    return proposer.propose(configuration=_configuration(draft.root), check=not force)


def unset_options(root: Root, names: Iterable[str]) -> Proposal:
    """Propose to remove options, so that their defaults apply."""
    proposer = Proposer(root)
    draft = Draft(proposer.before)
    pairs = Pairs(draft, "crm_config")
    for name in dict.fromkeys(names):
        found = _unconditional(draft, pairs, name)
        if not found and name not in BY_ANY_NAME:
            raise _unknown(name, (pair.name for pair in pairs.find()))
        for pair in found:
            pairs.delete(pair)
    return proposer.propose(configuration=_configuration(draft.root))


def _spellings(name: str) -> tuple[str, ...]:
    """Return the option's names, the one that wins first."""
    option = BY_ANY_NAME.get(name)
    return (name,) if option is None else (*option.other_names, option.name)


def _value(name: str, configured: Mapping[str, str]) -> OptionValue:
    default = BY_ANY_NAME[name].default if name in BY_ANY_NAME else ""
    value = next((configured[each] for each in _spellings(name) if each in configured), None)
    return OptionValue(name, default if value is None else value, default, is_set=value is not None)


def _sets_with_rules(draft: Draft) -> set[str | None]:
    return {each.get("id") for each in draft.root.iterfind("configuration/crm_config/cluster_property_set[rule]")}


def _unconditional(draft: Draft, pairs: Pairs, name: str) -> list[Pair]:
    """Return the option's nvpairs, under any of its names, from all sets without a rule."""
    with_rules = _sets_with_rules(draft)
    return [pair for pair in pairs.find() if pair.name in _spellings(name) and pair.set_id not in with_rules]


def _plain_set(draft: Draft) -> str:
    """Return the id of the set for a new option, which must have no rule."""
    return derive_id(BOOTSTRAP_SET, "always") if BOOTSTRAP_SET in _sets_with_rules(draft) else BOOTSTRAP_SET


def _configuration(cib: Element) -> Element:
    found = cib.find("configuration")
    if found is None:
        raise ClientError(Exit.NO_SUCH_OBJECT, "the CIB has no configuration that this user may read")
    return found


def _unknown(name: str, configured: Iterable[str]) -> ClientError:
    text = f"unknown cluster option {name!r}"
    if name in RESOURCE_META:
        return ClientError(Exit.NO_SUCH_OBJECT, f"{text}: it is a meta attribute of resources; see ha resource set")
    return ClientError(Exit.NO_SUCH_OBJECT, with_suggestion(text, nearest(name, {*BY_ANY_NAME, *configured})))
