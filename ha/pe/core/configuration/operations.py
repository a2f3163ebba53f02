# SPDX-License-Identifier: GPL-2.0-or-later
"""Looks up the configuration of an operation: its <op> element, meta-attributes, timeout, parameters and on-fail."""

from __future__ import annotations

from ha.cib.language.dates import parse_moment
from ha.cib.language.element import Element, attribute_values
from ha.cib.language.values import INT_MAX, boolean, interval_ms, milliseconds, ms_to_s
from ha.pe.model.action import OnFail
from ha.pe.model.cluster import Place, Resource
from ha.pe.model.enums import Requires
from ha.pe.model.roles import Role

DEFAULT_TIMEOUT_MS = 20_000
"""The timeout of an operation that has none configured."""

_STOP_ON_FAIL_REFUSED = ("standby", "demote", "stop")
_PROMOTED_NAMES = ("promoted", "master")


def is_probe(task: str | None, interval: int) -> bool:
    return interval == 0 and task == "monitor"


def is_fencing_class(resource: Resource) -> bool:
    return (resource.xml.get("class") or "").lower() == "stonith"


def _enabled(operation: Element) -> bool:
    return boolean(operation.get("enabled")) is not False


def _exact(resource: Resource, task: str, interval: int, include_disabled: bool) -> Element | None:
    for operation in resource.operations:
        if operation.get("name") != task or (not include_disabled and not _enabled(operation)):
            continue
        if interval_ms(operation.get("interval")) == interval:
            return operation
    return None


def find_operation(resource: Resource, task: str, interval: int, include_disabled: bool = True) -> Element | None:
    """Return the resource's <op> element with this name and interval, or None.

    An operation named "migrate" is the fallback for both migrate_to and migrate_from.
    """
    found = _exact(resource, task, interval, include_disabled)
    if found is None and task in ("migrate_to", "migrate_from"):
        found = _exact(resource, "migrate", 0, include_disabled)
    return found


def find_notify_operation(resource: Resource) -> Element | None:
    return _exact(resource, "notify", 0, True)


def _most_frequent_monitor(resource: Resource) -> Element | None:
    best: Element | None = None
    best_ms = 0
    for operation in resource.operations:
        if operation.get("name") != "monitor" or not _enabled(operation):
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
    given.standard = resource.xml.get("class")
    given.provider = resource.xml.get("provider")
    given.agent = resource.xml.get("type")
    given.op_name = task
    given.op_interval_ms = interval
    meta: dict[str, str] = {}
    if config is not None:
        cluster.read_attributes(config, "meta_attributes", meta, given)
        meta.update(attribute_values(config))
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
    _validate_on_fail(resource, task, config, meta)
    _set_start_delay(resource, interval, meta)
    return meta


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


def _validate_on_fail(resource: Resource, task: str, config: Element | None, meta: dict[str, str]) -> None:
    value = meta.get("on-fail")
    word = None if value is None else value.lower()
    if task == "stop" and word in _STOP_ON_FAIL_REFUSED:
        del meta["on-fail"]
        return
    if task == "demote" and value is None:
        _inherit_promoted_monitor(resource, meta)
        return
    if task == "lrm_delete" and word != "ignore":
        meta["on-fail"] = "ignore"
        return
    if word == "demote":
        name = None if config is None else config.get("name")
        if name == "promote":
            return
        if config is None or name != "monitor" or not _recurs_when_promoted(config):
            del meta["on-fail"]


def _recurs_when_promoted(operation: Element) -> bool:
    return interval_ms(operation.get("interval")) > 0 and (operation.get("role") or "").lower() in _PROMOTED_NAMES


def _inherit_promoted_monitor(resource: Resource, meta: dict[str, str]) -> None:
    # A demote without on-fail inherits it from the monitor for the promoted role.
    for operation in resource.operations:
        on_fail = operation.get("on-fail")
        if on_fail is None or operation.get("name") != "monitor" or not _recurs_when_promoted(operation):
            continue
        if _enabled(operation) and on_fail.lower() != "demote":
            meta["on-fail"] = on_fail


def requirement(resource: Resource, task: str) -> Requires:
    """Return what the task requires of the cluster: quorum, fencing or nothing. Only start and promote require
    anything.
    """
    if task.lower() not in ("start", "promote"):
        return Requires.NOTHING
    if resource.needs_fencing:
        return Requires.FENCING
    return Requires.QUORUM if resource.needs_quorum else Requires.NOTHING


_ON_FAIL_WORDS = {
    "block": OnFail.BLOCK,
    "standby": OnFail.STANDBY_NODE,
    "ignore": OnFail.IGNORE,
    "nothing": OnFail.IGNORE,
    "migrate": OnFail.BAN,
    "stop": OnFail.STOP,
    "restart": OnFail.RESTART,
    "demote": OnFail.DEMOTE,
}


def reaction(resource: Resource, task: str, interval: int, value: str | None) -> OnFail:
    """Return the reaction to a failure of this operation: the on-fail `value` if valid here, else the default."""
    cluster = resource.cluster
    word = None if value is None else value.lower()
    chosen = _ON_FAIL_WORDS.get(word) if word is not None else None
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
    if task == "stop":
        return OnFail.FENCE_NODE if cluster.fencing_enabled else OnFail.BLOCK
    return OnFail.RESTART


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
    given = resource.cluster.rule_input()
    if place is not None:
        given.node_attributes = place.node.attributes
    resource.cluster.read_attributes(config, "instance_attributes", values, given)
    return values
