# SPDX-License-Identifier: GPL-2.0-or-later
"""Which <op> element applies to an action, and which on-fail reaction follows from it.

These functions take XML and no cluster, so that a scheduler run and `blocking` share them.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Sequence

from ha.cib.language.element import Element, attribute_values
from ha.cib.language.values import boolean, interval_ms
from ha.pe.model.action import OnFail
from ha.pe.model.resource_rules import MetaReader

_FALLBACK_NAMES = {"migrate_to": "migrate", "migrate_from": "migrate"}
INHERITING_TASKS = ("demote", *_FALLBACK_NAMES)
"""The tasks that can take their on-fail from an <op> element with another name."""

ON_FAIL_WHEN_ENABLED = "on-fail-when-enabled"
"""An extension: this meta attribute replaces an operation's on-fail, unless the resource is disabled or on trial."""
DEFAULT_ON_FAIL = "default"
"""The value of on-fail-when-enabled that stands for an <op> element without on-fail."""
TRIAL = "trial"
"""The meta attribute of a resource on trial. It names the process of `ha resource try`."""
TRIAL_END = re.compile(r"until=(?P<until_s>[0-9]{1,12})$")
"""The end of that attribute's value: the Unix time at which the trial counts as abandoned."""

NEVER_RECURRING = frozenset({"stop", "start", "demote", "promote", "reload-agent", "migrate_to", "migrate_from"})
STOP_ON_FAIL_REFUSED = frozenset({"standby", "demote", "stop"})

_PROMOTED_NAMES = ("promoted", "master")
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


def has_guard(operations: Iterable[Element]) -> bool:
    """Return True if one of these <op> elements has on-fail-when-enabled."""
    return any(pair.get("name") == ON_FAIL_WHEN_ENABLED for each in operations for pair in each.iter("nvpair"))


def guard_on_fail(task: str) -> str:
    """Return the on-fail that goes with on-fail-when-enabled. Any other value has been set since, and is kept."""
    return "block" if task == "stop" else "restart"


def is_enabled(operation: Element) -> bool:
    return boolean(operation.get("enabled")) is not False


def match_operation(
    operations: Sequence[Element], task: str, interval: int, include_disabled: bool = True
) -> Element | None:
    """Return the first <op> element with this name and interval, or None.

    An operation named "migrate" is the fallback for both migrate_to and migrate_from.
    """
    for operation in operations:
        if operation.get("name") != task or (not include_disabled and not is_enabled(operation)):
            continue
        if interval_ms(operation.get("interval")) == interval:
            return operation
    fallback = _FALLBACK_NAMES.get(task)
    return None if fallback is None else match_operation(operations, fallback, 0, include_disabled)


def own_meta(config: Element | None, read: MetaReader) -> dict[str, str]:
    """Return the meta-attributes of an <op> element, without op_defaults. Its XML attributes override its sets."""
    meta: dict[str, str] = {}
    if config is not None:
        read(config, meta)
        meta.update(attribute_values(config))
    return meta


def settle_on_fail(operations: Sequence[Element], task: str, config: Element | None, meta: dict[str, str]) -> None:
    """Remove from `meta` an on-fail that is invalid for the task, or add the one that the task inherits.

    `operations` are all <op> elements of the resource, and `config` is the one that applies to the task.
    """
    value = meta.get("on-fail")
    word = None if value is None else value.lower()
    if task == "stop" and word in STOP_ON_FAIL_REFUSED:
        del meta["on-fail"]
        return
    if task == "demote" and value is None:
        _inherit_promoted_monitor(operations, meta)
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


def _inherit_promoted_monitor(operations: Sequence[Element], meta: dict[str, str]) -> None:
    # A demote without on-fail inherits it from the monitor for the promoted role.
    for operation in operations:
        on_fail = operation.get("on-fail")
        if on_fail is None or operation.get("name") != "monitor" or not _recurs_when_promoted(operation):
            continue
        if is_enabled(operation) and on_fail.lower() != "demote":
            meta["on-fail"] = on_fail


def named_reaction(value: str | None) -> OnFail | None:
    """Return the reaction that an on-fail value names. Return None if it is absent, invalid, or depends on the cluster,
    as "fence" and "restart-container" do.
    """
    return None if value is None else _ON_FAIL_WORDS.get(value.lower())


def default_reaction(task: str, fencing_enabled: bool) -> OnFail:
    """Return the reaction to a failure of an ordinary resource's operation that has no valid on-fail."""
    if task == "stop":
        return OnFail.FENCE_NODE if fencing_enabled else OnFail.BLOCK
    return OnFail.RESTART
