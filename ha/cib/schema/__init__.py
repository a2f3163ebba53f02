# SPDX-License-Identifier: GPL-2.0-or-later
"""The CIB's grammar, written for this project in RELAX NG.

There is one file per area, and cib.rng includes the others.
"""

from __future__ import annotations

import pkgutil
from functools import lru_cache

from lxml import etree

from ha.cib.language.parse import parse_own
from ha.cib.model.schema import Schema
from ha.cib.model.schema_faults import RNG


def grammar(name: str) -> etree._Element:
    """Return one file of the grammar, with the files that it includes."""
    data = pkgutil.get_data(__name__, name)
    assert data is not None, name
    root = parse_own(data)
    for include in root.findall(f"{RNG}include"):
        root.remove(include)
        root.extend(list(grammar(include.get("href", ""))))
    return root


@lru_cache(maxsize=1)
def load() -> Schema:
    """Return the CIB schema. It is read from the package once per process."""
    return Schema(grammar("cib.rng"))


@lru_cache(maxsize=1)
def load_lenient() -> Schema:
    """Return the schema without our checks of times, booleans and ports, which Pacemaker's schema leaves free."""
    lenient = grammar("cib.rng")
    for define in lenient.iterchildren(f"{RNG}define"):
        if define.get("name") in ("interval", "boolean", "port"):
            define[:] = [etree.Element(f"{RNG}text")]
    return Schema(lenient)
