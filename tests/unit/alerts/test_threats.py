# SPDX-License-Identifier: GPL-2.0-or-later
"""Which messages follow from warnings about readiness."""

import msgspec
import pytest
from msgspec.structs import replace

from ha.client.alerts.evidence import Evidence
from ha.client.alerts.model import Threats
from ha.client.alerts.threats import reminders, reviewed
from ha.client.forecast.record import NodeLoss
from ha.client.problems import not_checked, warning
from ha.client.status.model import Accepted, NodeStatus, ResourceStatus, Status


def threat(code, *subjects):
    return replace(warning(code, subjects, code, "repair it"), check="readiness")


LINK, STUCK = threat("link-down", "eth1", "n2"), threat("no-failover", "web")
NO_LINKS = not_checked("votes-unknown", (), "the links were not checked", among=["n3"])
NO_SCORE = not_checked("promotion-score-unknown", (), "a score is unknown")


class Story:
    """A review each minute, which gets the record as the one before has stored it."""

    def __init__(self):
        self.now_ms, self.record, self.sent = 1_700_000_000_000, Threats(), []

    def minutes(self, count, *problems, dc="n1", n2="online", is_lost=False, running=1, quorum=True, **more):
        """Return the subjects of the messages."""
        known = len(self.sent)
        nodes = NodeStatus("n1", "online"), NodeStatus("n2", n2, lost=is_lost), NodeStatus("n3", "online")
        resources = (ResourceStatus("web", "started", (), running=running),)
        for _ in range(count):
            self.now_ms += 60_000
            self.evidence = Evidence(dc, self.now_ms, Status("lab", quorum, dc, nodes, resources, problems, **more))
            record, notices = reviewed(self.record, self.evidence)
            self.record = msgspec.json.decode(msgspec.json.encode(record), type=Threats)
            self.sent += notices
        return [each.subject.removeprefix("[lab] ") for each in self.sent[known:]]


@pytest.fixture
def story():
    return Story()


@pytest.fixture
def reported(story):
    assert story.minutes(11, LINK) == ["PROBLEM: link-down"]
    return story


def test_a_warning_is_reported_after_ten_minutes_under_any_dc_and_gets_its_end(story):
    assert story.minutes(5, LINK) == story.minutes(5, LINK, dc="n3") == []
    assert story.minutes(1, LINK) == ["PROBLEM: link-down"]
    assert story.minutes(100, LINK) == []
    assert story.minutes(2, dc="n3") == ["OVER: link-down"]
    problem, over = story.sent
    assert (problem.incident, problem.severity, problem.began_ms) == (over.incident, "warning", over.began_ms)
    assert "warning: link-down\n  repair it" in problem.text
    assert story.record == Threats()


@pytest.mark.parametrize(("text", "shown"), [
    ("web cannot start on n2.example.org. It needs /srv/a. Copy it.", "web cannot start on n2.example.org"),
    (f"web cannot start on n2, its standby: {'it lacks a file, ' * 9}", "web cannot start on n2, its standby"),
    (f"web needs {'a, ' * 99}", f"web needs {'a, ' * 29}a ..."), ("x" * 300, f"{'x' * 100} ..."),
    ("n2 is late: 1.5 s.", "n2 is late: 1.5 s"),
])  # fmt: skip
def test_a_subject_is_one_short_sentence_and_the_body_has_the_rest(story, text, shown):
    assert story.minutes(11, replace(LINK, text=text)) + story.minutes(2) == [f"PROBLEM: {shown}", f"OVER: {shown}"]
    assert all(each.cause == text and f"Cause: {text}\n" in each.text for each in story.sent)


def test_a_subject_counts_the_warnings_that_do_not_fit(story):
    warnings = [replace(threat("link-down", name), text=f"{name * 40}. More.") for name in "abc"]
    assert story.minutes(11, *warnings) == [f"PROBLEM: {'a' * 40}, {'b' * 40} and 1 more"]


def test_a_case_that_release_0_4_has_stored_ends_with_a_short_subject(story):
    story.minutes(11, replace(LINK, text="eth1 is down. That matters."))
    stored = msgspec.to_builtins(story.record)
    del stored["cases"][0]["headline"]
    story.record = msgspec.convert(stored, Threats)
    assert story.minutes(2) == ["OVER: eth1 is down"]


def test_a_suspended_failover_is_reported_after_a_day(story):
    suspended = threat("failover-suspended", "web")
    assert story.minutes(24 * 60, suspended) == []
    assert story.minutes(1, suspended) == ["PROBLEM: failover-suspended"]


