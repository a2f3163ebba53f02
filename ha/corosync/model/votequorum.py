# SPDX-License-Identifier: GPL-2.0-or-later
"""What votequorum makes of the quorum options, and which combinations that pass `corosync -t` it rejects or ignores.

Source: votequorum(5).
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from functools import partial

from ha.corosync.model.keys import number_of
from ha.corosync.model.settings import Settings
from ha.corosync.model.validation import Problem

_FAILS = "corosync will fail to start"


def _is_on(keys: Mapping[str, str], option: str) -> bool:
    return number_of(keys, f"quorum.{option}") != 0


def waits_for_all(keys: Mapping[str, str]) -> bool:
    """Return True if a corosync that has started gives no quorum until it has seen all nodes."""
    return _is_on(keys, "wait_for_all" if "quorum.wait_for_all" in keys else "two_node")


def starts_with_half(keys: Mapping[str, str], settings: Settings) -> bool:
    """Return True if nodes with half of the votes get quorum when they start alone, without a quorum device."""
    decides_ties = settings.two_node or _is_on(keys, "auto_tie_breaker")
    return decides_ties and sum(settings.votes().values()) % 2 == 0 and not waits_for_all(keys)


def keeps_minority(keys: Mapping[str, str], settings: Settings) -> bool:
    """Return True if nodes with less than half of the nodes' votes can keep quorum."""
    votes = sum(settings.votes().values())
    if settings.device is not None:
        needed = (votes + settings.device.votes) // 2 + 1 - settings.device.votes
    elif _is_on(keys, "last_man_standing"):
        needed = 1 if _is_on(keys, "auto_tie_breaker") else 2
    else:
        return False
    return 2 * max(1, needed) < votes


def conflicts(keys: Mapping[str, str], settings: Settings) -> Iterator[Problem]:
    is_on = partial(_is_on, keys)
    votes = sum(settings.votes().values())
    if settings.device is not None:
        for option in filter(is_on, ("two_node", "last_man_standing", "auto_tie_breaker", "allow_downscale")):
            yield f"quorum.{option}", f"{option} cannot be combined with a quorum device: {_FAILS}"
        expected = number_of(keys, "quorum.expected_votes")
        if "quorum.device.votes" not in keys and (expected or votes != len(settings.nodes)):
            yield "quorum.device.votes", f"with expected_votes or quorum_votes, the device needs `votes`: {_FAILS}"
        elif expected and settings.device.votes and expected - settings.device.votes < 2:
            yield "quorum.expected_votes", f"expected_votes must exceed the device's votes by 2 or more: {_FAILS}"
    elif is_on("auto_tie_breaker"):
        if is_on("two_node"):
            yield "quorum.two_node", "corosync ignores two_node, because auto_tie_breaker is set"
        if votes % 2 and not waits_for_all(keys):
            outcome = _FAILS if is_on("last_man_standing") else "corosync ignores it"
            yield "quorum.auto_tie_breaker", f"with {votes} votes, auto_tie_breaker needs wait_for_all: {outcome}"
