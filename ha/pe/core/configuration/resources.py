# SPDX-License-Identifier: GPL-2.0-or-later
"""Stage 1b: builds one resource from its XML definition, its template and its meta-attributes."""

from __future__ import annotations

from ha.cib.language import scores
from ha.cib.language.element import Element
from ha.cib.language.required_links import REQUIRES_LINK
from ha.cib.language.scores import INFINITY
from ha.cib.language.values import boolean, integer, interval_ms, is_true
from ha.pe.core.configuration.operations import parameters
from ha.pe.core.placement.node_scores import SYMMETRIC_DEFAULT, add_score_everywhere
from ha.pe.model.cluster import Cluster, Resource
from ha.pe.model.enums import MultiplyActive
from ha.pe.model.operation_rules import has_guard
from ha.pe.model.resource_rules import (
    INSTANCE_NUMBER,
    inherit_meta,
    is_in_maintenance,
    is_managed,
    merge_template,
    operations_of,
)
from ha.pe.model.roles import Role, parse_role

_MULTIPLY_ACTIVE = {
    "stop_only": MultiplyActive.STOP,
    "block": MultiplyActive.BLOCK,
    "stop_unexpected": MultiplyActive.UNEXPECTED,
}


def contains_remote_connection(element: Element) -> bool:
    """Return True if the element defines an ocf:pacemaker:remote resource, which is the connection to a remote node."""
    return (
        (element.get("type") or "").lower() == "remote"
        and (element.get("class") or "").lower() == "ocf"
        and (element.get("provider") or "").lower() == "pacemaker"
    )


def unpack_resource(cluster: Cluster, element: Element, parent: Resource | None) -> Resource | None:
    """Create the resource that `element` defines, with all its members. Return None if the definition is invalid."""
    id = element.get("id")
    kind = cluster.kind_of(str(element.tag))
    if id is None or kind is None:
        return None
    xml = _with_template(cluster, element)
    if xml is None:
        return None
    number = xml.get(INSTANCE_NUMBER)
    resource = kind(cluster, id if number is None else f"{id}:{number}", xml, element, parent)
    resource.operations = operations_of(xml, cluster.document.resolve)
    if number is not None:
        resource.meta[INSTANCE_NUMBER] = number
    _read_meta(resource)
    resource.meta.update(resource.IMPLIED_META)
    guest = _read_flags(resource)
    _read_numbers(resource)
    _read_requires(resource, resource.meta.get("requires"))
    role = target_role(resource)
    if role is not None:
        resource.next_role = role
    cluster.index.add(resource)
    if not resource.unpack():
        cluster.index.remove(lambda known: known is resource or known.is_within(resource))
        return None
    if cluster.symmetric:
        add_score_everywhere(resource, 0, SYMMETRIC_DEFAULT)
    elif guest:
        add_score_everywhere(resource, 0, "remote_connection_default")
    wanted: dict[str, str] = {}
    cluster.read_attributes(xml, "utilization", wanted)
    resource.utilization = {name: integer(value) or 0 for name, value in wanted.items()}
    if xml is not element:
        cluster.templates.setdefault(element.get("template") or "", {})[id] = None
    return resource


# Templates ---------------------------------------------------------------------------------------------------------


def _with_template(cluster: Cluster, element: Element) -> Element | None:
    reference = element.get("template")
    if reference is None:
        return element
    if reference == element.get("id"):
        return None
    template = cluster.template_definitions.get(reference)
    return None if template is None else merge_template(element, template)


# Meta-attributes ---------------------------------------------------------------------------------------------------


def _read_meta(resource: Resource) -> None:
    cluster, xml = resource.cluster, resource.xml
    given = cluster.rule_input()
    given.agent, given.standard, given.provider = resource.agent
    ancestors = []
    level = resource.parent
    while level is not None:
        ancestors.append(level.xml)
        level = level.parent
    inherit_meta(
        resource.meta,
        xml,
        ancestors,
        cluster.rsc_defaults,
        {} if resource.parent is None else resource.parent.meta,
        lambda holder, values: cluster.read_attributes(holder, "meta_attributes", values, given),
    )


