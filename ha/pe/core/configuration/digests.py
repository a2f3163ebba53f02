# SPDX-License-Identifier: GPL-2.0-or-later
"""Compares the digests in the history with the configuration: did a definition change since the operation ran?

The digests themselves are defined in `ha.cib.language.digests`.
"""

from __future__ import annotations

from collections.abc import Mapping
from enum import IntEnum
from functools import lru_cache
from types import MappingProxyType

from ha.cib.language.digests import (
    META_PREFIX,
    TIMEOUT,
    digested_attributes,
    digested_parameters,
    matches,
    operation_digest,
    public_parameters,
    restart_parameters,
)
from ha.cib.language.element import Element
from ha.cib.language.history import OUR_ORIGINS, digested_task
from ha.cib.language.values import MEMO_SIZE, compare_versions, integer
from ha.pe.core.configuration.operations import (
    find_operation,
    is_fencing_class,
    is_probe,
    operation_meta,
    operation_parameters,
    parameters,
)
from ha.pe.model.cluster import FEATURE_SET, Node, Resource

_PRIVATE_BY_DEFAULT = "passwd password user"
_FENCE_PARAMETERS = frozenset((
    "provides", "stonith-timeout", "pcmk_action_limit", "pcmk_delay_base", "pcmk_delay_max", "pcmk_host_argument",
    "pcmk_host_check", "pcmk_host_list", "pcmk_host_map",
))  # fmt: skip
_OTHER = "other"
"""A placeholder that differs from every real digest."""
_SECURE_OF_ALL_SINCE = "3.16.0"
"""The first feature set whose op-secure-digest covers all non-private parameters, including the operation's own.

That digest never covers the timeout, even for a recurring operation.
"""


class Match(IntEnum):
    SAME = 0
    RESTART = 1
    OTHER = 2
    UNKNOWN = 3


class Digests:
    """The digests of an operation as it is configured now, with the parameters that each digest covers."""

    __slots__ = ("everything", "match", "parameters", "public_parameters", "restart", "restart_parameters", "secure")

    def __init__(self, match: Match, parameters: dict[str, str]) -> None:
        self.match = match
        self.parameters = parameters
        self.everything = operation_digest(parameters)
        self.restart_parameters: dict[str, str] = {}
        self.restart: str | None = None
        self.public_parameters: dict[str, str] = {}
        self.secure: str | None = None

    def matches_secure(self, recorded: str) -> bool:
        """Return True if only private parameters differ from those of the op-secure-digest `recorded`."""
        # Release 0.1.0 included the timeout of a recurring operation.
        timeout = {TIMEOUT: self.parameters[TIMEOUT]} if TIMEOUT in self.parameters else {}
        return matches(recorded, self.public_parameters) or matches(recorded, self.public_parameters | timeout)


@lru_cache(maxsize=MEMO_SIZE)
def meta_name(name: str) -> str:
    """Return the name under which a meta-attribute is passed to agents, such as CRM_meta_clone_max for clone-max."""
    return META_PREFIX + name.replace("-", "_")


def is_fence_parameter(name: str) -> bool:
    """Return True if this parameter of a fence device is interpreted by the cluster, not by the fence agent."""
    if name in _FENCE_PARAMETERS:
        return True
    if not name.startswith("pcmk_"):
        return False
    rest = name[5:]
    return rest[rest.find("_") :] in ("_action", "_timeout", "_retries") if "_" in rest else False


def calculate(
    resource: Resource, task: str, interval: int, node: Node, operation: Element | None, with_secure: bool,
    overrides: Mapping[str, str] = MappingProxyType({}), with_restart: bool = False,
) -> Digests:  # fmt: skip
    """Return the digests that the operation would have if it ran on `node` now, with `overrides` replacing parameters.

    The restart digest is computed only if the history entry `operation` is given, and either has one or `with_restart`
    is set.
    """
    config = find_operation(resource, task, interval)
    own = operation_parameters(resource, config, node)
    attributes: dict[str, str] = dict(overrides)
    address = resource_address(resource)
    if address is not None:
        attributes["addr"] = address
    plain = parameters(resource, node)
    for source in (plain, own):
        for name, value in source.items():
            attributes.setdefault(name, value)
    for name, value in operation_meta(resource, node, task, interval, config).items():
        if "#" not in name and ":" not in name:
            attributes.setdefault(meta_name(name), value)
    everything = digested_attributes(attributes)
    result = Digests(Match.RESTART if interval == 0 and own else Match.SAME, everything)
    if with_secure:
        result.public_parameters = _without_private(resource, everything, plain, operation)
        result.secure = operation_digest(result.public_parameters)
    if operation is not None and (with_restart or operation.get("op-restart-digest") is not None):
        result.restart_parameters = restart_parameters(everything, operation.get("op-force-restart"))
        result.restart = operation_digest(result.restart_parameters)
    return result


