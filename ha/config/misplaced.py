# SPDX-License-Identifier: GPL-2.0-or-later
"""Remedies for an attribute that is spelt correctly, but stands on a resource instead of an operation, or the reverse.

The nearest valid name would be a different setting: tolerate-timeouts is no misspelling of failure-timeout.
"""

from __future__ import annotations

from ha.cib.language.meta_attribute import MetaAttribute, Topic
from ha.cib.language.meta_attributes import OPERATION_META, RESOURCE_META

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


ON_A_RESOURCE = {name: _move_to_operation(row) for name, row in _ONLY_OF_OPERATIONS.items()}
ON_AN_OPERATION = {
    name: f"it belongs to the resource, as in `meta: {{{name}: VALUE}}` beside `agent`" for name in _ONLY_OF_RESOURCES
}
IN_RESOURCE_DEFAULTS = dict.fromkeys(_ONLY_OF_OPERATIONS, "it belongs to operations: move it to their defaults")
IN_OPERATION_DEFAULTS = dict.fromkeys(_ONLY_OF_RESOURCES, "it belongs to resources: move it to their defaults")
