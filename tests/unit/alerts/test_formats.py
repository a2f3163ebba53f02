# SPDX-License-Identifier: GPL-2.0-or-later
"""Each format against a mock of its service. tests/peers/web/test_receivers.py has a real Alertmanager and ntfy."""

import pytest
from msgspec.structs import replace

from ha.client.alerts import wording
from ha.client.alerts.formats import requests_for
from ha.client.alerts.model import DeliveryError
from ha.client.alerts.webhook import post
from ha.config.alert_parameters import FORMATS
from tests.real.support.receivers import Webhook, receiving
from tests.unit.alerts import services

SAMPLE = wording.sample("lab", "n1", 1_700_000_000_000)
PROBLEM = replace(SAMPLE, state="problem", text="[lab] PROBLEM: n2 was lost\n\nCause: n2 was lost")
KEY = {"routing_key": "k" * 32}
CHATS = {
    "slack": services.Slack, "teams": services.Teams, "discord": services.Discord, "google-chat": services.GoogleChat,
}  # fmt: skip
MARKUP = "<!channel> <users/all> @everyone <https://a|b> [a](b) *a_b* ```` &amp; {{DATE(0)}} <at>x</at> ü 😀"


@pytest.fixture(autouse=True)
def without_proxy(monkeypatch):
    monkeypatch.setenv("no_proxy", "*")


def received(service, form, *notices):
    with receiving(service) as server:
        for notice in notices:
            post(notice, server.url, {"format": form, **KEY}, 60)
    return server.messages


@pytest.mark.parametrize("form", CHATS)
def test_a_chat_shows_text_as_it_is_and_mentions_nobody(form):
    (shown,) = received(CHATS[form], form, replace(PROBLEM, text=f"{MARKUP}\nCause: {MARKUP}"))
    assert shown.replace("\u200b", "") == f"{MARKUP}\nCause: {MARKUP}"


@pytest.mark.heavy_repeats
@pytest.mark.parametrize("character", ["a", "&", "<", "`", '"', "😀"])
@pytest.mark.parametrize("form", CHATS)
def test_the_longest_message_is_cut_between_its_lines(form, character):
    line = character * wording.MAX_LINE_LENGTH
    (shown,) = received(CHATS[form], form, replace(PROBLEM, text="\n".join([line] * 25)))
    *lines, last = shown.replace("\u200b", "").split("\n")
    assert (set(lines), last) == ({line}, "...")


@pytest.mark.parametrize("service", [*CHATS.values(), services.PagerDuty])
def test_the_mocks_refuse_the_default_format(service):
    with pytest.raises(DeliveryError, match="400"):
        received(service, "json", PROBLEM)


@pytest.mark.parametrize(("form", "given", "sent"), [
    ("discord", "", "?wait=true"), ("discord", "?thread_id=7", "?thread_id=7&wait=true"),
    ("discord", "?wait=false", "?wait=false"), ("slack", "?a=b", "?a=b"),
])  # fmt: skip
def test_discord_is_asked_to_confirm_that_it_has_saved_a_message(form, given, sent):
    with receiving(Webhook) as hook:
        post(PROBLEM, f"{hook.url}/hook{given}", {"format": form}, 60)
    assert [path for path, _ in hook.requests] == [f"/hook{sent}"]


def test_the_default_format_has_the_fields_of_earlier_releases():
    (body,) = received(Webhook, "", PROBLEM)
    assert " ".join(body) == "text state cluster node id incident at_ms cause effect duration_ms problems"


def test_pagerduty_gets_one_incident_and_its_end():
    notices = (replace(PROBLEM, state=state) for state in ("problem", "update", "over"))
    events = received(services.PagerDuty, "pagerduty", *notices)
    assert [event[:2] for event in events] == [(each, PROBLEM.incident) for each in ("trigger", "trigger", "resolve")]
    assert (events[0][2]["summary"], events[0][2]["severity"]) == (PROBLEM.subject, "critical")


def test_pagerduty_gets_a_warning_as_such_and_keeps_no_sample_open():
    warning, sample, end = received(services.PagerDuty, "pagerduty", replace(PROBLEM, severity="warning"), SAMPLE)
    assert (warning[2]["severity"], sample[2]["severity"], end[:2]) == ("warning", "info", ("resolve", sample[1]))


def test_an_unknown_format_is_sent_as_in_release_0_3_0():
    with receiving(Webhook) as hook:
        post(PROBLEM, hook.url, {"format": "text"}, 60)
    assert len(hook.requests) == 1 and requests_for(PROBLEM, {"format": "text"}) == requests_for(PROBLEM, {})


def test_nothing_is_sent_to_pagerduty_without_a_key():
    with receiving(Webhook) as hook, pytest.raises(DeliveryError, match="needs the parameter routing_key"):
        post(PROBLEM, hook.url, {"format": "pagerduty"}, 60)
    assert hook.requests == []


@pytest.mark.parametrize("form", FORMATS)
def test_every_offered_format_has_requests(form):
    assert requests_for(PROBLEM, {"format": form, **KEY})[0].body
