# SPDX-License-Identifier: GPL-2.0-or-later
"""--list-options of crm_attribute and crm_resource, from which newer releases of pcs and crmsh learn what to accept."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from typing import NamedTuple

from lxml import etree
from msgspec.structs import replace

from ha.cib.language.device_parameters import Parameter
from ha.cib.language.meta_attributes import PRIMITIVE_META
from ha.cib.language.options import OPTIONS, ClusterOptions
from ha.cli.render.api_form import Addition, installed_form
from ha.cli.render.option_metadata import fence_devices, parameter_element, resource_agent, under_each_name

_GENERATED = (ClusterOptions.dc_version, ClusterOptions.cluster_infrastructure, ClusterOptions.have_watchdog)


def _cluster_options() -> Iterator[Parameter]:
    """Yield every option under each of its names.

    Clients advise against a deprecated name. So a name of Pacemaker 2.1 is deprecated only if the installed Pacemaker,
    to which the cluster may go back, knows the newer one.
    """
    prefers_newer = installed_form().has(Addition.FENCING_NAMES)
    for option in OPTIONS:
        successors = {option.older: option.name, option.name: option.newer if prefers_newer else ""}
        for each in under_each_name(option):
            yield replace(
                each,
                type=option.kind.unit if option.kind.unit in ("duration", "score") else each.type,
                is_advanced=not option.has_effect,
                is_generated=option in _GENERATED,
                replaced_with=successors.get(each.name, ""),
            )


def _primitive_meta() -> Iterator[Parameter]:
    return (row.as_parameter() for row in PRIMITIVE_META.values() if row.is_offered)


def _fencing_parameters() -> Iterator[Parameter]:
    """Yield the parameters of `pacemaker-fenced metadata`, with the exact types that newer clients understand."""
    for each in fence_devices():
        if each.name == "pcmk_host_argument":  # this default and the next depend on the agent
            yield replace(each, default="", is_advanced=True)
        elif each.name == "pcmk_host_check":
            yield replace(each, default="", type="select", words=("dynamic-list", "static-list", "status", "none"))
        elif each.type == "time":
            yield replace(each, type="timeout" if each.name.endswith("_timeout") else "duration")
        else:
            yield each


class _OptionList(NamedTuple):
    name: str
    title: str
    parameters: Callable[[], Iterator[Parameter]]


_LISTS = {
    "cluster": _OptionList("cluster-options", "Cluster options", _cluster_options),
    "primitive": _OptionList("primitive-meta", "Meta attributes of primitive resources", _primitive_meta),
    "fencing": _OptionList("fence-attributes", "Instance attributes of every fence device", _fencing_parameters),
}


def as_element(kind: str) -> etree._Element:
    """Return the XML form of a list. It is always complete, as in Pacemaker."""
    listed = _LISTS[kind]
    return resource_agent(listed.name, listed.title, map(_element, listed.parameters()))


def _element(parameter: Parameter) -> etree._Element:
    element = parameter_element(parameter)
    element.set("advanced", str(int(parameter.is_advanced)))
    element.set("generated", str(int(parameter.is_generated)))
    if not parameter.default:
        etree.strip_attributes(element, "default")
    return element


def as_lines(kind: str, *, shows_all: bool) -> list[str]:
    """Return the text form of a list. Advanced and deprecated options appear only with `shows_all`."""
    listed = _LISTS[kind]
    sections: dict[str, list[str]] = {listed.title: []}
    for each in listed.parameters():
        title = "Deprecated names" if each.replaced_with else "Advanced options" if each.is_advanced else listed.title
        if shows_all or title == listed.title:
            sections.setdefault(title, []).extend(_lines(each))
    return [line for title, lines in sections.items() for line in ("", title, *lines)][1:]


def _lines(parameter: Parameter) -> list[str]:
    meaning = f"Use {parameter.replaced_with}" if parameter.replaced_with else parameter.meaning
    default = f'default: "{parameter.default}"' if parameter.default else "no default"
    values = ", ".join(parameter.words) or parameter.type
    return ["", f"  * {parameter.name}: {meaning}", f"    * Possible values: {values} ({default})"]
