# SPDX-License-Identifier: GPL-2.0-or-later
"""Looks up the configuration of an operation: its <op> element, meta-attributes, timeout, parameters and on-fail."""

from __future__ import annotations

from ha.cib.language import checks, tolerance
from ha.cib.language.dates import parse_moment
from ha.cib.language.element import Element
from ha.cib.language.values import INT_MAX, interval_ms, milliseconds, ms_to_s
from ha.pe.model.action import OnFail
from ha.pe.model.cluster import Place, Resource
from ha.pe.model.enums import Requires
from ha.pe.model.operation_rules import (
    DEFAULT_ON_FAIL,
    ON_FAIL_WHEN_ENABLED,
    TRIAL,
    default_reaction,
    guard_on_fail,
    is_enabled,
    match_operation,
    named_reaction,
    own_meta,
    settle_on_fail,
)
from ha.pe.model.roles import Role, parse_role

DEFAULT_TIMEOUT_MS = 20_000
"""The timeout of an operation that has none configured."""


def is_probe(task: str | None, interval: int) -> bool:
    return interval == 0 and task == "monitor"


def is_fencing_class(resource: Resource) -> bool:
    return (resource.agent[1] or "").lower() == "stonith"


def find_operation(resource: Resource, task: str, interval: int, include_disabled: bool = True) -> Element | None:
    """Return the resource's <op> element that applies to this task and interval, or None."""
    return match_operation(resource.operations, task, interval, include_disabled)


def find_notify_operation(resource: Resource) -> Element | None:
    return find_operation(resource, "notify", 0)


def _most_frequent_monitor(resource: Resource) -> Element | None:
    best: Element | None = None
    best_ms = 0
    for operation in resource.operations:
        if operation.get("name") != "monitor" or not is_enabled(operation):
            continue
        interval = interval_ms(operation.get("interval"))
        if interval > 0 and (best is None or interval < best_ms):
            best, best_ms = operation, interval
    return best


def operation_meta(
    resource: Resource, place: Place | None, task: str, interval: int, config: Element | None
) -> dict[str, str]:
    """Return a copy of the operation's meta-attributes. It has `timeout` in ms, and `interval` in ms if recurring."""
    if is_fencing_class(resource):
        return _read_meta(resource, place, task, interval, config)
    key = (task if config is not None else f"{task}?", interval)
    known = resource.operation_metas.get(key)
    if known is None:
        known = resource.operation_metas[key] = _read_meta(resource, place, task, interval, config)
    return dict(known)


def _read_meta(
    resource: Resource, place: Place | None, task: str, interval: int, config: Element | None
) -> dict[str, str]:
    cluster = resource.cluster
    given = cluster.rule_input()
    given.agent, given.standard, given.provider = resource.agent
    given.op_name = task
    given.op_interval_ms = interval
    meta = own_meta(config, lambda holder, values: cluster.read_attributes(holder, "meta_attributes", values, given))
    usual = meta.pop(ON_FAIL_WHEN_ENABLED, None)
    if usual is not None and meta.get("on-fail") == guard_on_fail(task) and _is_in_service(resource):
        own_sets: dict[str, str] = {}
        cluster.read_attributes(config, "meta_attributes", own_sets, given)
        del meta["on-fail"]
        if on_fail := own_sets.get("on-fail") if usual == DEFAULT_ON_FAIL else usual:
            meta["on-fail"] = on_fail
    if is_probe(task, interval) and "timeout" not in meta:
        monitor = _most_frequent_monitor(resource)
        timeout = None if monitor is None else monitor.get("timeout")
        if timeout is not None:
            meta["timeout"] = timeout
    cluster.read_attributes(cluster.op_defaults, "meta_attributes", meta, given)
    meta.pop("id", None)
    if interval > 0:
        meta["interval"] = str(interval)
    else:
        meta.pop("interval", None)
    if is_fencing_class(resource) and (task == "start" or is_probe(task, interval)):
        timeout = parameters(resource, place).get("pcmk_monitor_timeout")
        if timeout is not None:
            meta["timeout"] = timeout
    timeout_ms = milliseconds(meta.get("timeout"))
    if timeout_ms is None or timeout_ms <= 0:
        timeout_ms = DEFAULT_TIMEOUT_MS
    meta["timeout"] = str(min(timeout_ms, INT_MAX))
    settle_on_fail(resource.operations, task, config, meta)
    _set_start_delay(resource, interval, meta)
    if tolerated := tolerance.tolerated_timeouts(task, interval, meta.pop(tolerance.NAME, None)):
        meta[tolerance.NAME] = str(tolerated)
    if checks.consults_check(task, interval) and not resource.meta.keys().isdisjoint(checks.ATTRIBUTES.values()):
        own: dict[str, str] = {}  # not inherited: a group's check would keep its first member from starting
        cluster.read_attributes(resource.xml, "meta_attributes", own, given)
        meta.update(checks.for_operation(own))
    return meta


