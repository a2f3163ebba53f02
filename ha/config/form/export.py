# SPDX-License-Identifier: GPL-2.0-or-later
"""From a CIB to the YAML form. Applying the result to that CIB changes nothing."""

from __future__ import annotations

from collections.abc import Mapping
from itertools import takewhile
from typing import Any

from ha.cib.model.sections import SECTIONS as CIB_SECTIONS
from ha.cib.model.sections import configuration_of
from ha.config.form.fields import Data, Element, Usage, by_name, cannot_export
from ha.config.form.preserved import RESOURCE_TAGS
from ha.config.form.remote_nodes import export_connections, exportable_connections
from ha.config.form.resources import export_fence_device, export_resource, export_resources, is_fence_device
from ha.config.form.vocabulary import PARTS, SECTIONS

EXPORTED_SECTIONS = tuple(section for section in SECTIONS if section != "expect")
"""Every export has all of these, also the empty ones."""


def with_lists(data: Data) -> Data:
    """Return the result of `export_data` with each group as a list."""
    return {**data, "resources": with_listed_groups(data["resources"])}


def with_listed_groups(resources: Mapping[str, Any]) -> Data:
    """Return exported resources with each group as a list of single pairs, whose order no tool changes."""
    return {
        name: {**each, "group": [dict([member]) for member in each["group"].items()]} if "group" in each else each
        for name, each in resources.items()
    }


def export_data(cib: Element) -> Data:
    """Return the configuration of a <cib> as mappings, lists and text.

    Empty sections are included, so that applying the export also removes what has been added since. A group is
    a mapping here, because programs index it by name.
    """
    configuration = configuration_of(cib)
    for section in configuration.iterchildren("*"):
        if section.tag not in CIB_SECTIONS or configuration.find(section.tag) is not section:
            raise cannot_export(section, "it is not a section of the CIB, or occurs twice")
    usage = Usage.of(configuration)
    data: Data = {section: [] if section == "constraints" else {} for section in EXPORTED_SECTIONS}
    resources = configuration.findall("resources/*")
    # New devices go before all other resources, and then come new connections. Any that stands later must stay there.
    if devices := by_name(takewhile(is_fence_device, resources)):
        data["fencing"]["devices"] = {name: export_fence_device(device, usage) for name, device in devices.items()}
    connections = by_name(exportable_connections(resources[len(devices) :], configuration))
    data["resources"] = export_resources(resources[len(devices) + len(connections) :], usage)
    for part in PARTS:
        if (found := configuration.find(part.kind.tag)) is not None:
            (data[part.section] if part.is_nested else data).update(part.kind.export(found, usage))
    export_connections(connections, data["nodes"], usage)
    return data


def resource_data(cib: Element, resource_id: str) -> Data:
    """Return `{name: settings}` for one resource, with its clone if it has one. Raises KeyError if it is unknown."""
    configuration = configuration_of(cib)
    for resource in configuration.iter(*RESOURCE_TAGS):
        if resource.get("id") == resource_id:
            parent = resource.getparent()
            outer = parent if parent is not None and parent.tag in ("clone", "master") else resource
            return dict([export_resource(outer, Usage.of(configuration))])
    raise KeyError(resource_id)
