# SPDX-License-Identifier: GPL-2.0-or-later
"""Writes options in the form of an OCF agent's metadata, which pcs and crmsh read."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from typing import Any

from lxml import etree

from ha.cib.language.device_parameters import DEVICE, Parameter
from ha.cib.language.option import Option
from ha.cib.language.options import description
from ha.cib.language.value_types import FENCE_ACTIONS

VERSION = "1.1"


def under_each_name(option: Option[Any]) -> Iterator[Parameter]:
    for name in filter(None, (option.name, option.newer, option.older)):
        yield Parameter(name, option.kind.ocf_type, option.default, description(option), option.kind.words)


def fence_devices() -> Iterator[Parameter]:
    """Yield the parameters that every fence device accepts, whatever its agent."""
    yield from DEVICE
    for action in FENCE_ACTIONS:
        for suffix, ocf_type, default, meaning in (
            ("action", "string", action, f"Agent action to run instead of '{action}'"),
            ("timeout", "time", "60s", f"Timeout for '{action}' on this device"),
            ("retries", "integer", "2", f"Maximum number of attempts of '{action}' within the timeout"),
        ):
            yield Parameter(f"pcmk_{action}_{suffix}", ocf_type, default, meaning, is_advanced=True)


def resource_agent(name: str, text: str, parameters: Iterable[etree._Element]) -> etree._Element:
    """Return a list of options in the form of an OCF agent's metadata."""
    root = etree.Element("resource-agent", name=name, version=VERSION)
    _text(root, "version", VERSION, language=False)
    _text(root, "longdesc", text)
    _text(root, "shortdesc", text)
    etree.SubElement(root, "parameters").extend(list(parameters))
    return root


def parameter_element(parameter: Parameter) -> etree._Element:
    element = etree.Element("parameter", name=parameter.name)
    if parameter.replaced_with:
        etree.SubElement(etree.SubElement(element, "deprecated"), "replaced-with", name=parameter.replaced_with)
    allowed = f"  Allowed values: {', '.join(parameter.words)}" if parameter.words else ""
    _text(element, "longdesc", parameter.meaning + allowed)
    _text(element, "shortdesc", parameter.meaning.partition(":")[0])
    content = etree.SubElement(element, "content", type=parameter.type, default=parameter.default)
    for word in parameter.words:
        etree.SubElement(content, "option", value=word)
    return element


def _text(parent: etree._Element, tag: str, text: str, *, language: bool = True) -> None:
    etree.SubElement(parent, tag, {"lang": "en"} if language else {}).text = text
