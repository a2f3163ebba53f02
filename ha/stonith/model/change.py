# SPDX-License-Identifier: GPL-2.0-or-later
"""Whether a change of the CIB may concern fencing. Most do not, and then nobody needs to read the configuration."""

from __future__ import annotations

import re

from lxml import etree

from ha.cib.language.parse import parse_own
from ha.stonith.model.configuration import Configuration
from ha.stonith.model.options import OPTIONS

_OPTIONS_PATH = "/cib/configuration/crm_config"
_PRIMITIVE = re.compile(r"""/cib/configuration/resources/.*?\bprimitive\[@id=(['"])(.*?)\1\](/?)""")


def may_concern(diff: str, configuration: Configuration) -> bool:
    """Whether `diff` (the cib's v2 patch, which follows on `configuration`) may change what fencing goes by.

    Only what surely does not is passed over: cluster options that are none of ours, and what is inside a resource that
    is no fence device.
    """
    if not diff or configuration.refers:
        return True  # what one element refers to may stand in any other
    changes = parse_own(diff).iterchildren("change")
    return any(_may_concern(change, change.get("path", ""), configuration) for change in changes)


def _may_concern(change: etree._Element, path: str, configuration: Configuration) -> bool:
    operation = change.get("operation")
    if path.startswith("/cib/status") or (path == "/cib" and operation == "modify"):
        return False
    if path.startswith(_OPTIONS_PATH):
        return operation not in ("create", "modify") or not _sets_others(change)
    resource = _PRIMITIVE.match(path)
    is_inside = resource is not None and (bool(resource[3]) or operation == "create")
    return resource is None or not is_inside or resource[2] in configuration.fence_resources


def _sets_others(change: etree._Element) -> bool:
    """Whether all that is created or modified is the values of options that are not ours."""
    if any(item.get("name") != "value" for item in change.iterfind("change-list/change-attr")):
        return False  # it may have had another name, or the set another rank
    return all(pair.get("name") not in OPTIONS for pair in change.iter("nvpair"))
