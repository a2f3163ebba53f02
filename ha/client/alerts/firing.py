# SPDX-License-Identifier: GPL-2.0-or-later
"""Decides what Alertmanager gets, which keeps the state of alerts and passes on no single message.

Problem. Alertmanager looks at a new group of alerts after `group_wait`, and then every `group_interval`. It notifies
nobody of an alert that has begun and ended in between, as that of nearly every failover would.

Rule. An alert fires for a least time, which counts from its delivery. An earlier end only changes its text, and is sent
as an end afterwards. A future `endsAt` cannot do that, because Alertmanager keeps the latest one that it has got.

Problem. Alertmanager forgets its alerts when it restarts.

Rule. Open cases are repeated in each review, and so are ends for five minutes, as its API asks.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence

from msgspec.structs import replace

from ha.client.alerts.model import Firing, Notice

LEAST_FIRING_MS = 360_000
"""Longer than Alertmanager's default `group_interval` of five minutes, and than its default `group_wait`."""
REPEAT_END_MS = 300_000
FORGET_END_MS = 7_200_000
"""An end that cannot be delivered is given up at this age. Its alert has expired by then."""
MAX_ENDS = 20
"""It bounds the record. Older ends are sent at once, and for the last time."""


def current(record: Mapping[str, Firing], pending: Sequence[Notice], now_ms: int) -> dict[str, Firing]:
    """Return the record without what needs no more repeats. `pending` are the unsent messages and the reminders."""
    incidents = {each.incident for each in pending}
    return {
        incident: replace(each, since_ms=min(each.since_ms, now_ms))  # the clock may have been set back
        for incident, each in record.items()
        if incident in incidents or (each.end is not None and now_ms - each.end.at_ms < FORGET_END_MS)
    }


def ends(record: Mapping[str, Firing], pending: Sequence[Notice]) -> list[Notice]:
    """Return the ends to repeat. A case that is open again under the same id has none."""
    incidents = {each.incident for each in pending}
    return [each.end for incident, each in record.items() if each.end is not None and incident not in incidents]


def outgoing(record: Mapping[str, Firing], notice: Notice, now_ms: int) -> tuple[Notice, dict[str, Firing]]:
    """Return what to send in place of a message, and the record that holds once it is delivered."""
    incident = notice.incident
    known = record.get(incident, Firing(now_ms))
    if notice.state != "over":
        return replace(notice, at_ms=now_ms), {**record, incident: known if known.end is None else Firing(now_ms)}
    after = {**record, incident: Firing(known.since_ms, replace(notice, problems=()))}
    ends_ms = max(min(notice.at_ms, now_ms), known.since_ms + LEAST_FIRING_MS)
    is_crowded_out = incident in [key for key, each in after.items() if each.end is not None][:-MAX_ENDS]
    if is_crowded_out or now_ms - ends_ms >= REPEAT_END_MS:
        return replace(notice, at_ms=min(ends_ms, now_ms)), without(record, incident)
    if now_ms < ends_ms:
        return replace(notice, state="update", at_ms=now_ms), after
    return replace(notice, at_ms=ends_ms), after


def without(record: Mapping[str, Firing], incident: str) -> dict[str, Firing]:
    """Return the record without one alert."""
    return {key: each for key, each in record.items() if key != incident}


def interrupted(record: Mapping[str, Firing], now_ms: int) -> dict[str, Firing]:
    """Return the record after a failed delivery. Alertmanager may have lost the young alerts, so these begin again."""
    return {
        incident: replace(each, since_ms=now_ms) if now_ms - each.since_ms < LEAST_FIRING_MS else each
        for incident, each in record.items()
    }