def _is_in_service(resource: Resource) -> bool:
    """Return True if the resource is neither disabled nor on trial."""
    return TRIAL not in resource.meta and parse_role(resource.meta.get("target-role")) is not Role.STOPPED


def _set_start_delay(resource: Resource, interval: int, meta: dict[str, str]) -> None:
    text = meta.get("start-delay")
    if text is not None:
        delay = milliseconds(text) or 0
        meta["start-delay"] = str(max(0, min(delay, INT_MAX)))
        return
    if interval == 0 or "interval-origin" not in meta:
        return
    origin = parse_moment(meta["interval-origin"], resource.cluster.now)
    if origin is None:
        return
    interval_s = ms_to_s(interval)
    since = resource.cluster.now - origin
    rest = since % interval_s if since >= 0 else -(-since % interval_s)
    delay_s = (0 if rest <= 0 else interval_s) - rest
    meta["start-delay"] = str(delay_s * 1000)


def requirement(resource: Resource, task: str) -> Requires:
    """Return what the task requires of the cluster: quorum, fencing or nothing. Only start and promote require
    anything.
    """
    if task.lower() not in ("start", "promote"):
        return Requires.NOTHING
    if resource.needs_fencing:
        return Requires.FENCING
    return Requires.QUORUM if resource.needs_quorum else Requires.NOTHING


def reaction(resource: Resource, task: str, interval: int, value: str | None) -> OnFail:
    """Return the reaction to a failure of this operation: the on-fail `value` if valid here, else the default."""
    cluster = resource.cluster
    word = None if value is None else value.lower()
    chosen = named_reaction(value)
    if word == "fence":
        chosen = OnFail.FENCE_NODE if cluster.fencing_enabled else OnFail.STOP
    elif word == "restart-container" and resource.launcher is not None:
        chosen = OnFail.RESTART_CONTAINER
    remote_reset = False
    if resource.is_remote_connection and not is_probe(task, interval) and task != "start":
        node = cluster.node(resource.id)
        remote_reset = node is not None and node.is_remote
        if remote_reset and not resource.managed:
            chosen = None
    if chosen is not None:
        return chosen
    if resource.launcher is not None:
        return OnFail.RESTART_CONTAINER
    if remote_reset:
        return OnFail.RESET_REMOTE if resource.managed else OnFail.STOP
    return default_reaction(task, cluster.fencing_enabled)


def role_after_failure(resource: Resource, task: str, on_fail: OnFail) -> Role:
    if on_fail is OnFail.STOP or (on_fail is OnFail.RESET_REMOTE and resource.remote_reconnect_ms != 0):
        return Role.STOPPED
    return Role.UNPROMOTED if task == "promote" else Role.STARTED


def parameters(resource: Resource, place: Place | None) -> dict[str, str]:
    """Return the resource's instance attributes as they apply on a node. Rules can make them differ between nodes."""
    cache = resource.parameter_cache
    name = "" if place is None else place.node.name
    known = cache.get(name)
    if known is None and place is not None:
        known = cache.get(None)
    if known is None:
        known = {}
        given = resource.cluster.rule_input()
        if place is not None:
            given.node_attributes = place.node.attributes
        level: Resource | None = resource
        while level is not None:
            resource.cluster.read_attributes(level.xml, "instance_attributes", known, given)
            level = level.parent
        cache[name if place is None or given.was_asked else None] = known
    return known


def operation_parameters(resource: Resource, config: Element | None, place: Place | None) -> dict[str, str]:
    """Return the instance attributes that are set on the <op> element `config` itself, as they apply on a node."""
    values: dict[str, str] = {}
    if config is None or not len(config):
        return values
    given = resource.cluster.rule_input()
    if place is not None:
        given.node_attributes = place.node.attributes
    resource.cluster.read_attributes(config, "instance_attributes", values, given)
    return values
