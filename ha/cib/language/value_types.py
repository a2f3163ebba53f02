# SPDX-License-Identifier: GPL-2.0-or-later
"""The types of the CIB's values, and the type of each known name that is not an option or a meta attribute.

The readers in `values`, `scores` and `dates` are as lenient as Pacemaker's, so that a configuration keeps its meaning.
The types here are strict: they accept a text only if all of it is understood.
Source: Pacemaker Explained.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Mapping
from typing import NamedTuple

from ha.cib.language import dates, scores, values


class ValueType(NamedTuple):
    expected: str
    """A description of the valid values, to follow the word "expected" in a message."""
    accepts: Callable[[str], bool]
    words: tuple[str, ...] = ()
    """The valid values, if they are a list of words."""


def one_of(*words: str) -> ValueType:
    return ValueType(f"one of {', '.join(words)}", lambda text: text.lower() in words, words)


def or_word(word: str, other: ValueType) -> ValueType:
    return ValueType(f"{word}, or {other.expected}", lambda text: text.lower() == word or other.accepts(text))


def or_default(other: ValueType) -> ValueType:
    """Also accept the obsolete word "default", without recommending it."""
    return ValueType(other.expected, or_word("default", other).accepts, other.words)


def _is_duration(text: str) -> bool:
    value = values.exact_milliseconds(text)
    return value is not None and value >= 0


def _is_delay_per_node(text: str) -> bool:
    if ":" not in text:
        return _is_duration(text)
    return all(_is_duration(entry.partition(":")[2]) for entry in re.split(r"[;\s]+", text) if entry)


def _matching(pattern: str) -> Callable[[str], bool]:
    return lambda text: re.fullmatch(pattern, text.strip(), re.ASCII) is not None


BOOLEAN = ValueType("true or false", lambda text: values.boolean(text) is not None)
INTEGER = ValueType("an integer", values.is_integer)
COUNT = ValueType("an integer of 0 or more", _matching(r"\+?\d+"))
NUMBER = ValueType("a number", _matching(r"[+-]?(\d+(\.\d*)?|\.\d+)([eE][+-]?\d+)?"))
VERSION = ValueType("a version such as 1.2.3", _matching(r"\d+(\.\d+)*"))
RANGE = ValueType("an integer or a range such as 1-5", lambda text: values.integer_range(text) is not None)
SCORE = ValueType(
    "an integer, INFINITY or -INFINITY", lambda text: scores.is_score(text) and not scores.is_colour(text)
)
HEALTH = ValueType("red, yellow, green or a score", scores.is_score)
DATE = ValueType("an ISO 8601 date such as 2030-01-31 or '2030-01-31 18:00:00 +01:00'", dates.is_date)
DURATION = ValueType("a duration such as 10s, 2min or PT5M", _is_duration)
SIGNED_DURATION = ValueType(DURATION.expected, lambda text: values.exact_milliseconds(text) is not None)
INTERFACE = ValueType(
    "the name of a network interface such as eth0",
    lambda text: re.fullmatch(r"[\w.+-]{1,15}", text, re.ASCII) is not None and values.boolean(text) is None,
)
LINK = ValueType(
    f"auto, false, or {INTERFACE.expected}", lambda text: INTERFACE.accepts(text) or values.boolean(text) is False
)


def _all(value_type: ValueType, names: str) -> dict[str, ValueType]:
    return dict.fromkeys(names.split(), value_type)


FENCE_ACTIONS = ("reboot", "off", "on", "list", "monitor", "status")
FENCE_DEVICE: Mapping[str, ValueType] = {
    **{f"pcmk_{action}_timeout": DURATION for action in FENCE_ACTIONS},
    **{f"pcmk_{action}_retries": COUNT for action in FENCE_ACTIONS},
    "pcmk_action_limit": INTEGER,
    "pcmk_delay_base": ValueType(f"{DURATION.expected}, or one for each node: n1:5s;n2:0", _is_delay_per_node),
    "pcmk_delay_max": DURATION,
    "pcmk_host_check": one_of("static-list", "dynamic-list", "status", "none"),
}

REMOTE_CONNECTION: Mapping[str, ValueType] = {"port": COUNT, "reconnect_interval": DURATION}

NODE_ATTRIBUTES: Mapping[str, ValueType] = {
    **_all(BOOLEAN, "maintenance resource-discovery-enabled standby"),
    "terminate": ValueType("true, false or a Unix time", lambda text: BOOLEAN.accepts(text) or INTEGER.accepts(text)),
}

_CONTAINER = _all(COUNT, "masters promoted-max replicas replicas-per-host")
XML_ATTRIBUTES: Mapping[str, Mapping[str, ValueType]] = {
    "op_expression": {"interval": DURATION},
    "date_expression": _all(DATE, "start end"),
    "date_spec": _all(RANGE, "years months monthdays hours minutes seconds yeardays weekyears weeks weekdays"),
    "duration": dict.fromkeys(dates.UNIT_S, INTEGER),
    "rsc_colocation": {"influence": BOOLEAN},
    "rsc_order": _all(BOOLEAN, "require-all symmetrical"),
    "resource_set": _all(BOOLEAN, "require-all sequential"),
    "network": {"add-host": BOOLEAN, "control-port": COUNT},
    **dict.fromkeys(("docker", "podman", "rkt"), _CONTAINER),
}
"""The types of XML attributes, by tag and name, except those of <op>. Every attribute named `score` is a score."""
