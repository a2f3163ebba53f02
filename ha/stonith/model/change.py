# SPDX-License-Identifier: GPL-2.0-or-later
"""Decides whether a CIB change may affect fencing. Most do not, and stonithd then skips reading the configuration."""

from __future__ import annotations

import re

from lxml import etree

from ha.cib.language.parse import parse_own
from ha.stonith.model.configuration import Configuration
from ha.stonith.model.options import USED_NAMES

_OPTIONS_PATH = "/cib/configuration/crm_config"
_PRIMITIVE = re.compile(r"""/cib/configuration/resources/.*?\bprimitive\[@id=(['"])(.*?)\1\](/?)""")


def may_concern(diff: str, configuration: Configuration) -> bool:
    """Return False if `diff`, a v2 patch that applies to `configuration`, certainly does not affect fencing.

    That holds for the status, for cluster options that stonithd does not use, and for changes inside a resource that is
    not a fence device.
    """
    if not diff or configuration.refers:
        return True  # an id-ref may point into any changed element
    changes = parse_own(diff).iterchildren("change")
    return any(_may_concern(change, change.get("path", ""), configuration) for change in changes)


def _may_concern(change: etree._Element, path: str, configuration: Configuration) -> bool:
    operation = change.get("operation")
    if path.startswith("/cib/status") or (path == "/cib" and operation == "modify"):
        return False
    if path.startswith(_OPTIONS_PATH):
        return operation not in ("create", "modify") or not _sets_only_unused_options(change)
    may_change_requires = configuration.starts_without_quorum or bool(change.findall(".//*[@name='requires']"))
    if may_change_requires and configuration.options.watchdog_wait_ms and not configuration.options.enabled:
        return True  # see `watchdog_reliance`
    resource = _PRIMITIVE.match(path)
    is_inside = resource is not None and (bool(resource[3]) or operation == "create")
    return resource is None or not is_inside or resource[2] in configuration.fence_resources


def _sets_only_unused_options(change: etree._Element) -> bool:
    """Return True if the change only creates or sets cluster options that stonithd does not use."""
    if any(item.get("name") != "value" for item in change.iterfind("change-list/change-attr")):
        return False  # the option may have been renamed, or the priority of its set changed
    if "/rule" in change.get("path", "") or next(change.iter("rule"), None) is not None:
        return False  # a rule decides on all options of its set
    return all(pair.get("name") not in USED_NAMES for pair in change.iter("nvpair"))
