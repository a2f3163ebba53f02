# SPDX-License-Identifier: GPL-2.0-or-later
"""The CIB's top-level containers, and the sections of its configuration."""

from __future__ import annotations

from lxml import etree

CONTAINERS = ("configuration", "status")
SECTIONS = (
    "crm_config", "nodes", "resources", "constraints", "rsc_defaults", "op_defaults", "fencing-topology", "acls",
    "tags", "alerts",
)  # fmt: skip


def configuration_of(cib: etree._Element) -> etree._Element:
    """Return the <configuration> of a <cib>, or an empty one if it has none."""
    configuration = cib.find("configuration")
    return etree.Element("configuration") if configuration is None else configuration
