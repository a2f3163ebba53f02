# SPDX-License-Identifier: GPL-2.0-or-later
"""The three version counters of a CIB, as attributes of <cib> or of a diff's <source> and <target>."""

from __future__ import annotations

from lxml import etree

from ha.cib.language.parse import describe, line_of
from ha.cib.language.refusal import Rc, Refusal
from ha.cib.msg import Version

COUNTERS = ("admin_epoch", "epoch", "num_updates")
MAX_COUNTER = 2**62
MAX_BY_HAND = MAX_COUNTER // 2
"""The highest counter that a user may set. The range above it lets the cluster keep counting."""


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
    """Return an element's admin_epoch, epoch and num_updates, with 0 for an absent one. Raises Refusal (78) if one is
    invalid.
    """
    return _counter(element, "admin_epoch"), _counter(element, "epoch"), _counter(element, "num_updates")


def version_of(element: etree._Element) -> Version:
    """Return the CIB version in an element's attributes. Raises Refusal (78) if a counter is invalid."""
    return Version(*numbers_of(element))


def counters(version: Version) -> dict[str, str]:
    """Return a version as the attributes admin_epoch, epoch and num_updates."""
    return {
        "admin_epoch": str(version.admin_epoch),
        "epoch": str(version.epoch),
        "num_updates": str(version.num_updates),
    }
