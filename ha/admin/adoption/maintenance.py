# SPDX-License-Identifier: GPL-2.0-or-later
"""The changes of the CIB that keep the cluster from acting during a move.

Problem. In maintenance mode, a new manager does not connect to remote nodes, so their resources seem to be stopped. If
maintenance ended then, it would restart what depends on them, and promote another instance.

Rule. While the connections start, maintenance mode is replaced by *overrides*: meta attributes that put each other
primitive into maintenance.
"""

from __future__ import annotations

import copy
from collections.abc import Collection, Iterable

from lxml import etree
from lxml.etree import _Element as Element

from ha.cib.language.option_sets import BOOTSTRAP_SET, SET_TAG, cluster_options
from ha.cib.language.options import ClusterOptions

OPTION = ClusterOptions.maintenance_mode.name
PAIR = f"/cib/configuration/crm_config/{SET_TAG}[@id='{BOOTSTRAP_SET}']/nvpair[@name='{OPTION}']"
"""The XPath of the nvpair that a move sets. Its set takes precedence over all others."""
_OVERRIDE = "ha-move-hold"
OVERRIDES = f"/cib/configuration/resources//meta_attributes[starts-with(@id,'{_OVERRIDE}-')]"


def is_on(cib: Element, now_s: int | None) -> bool:
    """Return True if maintenance mode is set at this Unix time. Without a time, no set with a rule counts."""
    return any(cluster_options(each, now_s).maintenance_mode for each in cib.iterfind("configuration"))


def has_overrides(cib: Element) -> bool:
    return bool(cib.xpath(OVERRIDES))


def text_of(cib: Element) -> str | None:
    """Return the value of PAIR, or None if the CIB does not have it."""
    return next((pair.get("value", "") for pair in _pairs(cib)), None)


def setting(cib: Element, value: str) -> Element:
    """Return the <crm_config> with which `cibadmin --modify` gives PAIR this value."""
    section = etree.Element("crm_config")
    properties = etree.SubElement(section, SET_TAG, id=BOOTSTRAP_SET)
    for pair_id in [pair.get("id", "") for pair in _pairs(cib)] or [f"{BOOTSTRAP_SET}-{OPTION}"]:
        etree.SubElement(properties, "nvpair", id=pair_id, name=OPTION, value=value)
    return section


def ended(cib: Element) -> Element:
    """Return a copy of the CIB without maintenance mode."""
    result = copy.deepcopy(cib)
    for pair in result.iterfind(f"configuration/crm_config/{SET_TAG}/nvpair[@name='{OPTION}']"):
        pair.set("value", "false")
    return result


def overrides(cib: Element, connections: Collection[str]) -> Element:
    """Return the <resources> with which `cibadmin --modify` leaves only these connections managed."""
    section = etree.Element("resources")
    _add_overrides(section, cib.iterfind("configuration/resources/*"), connections)
    return section


def _add_overrides(parent: Element, elements: Iterable[Element], connections: Collection[str]) -> None:
    for element in elements:
        name = element.get("id", "")
        if element.tag in ("group", "clone", "master", "bundle"):
            _add_overrides(etree.SubElement(parent, element.tag, id=name), element, connections)
        elif element.tag == "primitive":
            primitive = etree.SubElement(parent, "primitive", id=name)
            meta = etree.SubElement(primitive, "meta_attributes", id=f"{_OVERRIDE}-{name}", score="INFINITY")
            values = {"maintenance": "false", "is-managed": "true"} if name in connections else {"maintenance": "true"}
            for key, value in values.items():
                etree.SubElement(meta, "nvpair", id=f"{_OVERRIDE}.{key}.{name}", name=key, value=value)


def _pairs(cib: Element) -> list[Element]:
    return cib.findall(PAIR.removeprefix("/cib/"))
