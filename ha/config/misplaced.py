# SPDX-License-Identifier: GPL-2.0-or-later
"""Remedies for an attribute that is spelt correctly, but stands in the wrong place.

The nearest valid name would be a different setting: tolerate-timeouts is no misspelling of failure-timeout.
"""

from __future__ import annotations

from ha.cib.language.meta_attribute import MetaAttribute, Topic
from ha.cib.language.meta_attributes import OPERATION_META, RESOURCE_META
from ha.cib.language.options import BY_NAME

_ONLY_OF_OPERATIONS = {name: row for name, row in OPERATION_META.items() if name not in RESOURCE_META}
_ONLY_OF_RESOURCES = [name for name in RESOURCE_META if name not in OPERATION_META]


def _move_to_operation(row: MetaAttribute) -> str:
    pair = f"{row.name}: VALUE"
    if row.topic is not Topic.OPERATION and not row.is_yaml_key:
        pair = f"meta: {{{pair}}}"
    if row.name == "kill-if-stop-fails":
        return f"it belongs to the stop, as in `operations: {{stop: {{{pair}}}}}`, which must list all operations"
    remedy = f"it belongs to an operation, as in `monitor: {{{pair}}}`"
    return f"{remedy}; a resource has 'target-role'" if row.name == "role" else remedy


def _move_to_meta(name: str) -> str:
    return f"it belongs to the resource, as in `meta: {{{name}: VALUE}}` beside `agent`"


def move_to_params(name: str) -> str:
    return f"it belongs to the agent's parameters, as in `params: {{{name}: VALUE}}`"


def outside_options_or_devices(name: str) -> str:
    """Return the remedy for a cluster option or a fence device's parameter that stands elsewhere, or else ""."""
    if name.startswith("pcmk_"):
        return f"it belongs to a fence device's parameters, as in `params: {{{name}: VALUE}}`"
    return f"it belongs to the cluster's options, as in `options: {{{name}: VALUE}}`" if name in BY_NAME else ""


def in_options(name: str) -> str:
    """Return the remedy for an unknown cluster option that is known elsewhere, or else ""."""
    if name in RESOURCE_META or name in OPERATION_META:
        key = "resource" if name in RESOURCE_META else "operation"
        return f"it belongs to the {key} defaults, as in `defaults: {{{key}: {{{name}: VALUE}}}}`"
    return outside_options_or_devices(name)


def outside_meta(name: str) -> str:
    """Return the remedy for an unknown key or parameter of a resource that is known elsewhere, or else ""."""
    return _move_to_meta(name) if name in RESOURCE_META else ON_A_RESOURCE.get(name) or outside_options_or_devices(name)


ON_A_RESOURCE = {name: _move_to_operation(row) for name, row in _ONLY_OF_OPERATIONS.items()}
ON_AN_OPERATION = {name: _move_to_meta(name) for name in _ONLY_OF_RESOURCES}
IN_RESOURCE_DEFAULTS = dict.fromkeys(_ONLY_OF_OPERATIONS, "it belongs to operations: move it to their defaults")
IN_OPERATION_DEFAULTS = dict.fromkeys(_ONLY_OF_RESOURCES, "it belongs to resources: move it to their defaults")
