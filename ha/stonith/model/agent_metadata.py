# SPDX-License-Identifier: GPL-2.0-or-later
"""What a fence agent's meta-data says of it."""

from __future__ import annotations

from msgspec import Struct

from ha.cib.language import parse
from ha.cib.language.refusal import Refusal
from ha.cib.language.values import is_true

MAX_NAMES = 1_000


class MetadataError(ValueError):
    """The document is no meta-data."""


class AgentDescription(Struct, frozen=True):
    """Names of parameters (but deprecated ones that have a successor) and of actions.

    `unfences`: its action `on` is automatic. `on_target`: it works on the node itself only.
    """

    parameters: tuple[str, ...]
    actions: tuple[str, ...]
    unfences: bool
    on_target: bool


def parse_metadata(document: bytes) -> AgentDescription:
    """Raises MetadataError."""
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
    )
