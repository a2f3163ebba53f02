# SPDX-License-Identifier: GPL-2.0-or-later
"""Finds the constraints that the scheduler ignores or cannot satisfy, although everything that they name exists."""

from __future__ import annotations

from collections.abc import Iterator

from ha.cib.language.element import Element
from ha.config.validation.finding import Finding
from ha.config.validation.names import RESOURCE_ATTRIBUTES
from ha.config.validation.tree import label
from ha.pe.explain.order_cycles import order_cycles
from ha.pe.model.document import CibError


def colocated_tags(configuration: Element) -> Iterator[Finding]:
    """Yield the colocations that have a tag or a template on both sides. Orders may have that."""
    collective = {label(each) for path in ("tags/tag", "resources/template") for each in configuration.findall(path)}
    for colocation in configuration.findall("constraints/rsc_colocation") if collective else ():
        dependent, primary = colocation.get("rsc"), colocation.get("with-rsc")
        if dependent in collective and primary in collective:
            text = (
                f"constraint {label(colocation)} is ignored: {dependent} and {primary} are both tags or templates, "
                "which cannot be colocated directly. Put each into a resource set with sequential=false"
            )
            yield Finding("error", "constraint", label(colocation), "with-rsc", text, value=f"{dependent} {primary}")


def cyclic_orders(configuration: Element) -> Iterator[Finding]:
    """Yield an error for each cycle of order constraints."""
    try:
        cycles = order_cycles(configuration)
    except CibError as error:
        yield Finding("warning", "constraint", "constraints", "", f"the order constraints were not checked: {error}")
        return
    for cycle in cycles:
        members, remedy = " ".join(cycle.resources), "correct or remove one of them"
        yield Finding("error", "constraint", max(cycle.constraints), "", cycle.text, value=members, remedy=remedy)


def unused_templates(configuration: Element) -> Iterator[Finding]:
    """Yield the constraints that name a template which no resource uses."""
    unused = {label(each) for each in configuration.findall("resources/template")}
    unused -= {each.get("template", "") for each in configuration.iter("primitive")}
    for constraint in configuration.findall("constraints/*") if unused else ():
        named = [(key, constraint.get(key, "")) for key in RESOURCE_ATTRIBUTES]
        named += [("resource_ref", label(member)) for member in constraint.iter("resource_ref")]
        for key, name in named:
            if name in unused:
                extent = "may be ignored in part" if key == "resource_ref" else "is ignored"
                text = f"constraint {label(constraint)} {extent}: no resource uses the template {name}"
                yield Finding("warning", "constraint", label(constraint), key, text, value=name)
