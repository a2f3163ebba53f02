# SPDX-License-Identifier: GPL-2.0-or-later
"""Read and change cluster options. The changes are proposals: see `ha.client.proposals`.

An option may be named as in Pacemaker 2.1 or 3. All functions raise ClientError.
"""

from __future__ import annotations

import time
from collections.abc import Iterable, Mapping

from msgspec import Struct

from ha.cib.language.acceptances import is_acceptance
from ha.cib.language.meta_attributes import RESOURCE_META
from ha.cib.language.option_sets import cluster_options
from ha.cib.language.options import BY_NAME, ClusterOptions
from ha.client import changes
from ha.client.editing.given_values import Value, as_text
from ha.client.errors import ClientError
from ha.client.exit_codes import Exit
from ha.client.proposals import Proposal, Proposer, proposes, readable_configuration
from ha.client.source.option_pairs import OptionPairs
from ha.config.cluster_options import BY_ANY_NAME, CLUSTER_OPTIONS, ClusterOption
from ha.config.days import stored_option
from ha.config.spelling import did_you_mean, nearest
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
    """Return every known option, then those with other names that the CIB has."""
    configured = _configured(root)
    names = [*CLUSTER_OPTIONS, *sorted(name for name in configured.others() if not is_acceptance(name))]
    return [_value(name, configured) for name in names]


def get(root: Root, name: str) -> OptionValue:
    """Return one option."""
    configured = _configured(root)
    if name not in BY_ANY_NAME and name not in configured.others():
        raise _unknown(name, configured.others())
    return _value(name, configured)


@proposes
def set_options(root: Root, values: Mapping[str, Value], *, force: bool = False) -> Proposal:
    """Propose to set options. Without `force`, an unknown name or an invalid value is refused."""
    proposer = Proposer(root)
    pairs = OptionPairs(proposer.editor.cib)
    for name, value in values.items():
        if name not in BY_ANY_NAME and not force and not pairs.find(name):
            raise _unknown(name, ())
        pairs.set(name, stored_option(name, as_text(value)))
    return proposer.propose(check=not force)


@proposes
def unset_options(root: Root, names: Iterable[str]) -> Proposal:
    """Propose to remove options, so that their defaults apply."""
    proposer = Proposer(root)
    pairs = OptionPairs(proposer.editor.cib)
    for name in dict.fromkeys(names):
        if name not in BY_ANY_NAME and not pairs.find(name):
            raise _unknown(name, pairs.names())
        pairs.unset(name)
    return proposer.propose()


def _configured(root: Root) -> ClusterOptions:
    return cluster_options(readable_configuration(changes.current_cib(root)), int(time.time()))


def _value(name: str, configured: ClusterOptions) -> OptionValue:
    option = BY_NAME.get(name)
    if option is None:
        return OptionValue(name, configured.others()[name], "", is_set=True)
    value = configured.given(option)
    is_set = configured.given_name(option) == name if name == option.older else value is not None
    return OptionValue(name, option.default if value is None else value, option.default, is_set)


def _unknown(name: str, configured: Iterable[str]) -> ClientError:
    text = f"unknown cluster option {name!r}"
    if name in RESOURCE_META:
        return ClientError(
            Exit.NO_SUCH_OBJECT, f"{text}: it is a meta attribute of resources", "see ha resource set --help"
        )
    return ClientError(Exit.NO_SUCH_OBJECT, text, did_you_mean(nearest(name, {*BY_ANY_NAME, *configured})))
