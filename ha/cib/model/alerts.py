# SPDX-License-Identifier: GPL-2.0-or-later
"""Checks of the alerts section beyond the schema: an agent path, valid meta-attributes and parameter names.

A write may not add a violation. Those that an older CIB already has are left alone.
"""

from __future__ import annotations

import re
from collections.abc import Callable

from lxml import etree

from ha.cib.language.parse import describe, line_of
from ha.cib.language.refusal import Rc, Refusal

RESERVED_PREFIX = "CRM_alert_"
MAX_TIMESTAMP_FORMAT = 256

_TIME = re.compile(r"\s*[0-9]+(\.[0-9]+)?\s*(ms|msec|us|usec|s|sec|m|min|h|hr)?\s*|P[0-9YMWDTHS.,]+")
_BOOLEAN = re.compile(r"true|false|on|off|yes|no|y|n|1|0", re.IGNORECASE)
_VARIABLE = re.compile(r"[^\x00-\x20=]{1,256}")


def breaches(root: etree._Element, line: Callable[[etree._Element], int] = line_of) -> dict[tuple[str, str], Refusal]:
    """Return a refusal for each violation in the alerts section, by (element, rule)."""
    found: dict[tuple[str, str], Refusal] = {}
    for element in root.iterfind("configuration/alerts//*"):
        rule = _fault(element)
        if rule:
            found[describe(element), rule] = Refusal(Rc.CONFIG, rule, describe(element), line(element))
    return found


def _fault(element: etree._Element) -> str:
    if element.tag == "alert":
        return "" if element.get("path") else "invalid path '': expected the absolute path of an alert agent"
    if element.tag == "select":
        return (
            ""
            if next(element.itersiblings("select", preceding=True), None) is None
            else "an alert may have only one <select>"
        )
    if element.tag != "nvpair":
        return ""
    holder = element.getparent()
    name, value = element.get("name", ""), element.get("value", "")
    if holder is not None and holder.tag == "instance_attributes":
        return _parameter_fault(name)
    return _meta_fault(name, value)


def _parameter_fault(name: str) -> str:
    if not name:
        return ""  # an id-ref: the name is checked in the referenced pair
    if name.startswith(RESERVED_PREFIX):
        return (
            f"invalid name {name!r}: {RESERVED_PREFIX}* is reserved for the variables that the cluster passes to the "
            "agent"
        )
    if not _VARIABLE.fullmatch(name):
        return f"invalid name {name!r}: expected the name of an environment variable, without spaces or '='"
    return ""


def _meta_fault(name: str, value: str) -> str:
    if name == "timeout" and not _TIME.fullmatch(value):
        return f"invalid timeout {value!r}: expected a duration such as 30s or 2min"
    if name == "enabled" and not _BOOLEAN.fullmatch(value):
        return f"invalid enabled {value!r}: expected true or false"
    if name == "timestamp-format" and not 0 < len(value) <= MAX_TIMESTAMP_FORMAT:
        return f"timestamp-format has {len(value)} characters; it must have 1 to {MAX_TIMESTAMP_FORMAT}"
    return ""
