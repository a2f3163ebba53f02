# SPDX-License-Identifier: GPL-2.0-or-later
"""The rare cases of what Alertmanager gets. test_review.py has the ordinary ones."""

import datetime
import json

from msgspec.structs import replace

from ha.client.alerts import firing, wording
from ha.client.alerts.firing import FORGET_END_MS, MAX_ENDS
from ha.client.alerts.formats import requests_for
from ha.client.alerts.model import Firing

NOW_MS = 1_700_000_000_000
SAMPLE = wording.sample("lab", "n1", NOW_MS)
PROBLEM, OVER = (replace(SAMPLE, state=state, incident="one") for state in ("problem", "over"))


def test_a_sample_outlasts_the_default_group_interval():
    (alert,) = json.loads(requests_for(SAMPLE, {"format": "alertmanager"})[0].body)
    assert datetime.datetime.fromisoformat(alert["endsAt"]).timestamp() - NOW_MS / 1000 > 300


def test_a_case_that_is_open_again_is_not_ended():
    record = {"one": Firing(0, OVER)}
    assert (firing.ends(record, []), firing.ends(record, [PROBLEM])) == ([OVER], [])
    assert firing.outgoing(record, PROBLEM, NOW_MS) == (PROBLEM, {"one": Firing(NOW_MS)})


def test_a_clock_that_is_set_back_does_not_prolong_an_alert():
    record = firing.current({"one": Firing(NOW_MS, OVER)}, [], 0)
    message, _ = firing.outgoing(record, OVER, firing.LEAST_FIRING_MS)
    assert (message.state, message.at_ms) == ("over", firing.LEAST_FIRING_MS)


def test_an_end_that_cannot_be_delivered_is_given_up():
    record = {"one": Firing(NOW_MS, OVER)}
    assert [firing.current(record, [], NOW_MS + age_ms) for age_ms in (FORGET_END_MS - 1, FORGET_END_MS)] == [
        record,
        {},
    ]


def test_only_the_newest_ends_are_held_and_the_others_are_sent():
    record = {str(n): Firing(NOW_MS, replace(OVER, incident=str(n))) for n in range(MAX_ENDS + 2)}
    states = []
    for end in firing.ends(record, []):
        message, record = firing.outgoing(record, end, NOW_MS)
        states.append(message.state)
    assert (states, len(record)) == (["over"] * 2 + ["update"] * MAX_ENDS, MAX_ENDS)
