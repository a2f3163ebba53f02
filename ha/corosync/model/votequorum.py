# SPDX-License-Identifier: GPL-2.0-or-later
"""The combinations of quorum options that pass `corosync -t`, and that votequorum then rejects or ignores.

Source: votequorum(5).
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping

from ha.corosync.model.keys import number_of
from ha.corosync.model.settings import Settings
from ha.corosync.model.validation import Problem

_FAILS = "corosync will fail to start"


def conflicts(keys: Mapping[str, str], settings: Settings) -> Iterator[Problem]:
    def is_on(option: str) -> bool:
        return number_of(keys, f"quorum.{option}") != 0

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
        if votes % 2 and not is_on("wait_for_all" if "quorum.wait_for_all" in keys else "two_node"):
            outcome = _FAILS if is_on("last_man_standing") else "corosync ignores it"
            yield "quorum.auto_tie_breaker", f"with {votes} votes, auto_tie_breaker needs wait_for_all: {outcome}"
