# SPDX-License-Identifier: GPL-2.0-or-later
"""Reads the cluster options from their sets, for the scheduler, the daemons and the commands alike.

The set `cib-bootstrap-options` wins, then the higher score, then the later set. A set with a rule counts while the rule
passes. Source: Pacemaker Explained, "Cluster Options" and "Rules".
"""

from __future__ import annotations

from typing import TypeVar

from ha.cib.language.attribute_sets import add_pairs, pairs, ranked_sets, read_sets
from ha.cib.language.element import Element
from ha.cib.language.option import Option
from ha.cib.language.options import BY_NAME, ClusterOptions
from ha.cib.language.references import References
from ha.cib.language.rules import Resolve, RuleInput

T = TypeVar("T")

BOOTSTRAP_SET = "cib-bootstrap-options"
SET_TAG = "cluster_property_set"


def read_options(section: Element | None, given: RuleInput) -> ClusterOptions:
    """Return the options of a <crm_config>. `given.next_change` receives the time at which a date rule changes them."""
    texts: dict[str, str] = {}
    read_sets(section, SET_TAG, given, texts, BOOTSTRAP_SET)
    return ClusterOptions(texts)


def cluster_options(configuration: Element, now_s: int | None) -> ClusterOptions:
    """Return the options of a <configuration> at a Unix time. Without a time, no set with a rule counts."""
    resolve = References(configuration).resolve
    if now_s is not None:
        return read_options(configuration.find("crm_config"), RuleInput(now_s, resolve))
    texts: dict[str, str] = {}
    for properties in _ranked(configuration, resolve):
        if properties.find("rule") is None:
            add_pairs(properties, resolve, texts)
    return ClusterOptions(texts)


def next_reading_s(configuration: Element, now_s: int) -> int | None:
    """Return the Unix time at which a daemon must read the options again, or None if no set has a rule.

    That is at the latest the next full minute, because a `date_spec` does not announce its changes, and the clock may
    be set.
    """
    given = RuleInput(now_s, References(configuration).resolve)
    read_options(configuration.find("crm_config"), given)
    if not given.was_asked:
        return None
    next_minute_s = now_s - now_s % 60 + 60
    return next_minute_s if given.next_change is None else max(now_s + 1, min(given.next_change, next_minute_s))


def possible_values(configuration: Element, option: Option[T]) -> list[T]:
    """Return every value that an option can take, depending on which rules pass."""
    resolve = References(configuration).resolve
    sets = _ranked(configuration, resolve)
    found: list[T] = []
    for name in option.names:
        is_decided = False
        for properties in sets:
            for text in (value for each, value in pairs(properties, resolve) if each == name):
                if text.lower() == "#default":
                    is_decided = False  # it removes the value that was read before
                elif not is_decided:
                    found.append(option.value_of(text))
                    is_decided = properties.find("rule") is None
        if is_decided:
            return found
    return [*found, option.value_of(None)]


def overridden_options(section: Element) -> dict[Element, str]:
    """Return each nvpair of a <crm_config> whose option is also set under a name that wins, with that name."""
    sets = section.findall(SET_TAG)
    always = {pair.get("name") for each in sets if each.find("rule") is None for pair in each.findall("nvpair")}
    found: dict[Element, str] = {}
    for each in sets:
        pairs = each.findall("nvpair")
        beside = always | {pair.get("name") for pair in pairs}
        for pair in pairs:
            name = pair.get("name", "")
            winner = next(other for other in BY_NAME[name].names if other in beside) if name in BY_NAME else name
            if winner != name:
                found[pair] = winner
    return found


def _ranked(configuration: Element, resolve: Resolve) -> list[Element]:
    return ranked_sets(configuration.find("crm_config"), SET_TAG, resolve, BOOTSTRAP_SET)