def test_other_warnings_send_nothing(story):
    assert story.minutes(30, warning("node-standby", ["n2"], "")) == []


def test_a_warning_that_has_ended_starts_its_clock_again(story):
    assert story.minutes(9, LINK) == story.minutes(2) == story.minutes(10, LINK) == []


GAPS = [
    {"planned": 1}, {"unchecked_items": (NO_LINKS,)}, {"n2": "offline"}, {"quorum": False},
]  # fmt: skip


@pytest.mark.parametrize("gap", GAPS)
def test_a_gap_neither_resets_the_clock_nor_ends_a_case(story, gap):
    assert story.minutes(5, LINK) == story.minutes(10, **gap) == []
    assert story.minutes(1, LINK) == ["PROBLEM: link-down"]
    assert story.minutes(10, **gap) == story.minutes(1, LINK) == story.minutes(1) == story.minutes(1, LINK) == []


def test_a_silent_member_ends_no_case(reported):
    assert reported.minutes(10, warning("node-not-answering", ["n3"], "")) == []


def test_a_check_that_was_always_missing_does_not_delay_the_end(story):
    story.minutes(11, LINK, unchecked_items=(NO_SCORE,))
    assert story.minutes(2, unchecked_items=(NO_SCORE,)) == ["OVER: link-down"]


def test_a_gap_is_recognised_by_its_code_and_subjects(story):
    story.minutes(11, LINK, unchecked_items=(NO_LINKS,))
    assert story.minutes(2, unchecked_items=(replace(NO_LINKS, subjects=("n2", "n3")),)) == []
    assert story.minutes(2, unchecked_items=(replace(NO_LINKS, text="other words"),)) == ["OVER: link-down"]


def test_the_gaps_that_release_0_4_has_stored_still_count(story):
    story.minutes(11, LINK, unchecked_items=(NO_SCORE,))
    story.record.seen[LINK.id].gaps = None
    assert story.minutes(2, unchecked_items=(NO_LINKS,)) == []
    assert story.minutes(2, unchecked_items=(NO_SCORE,)) == ["OVER: link-down"]


def test_a_long_gap_ends_the_case_without_claiming_a_repair(reported):
    assert reported.minutes(31, unchecked_items=(NO_LINKS,)) == ["OVER: link-down (unchecked)"]
    assert "its cause may remain" in reported.sent[-1].effect


def test_a_case_waits_for_its_node(reported):
    assert reported.minutes(100, n2="offline") == reported.minutes(1) == []
    assert reported.minutes(1) == ["OVER: link-down"]


def test_an_accepted_warning_sends_nothing_but_the_end_of_its_case(reported):
    accepted = tuple(Accepted(each.id, "root", 0, problem=each) for each in (LINK, STUCK))
    assert reported.minutes(1, accepted=accepted) == ["OVER: link-down (accepted)"]
    assert reported.minutes(30, accepted=accepted) == reported.minutes(10, LINK) == []
    assert reported.minutes(1, LINK) == ["PROBLEM: link-down"]


def test_what_follows_from_a_lost_node_or_a_missing_resource_is_no_second_incident(story):
    needs_node = threat("failover-needs-node", "n2")
    assert story.minutes(60, LINK, needs_node, STUCK, n2="offline", is_lost=True, running=0) == []
    assert story.minutes(10, LINK) == []
    assert story.minutes(1, LINK) == ["PROBLEM: link-down"]


def test_a_node_that_was_stopped_has_no_other_message(story):
    assert story.minutes(11, threat("failover-needs-node", "n2"), n2="offline") == ["PROBLEM: failover-needs-node"]


def test_warnings_that_begin_together_share_their_messages(story):
    assert story.minutes(11, LINK, STUCK) == ["PROBLEM: link-down, no-failover"]
    assert story.minutes(5, STUCK) == []
    (reminder,) = reminders(story.record, story.evidence)
    assert (reminder.incident, [each.id for each in reminder.problems]) == (story.sent[0].incident, [STUCK.id])
    assert story.minutes(2) == ["OVER: link-down, no-failover"]


@pytest.mark.parametrize(("needs_fencing", "sent"), [(True, ["PROBLEM: fencing is disabled"]), (False, [])])
def test_disabled_fencing_is_reported_if_the_failover_needs_it(story, needs_fencing, sent):
    losses = (NodeLoss("n2", False, needs_fencing=needs_fencing),)
    assert story.minutes(11, warning("no-fencing", (), "fencing is disabled"), losses=losses) == sent
