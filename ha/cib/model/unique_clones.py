# SPDX-License-Identifier: GPL-2.0-or-later
"""Finds the clones whose `globally-unique` has another default in Pacemaker 2 than here."""

from __future__ import annotations

from ha.cib.language.attribute_sets import unconditional_values
from ha.cib.language.element import Element
from ha.cib.language.references import References
from ha.cib.language.values import integer

DIFFERENCE = (
    "clone-node-max above 1 makes a clone globally unique here and in Pacemaker 3, while Pacemaker 2 runs one "
    "anonymous instance on each node"
)
REMEDY = "set globally-unique=false for the behaviour of Pacemaker 2, or else globally-unique=true"


def implicitly_unique_clones(root: Element) -> list[Element]:
    """Return the clones of a <cib> that have a clone-node-max above 1 and no globally-unique."""
    resolve = References(root).resolve
    defaults = unconditional_values(root.find("configuration/rsc_defaults"), "meta_attributes", resolve)
    found = []
    for clone in (*root.iterfind("configuration/resources/clone"), *root.iterfind("configuration/resources/master")):
        meta = defaults | unconditional_values(clone, "meta_attributes", resolve)
        if "globally-unique" not in meta and (integer(meta.get("clone-node-max")) or 0) > 1:
            found.append(clone)
    return found
