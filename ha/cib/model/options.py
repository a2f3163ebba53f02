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
    sets = reversed(configuration.findall("crm_config/cluster_property_set"))
    found: dict[str, str] = {}
    for properties in sorted(sets, key=lambda each: (each.get("id") != BOOTSTRAP_SET, -score_of(each))):
        for pair in properties.iterfind("nvpair"):
            found.setdefault(pair.get("name", ""), pair.get("value", ""))
    return found


def score_of(element: etree._Element) -> int:
    """From -INFINITY to INFINITY; 0 where it has none, or what is none."""
    word = element.get("score", "0").strip().upper()
    if word.lstrip("+-") in ("INFINITY", "INF"):
        return -INFINITY if word.startswith("-") else INFINITY
    try:
        return max(-INFINITY, min(INFINITY, int(word)))
    except ValueError:
        return 0
