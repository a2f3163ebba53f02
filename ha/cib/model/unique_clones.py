# SPDX-License-Identifier: GPL-2.0-or-later
"""Finds the clones whose `globally-unique` has another default in Pacemaker 2 than here."""

from __future__ import annotations

from ha.cib.language.attribute_sets import unconditional_values
from ha.cib.language.element import Element
from ha.cib.language.references import References
from ha.cib.language.values import compare_versions, integer

DIFFERENCE = (
    "clone-node-max above 1 makes a clone globally unique here and in Pacemaker 3, while Pacemaker 2 runs one "
    "anonymous instance on each node"
)
REMEDY = "set globally-unique=false for the behaviour of Pacemaker 2, or else globally-unique=true"
_FEATURE_SET_OF_3_0 = "3.20.0"


def anonymous_in_pacemaker_2(root: Element) -> list[Element]:
    """Return the implicitly unique clones of a <cib>, unless it comes from Pacemaker 3."""
    is_of_3 = compare_versions(root.get("crm_feature_set", "0"), _FEATURE_SET_OF_3_0) >= 0
    return [] if is_of_3 else implicitly_unique_clones(root)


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