def _read_flags(resource: Resource) -> bool:
    """Set the resource's flags from its meta-attributes. Return True if it is the connection to a guest node."""
    cluster, meta, xml = resource.cluster, resource.meta, resource.xml
    critical = meta.get("critical")
    resource.critical = critical is None or is_true(critical)
    if parse_role(meta.get("target-role")) is Role.STOPPED and has_guard(resource.operations):
        resource.critical = False  # an extension: the failed probe of an unproven member must not move its group
    resource.notify = is_true(meta.get("notify"))
    guest = remote = False
    if contains_remote_connection(xml):
        resource.is_remote_connection = True
        guest = "container" in meta
        remote = not guest
    migrate = meta.get("allow-migrate")
    resource.migratable = remote if migrate is None else is_true(migrate)
    resource.managed = is_managed(meta) and not cluster.in_maintenance
    resource.maintenance = is_in_maintenance(meta) or cluster.in_maintenance
    if resource.top.is_clone:
        resource.unique = _is_unique(resource)
        resource.promotable = is_true(meta.get("promotable"))
    else:
        resource.unique = True
    resource.multiply_active = _MULTIPLY_ACTIVE.get(meta.get("multiple-active", "").lower(), MultiplyActive.RESTART)
    if (xml.get("class") or "").lower() == "stonith":
        cluster.have_fencing = True
        resource.fence_device = True
    if remote:
        reconnect = parameters(resource, None).get("reconnect_interval")
        if reconnect is not None:
            resource.remote_reconnect_ms = interval_ms(reconnect)
    return guest


def _is_unique(resource: Resource) -> bool:
    value = resource.meta.get("globally-unique")
    if value is None:
        return (integer(resource.meta.get("clone-node-max")) or 0) > 1
    return is_true(value)


def configured_priority(resource: Resource) -> int:
    return scores.parse_or(resource.meta.get("priority"))


def _read_numbers(resource: Resource) -> None:
    meta = resource.meta
    resource.priority = configured_priority(resource)
    stickiness = meta.get("resource-stickiness")
    if stickiness is not None and stickiness.lower() != "default":
        resource.stickiness = scores.parse_or(stickiness)
    elif meta.get(REQUIRES_LINK) and boolean(meta[REQUIRES_LINK]) is not False:
        # An extension: the return of a carrier must not move the resource back. The default of an address adds no
        # stickiness, because that would change the order of assignment, and so move other resources.
        resource.stickiness = 1
    threshold = scores.parse(meta.get("migration-threshold"), INFINITY)
    resource.ban_after_failures = INFINITY if threshold is None or threshold < 0 else threshold
    resource.failure_expiration_ms = interval_ms(meta.get("failure-timeout"))
    if resource.remote_reconnect_ms or (
        resource.is_remote_connection and "reconnect_interval" in parameters(resource, None)
    ):
        resource.failure_expiration_ms = resource.remote_reconnect_ms


def _read_requires(resource: Resource, value: str | None) -> None:
    cluster = resource.cluster
    word = None if value is None else value.lower()
    if word not in ("nothing", "quorum", "fencing", "unfencing"):
        if resource.fence_device or (resource.is_primitive and contains_remote_connection(resource.xml)):
            word = "quorum"
        elif cluster.unfencing:
            word = "unfencing"
        elif cluster.fencing_enabled:
            word = "fencing"
        else:
            word = "nothing" if cluster.no_quorum_policy == "ignore" else "quorum"
    if word == "unfencing" and (resource.fence_device or not cluster.fencing_enabled):
        word = "quorum"
    resource.needs_quorum = word == "quorum"
    resource.needs_fencing = word in ("fencing", "unfencing")
    resource.needs_unfencing = word == "unfencing"


def target_role(resource: Resource) -> Role | None:
    """Return the highest role that the resource's target-role allows, or None if target-role does not restrict it."""
    value = resource.meta.get("target-role")
    if value is None or value.lower() in ("started", "default"):
        return None
    role = parse_role(value)
    if role is Role.UNKNOWN:
        return None
    if role > Role.STARTED and (not resource.top.promotable or role > Role.UNPROMOTED):
        return None
    return role


def is_disabled(resource: Resource) -> bool:
    """Return True if the resource's target-role is Stopped, or is Unpromoted in a promotable clone."""
    role = parse_role(resource.meta.get("target-role"))
    return role is Role.STOPPED or (role is Role.UNPROMOTED and resource.top.promotable)


def flag_value(meta: dict[str, str], name: str, default: bool) -> bool:
    """Return a boolean meta-attribute, or `default` if it is absent or not a valid boolean."""
    value = boolean(meta.get(name))
    return default if value is None else value
