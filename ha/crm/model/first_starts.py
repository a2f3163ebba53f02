# SPDX-License-Identifier: GPL-2.0-or-later
"""The record of the parameters with which resources have started, or have failed to stop without ever starting.

Each node_state has the marks for what happened on its node, in one attribute:

    clear_shutdown="vip=5d41402a target=7d793037!9e107d9d"

A mark has a primitive's id and a digest of its agent and parameters. The digest after `!` identifies a failed stop.
The attribute also has the node's stop bans (`ha.cib.language.stop_bans`), and a word such as `@shop` for each systemd
unit that has last run there (`ha.crm.core.dc.last_runs`).

The attribute outlasts its node's history, and is on every node's disk. Nothing else uses it, and the schema of every
release accepts it, so a node of an earlier release keeps it. `ha.crm.core.dc.failed_stops` has the rule.
"""

from __future__ import annotations

import hashlib
from collections.abc import Mapping
from typing import NamedTuple

from lxml import etree

from ha.cib.language.stop_bans import PREFIX, read_stop_bans, with_stop_bans
from ha.cib.model.resource_tree import CONTAINERS, templates
from ha.lrm.msg import OperationResult

LAST_RUN = "@"


class Mark(NamedTuple):
    definition: str
    """The digest of the agent and the parameters."""
    failed_stop: str = ""
    """Identifies the stop that has failed. "" means that the resource has started."""


def read_marks(text: str) -> dict[str, Mark]:
    """Return the marks in the attribute's value, by primitive id. Other words are skipped."""
    words = (word.partition("=") for word in text.split() if not word.startswith(PREFIX))
    return {name: Mark(*value.split("!", 1)) for name, _, value in words if value}


def marks_text(marks: Mapping[str, Mark]) -> str:
    return " ".join(f"{name}={'!'.join(filter(None, mark))}" for name, mark in marks.items())


def with_marks(text: str, marks: Mapping[str, Mark]) -> str:
    """Return the attribute's value with these marks instead of those that it has."""
    last_runs = (word for word in text.split() if word.startswith(LAST_RUN))
    return with_stop_bans(" ".join((marks_text(marks), *last_runs)), read_stop_bans(text))


def last_runs_in(text: str) -> set[str]:
    """Return the primitives that have last run on the node with this value of the attribute."""
    return {word.removeprefix(LAST_RUN) for word in text.split() if word.startswith(LAST_RUN)}


def has_last_run(text: str, name: str) -> bool:
    return f" {LAST_RUN}{name} " in f" {text} "


def with_last_run(text: str, name: str, *, is_here: bool) -> str:
    """Return the attribute's value with the primitive's word, or without it."""
    others = f" {text} ".replace(f" {LAST_RUN}{name} ", " ")
    return (f"{others}{LAST_RUN}{name}" if is_here else others).strip()


def identity_of(node: str, result: OperationResult) -> str:
    """Return a text by which a result is recognised if its node sends it again."""
    return short_digest(node, result.user_data, result.last_run_s)


def primitive_id(result: OperationResult) -> str:
    return result.resource.id.partition(":")[0]


def short_digest(*parts: object) -> str:
    return hashlib.sha256(repr(parts).encode()).hexdigest()[:8]


def varying_definitions(configuration: etree._Element) -> dict[str, str]:
    """Return a digest for each primitive whose parameters can differ between nodes or between operations.

    The parameters of one operation do not identify such a definition. References must have been inlined.
    """
    varying = "instance_attributes/rule | operations/op/instance_attributes"
    if not configuration.xpath("resources//instance_attributes[rule or parent::op]"):
        return {}
    known, found = templates(configuration), {}
    for primitive in configuration.iterfind("resources//primitive"):
        template = known.get(primitive.get("template", ""))
        holders = [each for each in (primitive, template, *primitive.iterancestors(*CONTAINERS)) if each is not None]
        if any(each.xpath(varying) for each in holders):
            found[primitive.get("id", "")] = short_digest(*map(_parameters_of, holders))
    return found


def _parameters_of(holder: etree._Element) -> list[object]:
    """Return the agent and the instance attributes of an element and of its operations, without their ids."""
    sets = (*holder.iterfind("instance_attributes"), *holder.iterfind("operations/op/instance_attributes"))
    parts = (part for each in sets for part in each.iter(etree.Element))
    agent = [holder.get(name) for name in ("class", "provider", "type")]
    return [agent, *(sorted(item for item in part.items() if item[0] != "id") for part in parts)]