def _without_private(
    resource: Resource, everything: dict[str, str], plain: dict[str, str], operation: Element | None
) -> dict[str, str]:
    private = _PRIVATE_BY_DEFAULT if operation is None else operation.get("op-secure-params") or ""
    version = (None if operation is None else operation.get("crm_feature_set")) or (
        resource.cluster.document.root.get("crm_feature_set") or FEATURE_SET
    )
    if compare_versions(version, _SECURE_OF_ALL_SINCE) >= 0:
        return public_parameters(everything, private)
    kept = public_parameters(digested_parameters(plain), private)
    if is_fencing_class(resource):
        kept = {name: value for name, value in kept.items() if not is_fence_parameter(name)}
    return kept


def resource_address(resource: Resource) -> str | None:
    """Return the name of the container's host if this is a bundle's connection with addr="#uname", or else None."""
    if not needs_host_address(resource):
        return None
    container = resource.launcher
    if container is None:
        return None
    place = container.assigned or container.current_node
    return None if place is None else place.node.name


def needs_host_address(resource: Resource) -> bool:
    """Return True if the resource is a remote connection with addr="#uname", which stands for its container's host."""
    return resource.is_remote_connection and parameters(resource, None).get("addr", "").lower() == "#uname"


def _cached(
    resource: Resource, task: str, interval: int, node: Node, operation: Element | None, with_secure: bool,
    with_restart: bool = False,
) -> Digests:  # fmt: skip
    key = (resource.id, task, interval)
    known = node.digests.get(key)
    if known is None:
        known = node.digests[key] = calculate(
            resource, task, interval, node, operation, with_secure, with_restart=with_restart
        )
    assert isinstance(known, Digests)
    return known


def compare_with_history(
    resource: Resource, operation: Element, node: Node, marked_for_restart: bool = False
) -> Digests:
    """Return the operation's current digests, with `match` set by comparing them with those in its history entry.

    With `marked_for_restart`, behave as if a parameter that needs a restart had changed.
    """
    task = digested_task(operation)
    interval = integer(operation.get("interval")) or 0
    result = _cached(resource, task, interval, node, operation, resource.cluster.sanitized, marked_for_restart)
    recorded = operation.get("op-digest")
    restart = _OTHER if marked_for_restart else operation.get("op-restart-digest")
    is_ours = operation.get("crm-debug-origin") in OUR_ORIGINS
    is_unchanged = recorded is not None and (
        recorded == result.everything
        or matches(recorded, result.parameters)
        or (is_ours and is_probe(task, interval) and _is_unchanged_probe_of_0_1_0(resource, node, recorded))
    )
    if is_unchanged and is_ours and not marked_for_restart:
        # The op-restart-digest of release 0.1.0 covers undeclared parameters, which op-force-restart does not list, so
        # it cannot be computed again. It need not be: if no parameter has changed, none that needs a restart has.
        result.match = Match.SAME
    # The cached result may come from an entry without a restart digest. A missing digest is not a mismatch.
    elif (
        restart is not None
        and result.restart not in (None, restart)
        and not matches(restart, result.restart_parameters)
    ):
        result.match = Match.RESTART
    elif recorded is None:
        result.match = Match.UNKNOWN
    elif is_unchanged:
        result.match = Match.SAME
    elif not (interval == 0 and result.match is Match.RESTART):
        result.match = Match.OTHER
    return result


def _is_unchanged_probe_of_0_1_0(resource: Resource, node: Node, recorded: str) -> bool:
    """Return True if `recorded` is the op-digest that release 0.1.0 gave a probe of the resource as it is defined now.

    That release read an interval such as 0.5s as 0, so its probes had the parameters of that recurring monitor.
    """
    for config in resource.operations:
        if config.get("name") == "monitor" and (config.get("interval") or "").strip().startswith("0."):
            given = operation_parameters(resource, config, node) | parameters(resource, node)
            return matches(recorded, digested_parameters(given))
    return False


def compare_fence_device(resource: Resource, agent: str | None, node: Node) -> Digests:
    """Return a fence device's current digests, with `match` set by comparing them with those of the node's last
    unfencing.
    """
    result = _cached(resource, "stonith-on", 0, node, None, True)
    recorded = node.attributes.get("#digests-all")
    if recorded is None:
        result.match = Match.UNKNOWN
        return result
    if agent is not None and f"{resource.id}:{agent}:{result.everything}" in recorded:
        result.match = Match.SAME
        return result
    secure = node.attributes.get("#digests-secure")
    if agent is not None and secure is not None and f"{resource.id}:{agent}:{result.secure}" in secure:
        result.match = Match.SAME
        resource.cluster.reporter.notice(
            f"Only 'private' parameters to {resource.id} for unfencing {node.name} changed"
        )
        return result
    result.match = Match.OTHER
    return result
