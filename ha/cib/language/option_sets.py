# SPDX-License-Identifier: GPL-2.0-or-later
"""Reads cluster options for workers that do not run the scheduler. Sets are ranked as it does, but rules are not
evaluated.

Source: Pacemaker Explained, "Cluster Options" and "Scores".
"""

from __future__ import annotations

from ha.cib.language.attribute_sets import add_pairs, pairs, ranked_sets
from ha.cib.language.element import Element
from ha.cib.language.references import References
from ha.cib.language.rules import Resolve

BOOTSTRAP_SET = "cib-bootstrap-options"


def cluster_options(configuration: Element) -> dict[str, str]:
    """Return the cluster options by name. The set `cib-bootstrap-options` wins, then the higher score, then the later
    set.
    """
    resolve = References(configuration).resolve
    found: dict[str, str] = {}
    for properties in _ranked(configuration, resolve):
        add_pairs(properties, resolve, found)
    return found


def possible_values(configuration: Element, name: str) -> list[str]:
    """Return every configured value that an option can take, depending on which rules pass."""
    resolve = References(configuration).resolve
    found: list[str] = []
    for properties in _ranked(configuration, resolve):
        values = [value for each, value in pairs(properties, resolve) if each == name]
        found += values[:1]
        if values and properties.find("rule") is None:
            break
    return found


def _ranked(configuration: Element, resolve: Resolve) -> list[Element]:
    return ranked_sets(configuration.find("crm_config"), "cluster_property_set", resolve, BOOTSTRAP_SET)
