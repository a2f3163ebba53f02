# SPDX-License-Identifier: GPL-2.0-or-later
"""Finds the durations that are valid, and almost certainly not what their author meant.

A stop that times out too early gets its node fenced, and a monitor that runs every three hours detects nothing. The
rules are narrow, so that a deliberate value gets no warning. With the unit "s", no long time gets one.
"""

from __future__ import annotations

import re
from collections.abc import Iterator

from ha.cib.language import checks
from ha.cib.language import value_types as types
from ha.cib.language.element import Element, within
from ha.cib.language.meta_attribute import Topic
from ha.cib.language.meta_attributes import (
    PRIMITIVE_META,
    about,
)
from ha.cib.language.option_sets import SET_TAG
from ha.cib.language.option_types import DAY_MS
from ha.cib.language.options import BY_NAME, ClusterOptions
from ha.cib.language.values import exact_milliseconds
from ha.config.days import DURATION_OPTIONS
from ha.config.validation.attributes import META, place_of
from ha.config.validation.finding import Finding, Severity
from ha.config.validation.parameters import PARAMETERS
from ha.config.validation.tree import RESOURCE_TAGS, Pair, Tree, label

_TOO_SHORT_MS = {
    "timeout": 200, "interval": 100, "remote-connect-timeout": 200, checks.ATTRIBUTES["timeout"]: 50,
    **dict.fromkeys(ClusterOptions.fencing_timeout_ms.names, 1_000),
    **{f"pcmk_{action}_timeout": 1_000 for action in types.FENCE_ACTIONS},
}  # fmt: skip
"""A shorter duration than this was probably meant in seconds."""
_OF_OPERATIONS = ("interval", "timeout", "start-delay")
_OF_RESOURCES = frozenset(
    name
    for name, row in (*PRIMITIVE_META.items(), *about(Topic.CHECK).items())
    if row.type.name in ("duration", "timeout")
)
_OF_DEVICES = frozenset(name for name in types.FENCE_DEVICE if name.endswith("_timeout") or "_delay_" in name)
_HOUR_S, _DAY_S = 3_600, 86_400
_WITH_MONTHS = re.compile(r"P([0-9]+)M")


def duration_findings(tree: Tree) -> Iterator[Finding]:
    """Yield a warning for each duration that probably has the wrong unit, exceeds its limit, or is a timeout of 0.

    A timeout that no operation or fencing could keep is an error, because it gets one node after another fenced.
    """
    for holder, pair in _durations(tree):
        if doubt := _doubt(pair.name, pair.value.strip()):
            text = f"{place_of(holder)}: {pair.name}={pair.value} {doubt[0]}"
            is_fatal = pair.name != "interval" and _is_too_short(pair.name, pair.value)
            severity: Severity = "error" if is_fatal else "warning"
            yield Finding(
                severity, "unlikely-value", label(holder), pair.name, text, "", pair.value, pair.id, remedy=doubt[1]
            )


def _durations(tree: Tree) -> Iterator[tuple[Element, Pair]]:
    for holder in within(tree.configuration, "op", "op_defaults"):
        yield from ((holder, Pair(name, value, "")) for name in _OF_OPERATIONS if (value := holder.get(name)))
        yield from ((holder, pair) for pair in tree.pairs(holder, META) if pair.name in ("timeout", "start-delay"))
    for holder in within(tree.configuration, *RESOURCE_TAGS, "rsc_defaults"):
        yield from ((holder, pair) for pair in tree.pairs(holder, META) if pair.name in _OF_RESOURCES)
        if (agent := tree.agent_of(holder)) is not None and agent.agent_class == "stonith":
            yield from ((holder, pair) for pair in tree.pairs(holder, PARAMETERS) if pair.name in _OF_DEVICES)
    for holder in tree.configuration.findall("crm_config"):
        yield from ((holder, pair) for pair in tree.pairs(holder, SET_TAG) if pair.name in DURATION_OPTIONS)


def _is_too_short(name: str, text: str) -> bool:
    return 0 < (exact_milliseconds(text.strip()) or 0) < _TOO_SHORT_MS.get(name, 0) and "ms" in text.lower()


def _doubt(name: str, text: str) -> tuple[str, str] | None:
    """Return what a doubtful duration means, and the remedy."""
    value_ms = exact_milliseconds(text)
    if value_ms is None:
        return None  # reported as invalid
    if text.isascii() and text.isdigit() and _looks_like_milliseconds(name, value_ms // 1000):
        meaning = f"is {value_ms / 60_000:.0f} minutes" if value_ms < 7_200_000 else f"is {value_ms / 3.6e6:.1f} hours"
        return f"{meaning}, because a number without a unit means seconds", f"write {text}ms, or {text}s if you mean it"
    if months := _WITH_MONTHS.fullmatch(text):
        return "counts months, not minutes", f"write {months[1]}min, or give the time in days if you mean it"
    if _is_too_short(name, text):
        effect = "would keep the node busy" if name == "interval" else "is too short, and would end in a failure"
        return f"is in milliseconds, which {effect}", f"for seconds, write {value_ms}s"
    if name in BY_NAME and value_ms > DAY_MS and BY_NAME[name].kind.read(text) == DAY_MS:
        return "counts as one day, which is the limit of this option", "write 24h or less"
    if value_ms == 0 and name == "timeout":
        return "does not turn the timeout off: the default of 20s applies", "write the longest time that it may take"
    return None


def _looks_like_milliseconds(name: str, number: int) -> bool:
    """Return True for a round number such as 30000, unless it is a usual number of seconds such as 18000."""
    least = 5_000 if name in ("timeout", "failure-timeout") else 1_000
    is_whole_hours = number % _DAY_S == 0 or (number < _DAY_S and number % _HOUR_S == 0)
    return number >= least and number % 1_000 == 0 and not is_whole_hours
