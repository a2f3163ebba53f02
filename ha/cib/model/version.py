# SPDX-License-Identifier: GPL-2.0-or-later
"""The three counters of a CIB as attributes of an element (`<cib>`, `<source>`, `<target>`)."""

from __future__ import annotations

from lxml import etree

from ha.cib.language.parse import describe, line_of
from ha.cib.language.refusal import Rc, Refusal
from ha.cib.msg import Version

COUNTERS = ("admin_epoch", "epoch", "num_updates")
MAX_COUNTER = 2**62
MAX_BY_HAND = MAX_COUNTER // 2
"""The rest is for the cluster, which must count on from there."""


def _counter(element: etree._Element, name: str) -> int:
    text = element.get(name, "0")
    if not (text.isascii() and text.isdigit() and len(text) < 20) or int(text) > MAX_COUNTER:
        raise Refusal(
            Rc.CONFIG,
            f"invalid {name} {text!r}: expected a non-negative integer up to {MAX_COUNTER}",
            describe(element),
            line_of(element),
        )
    return int(text)


def numbers_of(element: etree._Element) -> tuple[int, int, int]:
    """An absent counter is 0. Raises Refusal (78) for anything but digits."""
    return _counter(element, "admin_epoch"), _counter(element, "epoch"), _counter(element, "num_updates")


def version_of(element: etree._Element) -> Version:
    """Raises Refusal, as `numbers_of`."""
    return Version(*numbers_of(element))


def counters(version: Version) -> dict[str, str]:
    """The attributes that say `version`."""
    return {
        "admin_epoch": str(version.admin_epoch),
        "epoch": str(version.epoch),
        "num_updates": str(version.num_updates),
    }
