# SPDX-License-Identifier: GPL-2.0-or-later
"""The maintenance mode of a restored cluster, which starts and fences nothing until the operator confirms.

It is an additional nvpair that sets maintenance mode and precedes the backup's own, so deleting it leaves the backup's
options. In maintenance mode no resource is managed, and the scheduler then fences no node, not even at start-up.
"""

from __future__ import annotations

import copy

from lxml import etree
from lxml.etree import _Element as Element

from ha.cib.language.option_sets import BOOTSTRAP_SET, SET_TAG
from ha.cib.language.options import ClusterOptions

CONFIRM = "ha cluster restore --confirm"
_PREFIX = "ha-restore-"
_OPTION = ClusterOptions.maintenance_mode.name
_VALUE = "on"
"""Tools write "true". So a pair that one of them has switched off and on again is no longer the restore's."""
_SETS = f"configuration/crm_config/{SET_TAG}"


def added(cib: Element, backup_id: str) -> Element:
    """Return a copy of a valid CIB with the restore's maintenance mode."""
    result = copy.deepcopy(cib)
    for pair in result.findall(f"{_SETS}/nvpair[@name='{_OPTION}']"):
        if pair.get("value", "").lower() == "#default":  # it would cancel the pairs that precede it
            pair.set("value", ClusterOptions.maintenance_mode.default)
    option_sets = result.findall(f"{_SETS}[@id='{BOOTSTRAP_SET}']")
    if not option_sets or option_sets[0].find("rule") is not None:
        (section,) = result.findall("configuration/crm_config")
        option_sets.append(etree.SubElement(section, SET_TAG, id=f"{_PREFIX}{backup_id}", score="INFINITY"))
    for number, option_set in enumerate(option_sets):
        pair = etree.Element("nvpair", id=f"{_PREFIX}{backup_id}.{number}", name=_OPTION, value=_VALUE)
        rule = option_set.find("rule")
        option_set.insert(0 if rule is None else option_set.index(rule) + 1, pair)
    return result


def removed(cib: Element) -> Element:
    """Return a copy of the CIB without the restore's maintenance mode. A pair that the operator has changed stays."""
    result = copy.deepcopy(cib)
    for section in result.findall("configuration/crm_config"):
        for option_set in section.findall(SET_TAG):
            for pair in filter(_is_from_restore, option_set.findall("nvpair")):
                option_set.remove(pair)
            if option_set.get("id", "").startswith(_PREFIX) and not len(option_set):
                section.remove(option_set)
    return result


def backup_id_in(cib: Element) -> str:
    """Return the identity of the backup whose restore waits for confirmation, or "" if none does."""
    ids = (pair.get("id", "") for pair in cib.iterfind(f"{_SETS}/nvpair") if _is_from_restore(pair))
    return next(ids, "").removeprefix(_PREFIX).partition(".")[0]


def _is_from_restore(pair: Element) -> bool:
    return pair.get("id", "").startswith(_PREFIX) and pair.get("value") == _VALUE
