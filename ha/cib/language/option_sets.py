# SPDX-License-Identifier: GPL-2.0-or-later
"""Cluster options for the workers that read them without the scheduler. They rank sets as it does, but know no rules.

Source: Pacemaker Explained, "Cluster Options" and "Scores".
"""

from __future__ import annotations

from lxml import etree

BOOTSTRAP_SET = "cib-bootstrap-options"
INFINITY = 1_000_000


def cluster_options(configuration: etree._Element) -> dict[str, str]:
    """Name to value. The set `cib-bootstrap-options` wins over all, then the higher score, then the later set."""
    found: dict[str, str] = {}
    for properties in _ranked(configuration):
        for pair in properties.iterfind("nvpair"):
            found.setdefault(pair.get("name", ""), pair.get("value", ""))
    return found


def possible_values(configuration: etree._Element, name: str) -> list[str]:
    """All that the option may be, whichever rules hold."""
    found: list[str] = []
    for properties in _ranked(configuration):
        values = [pair.get("value", "") for pair in properties.iterfind("nvpair") if pair.get("name") == name]
        found += values[:1]
        if values and properties.find("rule") is None:
            break
    return found


def _ranked(configuration: etree._Element) -> list[etree._Element]:
    sets = reversed(configuration.findall("crm_config/cluster_property_set"))
    return sorted(sets, key=lambda each: (each.get("id") != BOOTSTRAP_SET, -score_of(each)))


def score_of(element: etree._Element) -> int:
    """From -INFINITY to INFINITY; 0 where it has none, or what is none."""
    word = element.get("score", "0").strip().upper()
    if word.lstrip("+-") in ("INFINITY", "INF"):
        return -INFINITY if word.startswith("-") else INFINITY
    try:
        return max(-INFINITY, min(INFINITY, int(word)))
    except ValueError:
        return 0
