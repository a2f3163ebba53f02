# SPDX-License-Identifier: GPL-2.0-or-later
"""An agent's name, and its metadata as an operator needs it: parameters, descriptions and advised actions.

Source: OCF Resource Agent API 1.1, and the `obsoletes` and `deprecated` attributes of fence agents.
"""

from __future__ import annotations

from lxml import etree
from msgspec import Struct

from ha.cib.language.parse import parse_metadata
from ha.cib.language.refusal import Refusal
from ha.cib.language.values import is_true
from ha.lib.errors import Error
from ha.lib.masking import declared_secret


class AgentError(Error, ValueError):
    """An agent's name is invalid, or its metadata cannot be read. The text is a sentence for the operator."""


class Agent(Struct, frozen=True, order=True):
    """The full name of an agent, as the attributes of a primitive give it."""

    agent_class: str
    provider: str
    """Empty unless the class is ocf."""
    type: str

    def __str__(self) -> str:
        return ":".join(part for part in (self.agent_class, self.provider, self.type) if part)


class Parameter(Struct, frozen=True):
    name: str
    type: str = "string"
    required: bool = False
    default: str = ""
    summary: str = ""
    description: str = ""
    choices: tuple[str, ...] = ()
    deprecated: bool = False
    old_names: tuple[str, ...] = ()
    """Deprecated parameters that this one replaces. Any of them satisfies `required`."""
    advanced: bool = False

    @property
    def must_be_given(self) -> bool:
        """Return True if the parameter is required, has no default and is not deprecated. Many agents overuse
        `required`.
        """
        return self.required and not self.default and not self.deprecated


class Action(Struct, frozen=True):
    """An action with the times that the agent advises, as it writes them: "20s", "20" or ""."""

    name: str
    timeout: str = ""
    interval: str = ""
    role: str = ""
    depth: str = ""


class Metadata(Struct, frozen=True):
    summary: str = ""
    description: str = ""
    parameters: tuple[Parameter, ...] = ()
    actions: tuple[Action, ...] = ()
    undeclared_parameters: frozenset[str] = frozenset()
    """Parameters that the agent's script mentions although its metadata does not."""
    meta_attributes: frozenset[str] = frozenset()
    """Meta attributes that the agent's script mentions, with `_` for `-`."""
    unique_groups: tuple[tuple[str, ...], ...] = ()
    """Sets of parameters whose values, taken together, no two resources of this agent may share."""
    secret_parameters: frozenset[str] = frozenset()
    """Parameters that the metadata marks or describes as passwords, tokens or keys."""


def read_metadata(document: bytes) -> Metadata:
    """Parse the output of an agent's meta-data action. Raises AgentError."""
    try:
        root = parse_metadata(document)
    except Refusal as error:
        raise AgentError(f"invalid XML: {error}") from error
    if root.tag != "resource-agent":
        raise AgentError(f"expected <resource-agent>, found <{root.tag}>")
    elements = [each for each in root.iterfind("parameters/parameter") if each.get("name")]
    old_names: dict[str, list[str]] = {}
    for element in elements:
        name = element.get("name", "")
        old_names.setdefault(name, []).extend(element.get("obsoletes", "").split())
        for successor in element.iterfind("deprecated/replaced-with"):
            old_names.setdefault(successor.get("name", ""), []).append(name)
    unique: dict[str, list[str]] = {}
    for element in (each for each in elements if each.get("unique-group") or is_true(each.get("unique"))):
        unique.setdefault(element.get("unique-group", ""), []).append(element.get("name", ""))
    return Metadata(
        secret_parameters=declared_secret(root),
        unique_groups=tuple(map(tuple, unique.values())),
        summary=" ".join(_text(root, "shortdesc").split()),
        description=_text(root, "longdesc"),
        parameters=tuple(_parameter(each, old_names[each.get("name", "")]) for each in elements),
        actions=tuple(
            Action(*(each.get(key, "") for key in Action.__struct_fields__)) for each in root.iterfind("actions/action")
        ),
    )


def _parameter(element: etree._Element, old_names: list[str]) -> Parameter:
    content = element.find("content")
    return Parameter(
        name=element.get("name", ""),
        type="string" if content is None else content.get("type", "string"),
        required=is_true(element.get("required")),
        default="" if content is None else content.get("default", ""),
        summary=" ".join(_text(element, "shortdesc").split()),
        description=_text(element, "longdesc"),
        choices=tuple(option.get("value", "") for option in element.iterfind("content/option")),
        deprecated=is_true(element.get("deprecated")) or element.find("deprecated") is not None,
        old_names=tuple(old_names),
        advanced=is_true(element.get("advanced")),
    )


def _text(parent: etree._Element, tag: str) -> str:
    return (parent.findtext(tag) or "").strip()
