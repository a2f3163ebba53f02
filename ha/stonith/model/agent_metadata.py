# SPDX-License-Identifier: GPL-2.0-or-later
"""Parses the XML metadata of a fence agent."""

from __future__ import annotations

from lxml import etree
from msgspec import Struct

from ha.cib.language import parse
from ha.cib.language.refusal import Refusal
from ha.cib.language.values import is_true
from ha.lib.masking import declared_secret
from ha.stonith.model.device import PORT

MAX_NAMES = 1_000
SET_BY_STONITHD = frozenset({"action", "nodename", *PORT})
"""The parameters that stonithd sets for each call."""


class MetadataError(ValueError):
    """The document is not valid agent metadata."""


class AgentDescription(Struct, frozen=True):
    """The parts of a fence agent's metadata that stonithd uses."""

    parameters: tuple[str, ...]
    """The parameter names, without deprecated ones that have a successor."""
    actions: tuple[str, ...]
    unfences: bool
    """The action "on" is automatic: nodes must be unfenced before they run resources."""
    on_target: bool
    """The action "on" works only when the target itself runs it."""
    secret_parameters: frozenset[str] = frozenset()


def parse_metadata(document: bytes) -> AgentDescription:
    """Return the agent's parameters, actions and unfencing flags. Raises MetadataError."""
    try:
        root = parse.parse_metadata(document)
    except Refusal as error:
        raise MetadataError(f"invalid meta-data: {error}") from error
    if root.tag != "resource-agent":
        raise MetadataError(f"invalid meta-data: unexpected root element <{root.tag}>")
    obsoleted = {parameter.get("obsoletes", "") for parameter in root.iter("parameter")}
    parameters = [parameter.get("name", "") for parameter in root.iter("parameter")]
    actions = [action.get("name", "") for action in root.iter("action")]
    on = [action for action in root.iter("action") if action.get("name") == "on"]
    return AgentDescription(
        parameters=tuple(name for name in parameters if name and name not in obsoleted)[:MAX_NAMES],
        actions=tuple(name for name in actions if name)[:MAX_NAMES],
        unfences=any(is_true(action.get("automatic")) or is_true(action.get("required")) for action in on),
        on_target=any(is_true(action.get("on_target")) for action in on),
        secret_parameters=declared_secret(root),
    )


def for_configuration(document: str) -> str:
    """Return the metadata with SET_BY_STONITHD optional. Otherwise crmsh demands those of every device.

    A malformed document is returned as it is, so that its reader reports the mistake.
    """
    try:
        root = parse.parse_metadata(document.encode())
    except Refusal:
        return document
    demanded = [
        each for each in root.iter("parameter") if each.get("name") in SET_BY_STONITHD and is_true(each.get("required"))
    ]
    for parameter in demanded:
        parameter.set("required", "0")
    return etree.tostring(root, encoding="unicode", pretty_print=True) if demanded else document
