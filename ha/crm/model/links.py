# SPDX-License-Identifier: GPL-2.0-or-later
"""Finds the links that resources require: those that the nodes must watch, and the one that may explain a failure."""

from __future__ import annotations

from collections.abc import Mapping

from lxml import etree
from msgspec import Struct

from ha.attrd.msg import RequiredLink
from ha.cib.language.required_links import (
    ADDRESS_PARAMETERS,
    MAX_TARGETS,
    REQUIRES_LINK,
    address_of,
    default_value,
    target_of,
)
from ha.cib.model.resource_tree import CONTAINERS, meta_values, templates
from ha.lrm.msg import OperationResult

_MARKS = (REQUIRES_LINK.encode(), *(f'type="{agent}"'.encode() for agent in ADDRESS_PARAMETERS))


class Links(Struct, frozen=True):
    targets: tuple[str, ...] = ()
    """Every target that a resource may have on any node, whatever rules decide."""
    values: Mapping[str, str] = {}
    """The value of requires-link by primitive, unless rules choose among several."""
    floating: tuple[str, ...] = ()
    """The addresses that resources put on interfaces."""


def may_require_links(configuration: bytes) -> bool:
    """Return False if the text of a configuration shows that `read_required_links` would find nothing."""
    return any(mark in configuration for mark in _MARKS)


def read_required_links(configuration: etree._Element) -> Links:
    """Return the links of a configuration whose references are inlined."""
    known, defaults = templates(configuration), configuration.find("rsc_defaults")
    targets: set[str] = set()
    floating: set[str] = set()
    by_primitive: dict[str, str] = {}
    for primitive in configuration.iterfind("resources//primitive"):
        template = known.get(primitive.get("template", ""), primitive)
        holders = (primitive, template, *primitive.iterancestors(*CONTAINERS))
        pairs = [pair for each in holders for pair in each.iterfind("instance_attributes/nvpair")]
        choices = [{}, *({pair.get("name", ""): pair.get("value", "")} for pair in pairs)]
        default = default_value(template.get("type"))
        given = list(meta_values(primitive, REQUIRES_LINK, known, defaults))
        levels = [[value or default for value in values] for values in given or [[""]]]
        targets.update(target_of(value, parameters) for values in levels for value in values for parameters in choices)
        if len(set(levels[0])) == 1 and levels[0][0]:
            by_primitive[primitive.get("id", "")] = levels[0][0]
        if template.get("type") in ADDRESS_PARAMETERS:
            floating.update(map(address_of, choices))
    return Links(_limited(targets), by_primitive, _limited(floating))


def _limited(words: set[str]) -> tuple[str, ...]:
    return tuple(sorted(words - {""})[:MAX_TARGETS])


def link_to_judge(result: OperationResult, links: Links) -> RequiredLink | None:
    """Return the link whose absence would explain a failure, or None if the failure must stand in any case.

    Only the agent's own result of a start or a monitor on a cluster node can be explained. An on-fail other than the
    default is the operator's decision about every failure.
    """
    if result.operation not in ("start", "monitor") or result.status not in ("done", "timeout") or result.node:
        return None
    if result.meta.get("on_fail", "restart").lower() != "restart":
        return None
    target = target_of(links.values.get(result.resource.id.partition(":")[0], ""), result.parameters)
    if not target:
        return None
    unwatched_ms = max(0, (result.silent_ms or 0) - result.exec_ms)
    return RequiredLink(
        resource_id=result.resource.id,
        operation=result.operation,
        interval_ms=result.interval_ms,
        key=result.user_data,
        target=target,
        address=address_of(result.parameters),
        floating=links.floating,
        since_s=(result.last_run_s or result.last_rc_change_s) - unwatched_ms // 1000 - 1,
    )
