# SPDX-License-Identifier: GPL-2.0-or-later
"""The JSON Schema of the YAML form, for editors. It checks keys and shapes; merging checks more."""

from __future__ import annotations

from ha.config.form.fields import TEXT, JsonSchema, mapping_of, one_or_many, ordered_mapping_of, record_of
from ha.config.form.resources import describe_primitive, describe_resource
from ha.config.form.vocabulary import EXPECT_KEYS, NESTED_KEYS, PARTS, SECTIONS

_DESCRIPTIONS = {
    "options": "Cluster options. See: ha option list",
    "defaults": "Meta attributes for all resources and for all operations.",
    "nodes": "Remote nodes, and the attributes and utilization of all nodes, by node name.",
    "fencing": "Fence devices, and the levels in which they are tried.",
    "resources": "What the cluster runs, by name.",
    "constraints": "Where, with what and in which order resources run.",
    "tags": "Names for lists of resources.",
    "alerts": "Mail and webhooks for problems, and programs that are called on events.",
    "acls": "Roles, and the users and groups that have them.",
    "expect": "What must run after a failure. Not stored in the CIB.",
}


def json_schema() -> JsonSchema:
    definitions: JsonSchema = {}
    sections = {section: record_of({}) for section in NESTED_KEYS}
    sections["fencing"]["properties"]["devices"] = mapping_of(describe_primitive(definitions))
    sections["resources"] = ordered_mapping_of(describe_resource(definitions))
    sections["expect"] = one_or_many(record_of(dict.fromkeys(EXPECT_KEYS, one_or_many(TEXT))))
    for part in PARTS:
        (sections[part.section]["properties"] if part.is_nested else sections).update(part.kind.properties(definitions))
    return {
        "$schema": "https://json-schema.org/draft/2020-12/schema",
        "title": "Cluster configuration for ha apply",
        "type": "object",
        "properties": {name: {"description": _DESCRIPTIONS[name], **sections[name]} for name in SECTIONS},
        "additionalProperties": False,
        "minProperties": 1,
        "$defs": definitions,
    }
