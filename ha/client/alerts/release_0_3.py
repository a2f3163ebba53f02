# SPDX-License-Identifier: GPL-2.0-or-later
"""Lets a DC of release 0.3.0 share a history with later releases. It knows an error by its sentence, and not by an id.

So the stored history has both keys for each current error. Release 0.3.0 ignores the ids, and drops `sentence_keys`.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Iterable, Mapping

from msgspec.structs import replace

from ha.client.alerts.model import History
from ha.client.problems import Problem
from ha.client.status.model import Status
from ha.config.alert_parameters import BEFORE_FORMATS

_QUANTITY = re.compile(r"(?<!\S)[\d.]+ (ms|s|min|times)\b")


def has_earlier_release(status: Status) -> bool:
    """Return True if a member runs release 0.3.0 or an earlier one."""
    return any(each.release in BEFORE_FORMATS for each in status.nodes)


def from_stored(stored: History, problems: Mapping[str, Problem]) -> History:
    """Return the history by ids. A sentence of an error that is gone stays, so that its case still waits for it."""
    if (added := stored.sentence_keys) is not None:
        return _rekeyed(stored, lambda key: () if key in added else [key])
    sentences = _sentence_keys(problems)
    return _rekeyed(stored, lambda key: [id for id, sentence in sentences.items() if sentence == key] or [key])


def to_stored(history: History, problems: Mapping[str, Problem]) -> History:
    sentences = {id: key for id, key in _sentence_keys(problems).items() if id in history.first_seen_ms}
    stored = _rekeyed(history, lambda key: (key, sentences.get(key, key)))
    return replace(stored, sentence_keys=set(sentences.values()))


def _sentence_keys(problems: Mapping[str, Problem]) -> dict[str, str]:
    return {key: _QUANTITY.sub("", each.text) for key, each in problems.items()}


def _rekeyed(history: History, keys_for: Callable[[str], Iterable[str]]) -> History:
    def rekeyed(keys: set[str]) -> set[str]:
        return {new for key in keys for new in keys_for(key)}

    cases = [replace(each, errors=rekeyed(each.errors), mentioned=rekeyed(each.mentioned)) for each in history.cases]
    first_seen_ms = {new: at_ms for key, at_ms in history.first_seen_ms.items() for new in keys_for(key)}
    return replace(history, cases=cases, first_seen_ms=first_seen_ms)
