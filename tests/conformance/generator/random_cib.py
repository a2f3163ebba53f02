# SPDX-License-Identifier: GPL-2.0-or-later
"""Builds a random CIB from a seed."""

from __future__ import annotations

import random
import xml.etree.ElementTree as ET

from tests.conformance.generator.constraints import add_constraints
from tests.conformance.generator.draft import FEATURES, Draft
from tests.conformance.generator.options import add_nodes, add_options
from tests.conformance.generator.resources import add_resources
from tests.conformance.generator.status import add_status


def parse_features(text: str, rng: random.Random) -> set[str]:
    if text == "all":
        return set(FEATURES)
    if text == "some":
        return {f for f in FEATURES if rng.random() < 0.6}
    if text == "mix":  # few, many or all
        draw = rng.random()
        if draw < 0.35:
            return set(rng.sample(FEATURES, rng.randint(2, 6)))
        return {f for f in FEATURES if draw > 0.9 or rng.random() < 0.55}
    chosen = {f for f in text.split(",") if f}
    if chosen - set(FEATURES):
        raise SystemExit("unknown features: " + ", ".join(sorted(chosen - set(FEATURES))))
    return chosen


def make_random(seed: int, nodes: int, resources: int, features: str, vocabulary: str) -> str:
    """Return a valid random CIB. The same arguments always give the same text."""
    cib = Draft(f"cib:{seed}", nodes, parse_features(features, random.Random(f"features:{seed}")), vocabulary)
    add_nodes(cib)
    add_options(cib)
    add_resources(cib, resources)
    add_constraints(cib)
    add_status(cib)
    for empty in [e for e in cib.conf if e.tag.endswith("_defaults") and not len(e)]:
        cib.conf.remove(empty)
    ET.indent(cib.root)
    return ET.tostring(cib.root, encoding="unicode") + "\n"
