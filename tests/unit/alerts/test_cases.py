# SPDX-License-Identifier: GPL-2.0-or-later
"""Which messages follow from a series of reviews."""

import copy
import re
import secrets

import msgspec
import pytest

from ha.client.alerts.cases import reviewed
from ha.client.alerts.evidence import Evidence
from ha.client.alerts.model import History
from ha.client.alerts.release_0_3 import from_stored, to_stored
from ha.client.problems import error
from ha.client.source.log_lines import LogLine
from ha.client.status.model import Action, NodeStatus, ResourceStatus, Restarting, Status, UnfencedPeer
from ha.client.timeline.incidents import incidents_in
from ha.lib import log_events as logged

UNCLEAN = error("node-unclean", ["n2"], "")
NO_QUORUM = error("no-quorum", (), "")
UNFENCED = error("peer-unfenced", ["n2"], "")
OVERDUE = error("monitor-overdue", ["web"], "")


class Story:
    """Each review gets the history as the one before has stored it.

    No decision may depend on an error's text, so that is random at each review, unless a test sets `words`.
    """

    def __init__(self):
        self.words, self.ids_by_text = lambda: secrets.token_hex(8), {}
        self.disabled, self.release = (), None
        self.now_ms, self.history, self.lines, self.sent = 1_700_000_000_000, History(), [], []

    def log(self, event):
        self.lines.append(LogLine(self.now_ms, "n1", "crmd", 1, "notice", "", event))

    def lose(self, *nodes):
        self.log(logged.RecoveryNodesLost(self.now_ms, nodes))

    def fail(self, resource):
        self.log(logged.RecoveryResourceFailed(self.now_ms, resource, "monitor", "n1", 100))

    def recover(self, resource):
        self.log(logged.RecoveryStartSent(self.now_ms, resource, "n1"))
        self.now_ms += 300
        self.log(logged.RecoveryStarted(self.now_ms, resource, "n1"))
        self.log(logged.RecoveryDone(self.now_ms, "idle", True, (), 0))

    def after(self, seconds, *errors, down=(), lost=(), standby=(), quorum=True, dc="n1", instances=3, **more):
        """Review a status with these errors, and return the subjects of the new messages, with ids for texts."""
        self.now_ms += seconds * 1000
        states = dict.fromkeys(standby, "standby") | dict.fromkeys(lost, "offline")
        nodes = tuple(
            NodeStatus(name, states.get(name, "online"), lost=name in lost, release=self.release)
            for name in ("n1", "n2", "n3")
        )
        resources = tuple(ResourceStatus(name, "started", (), running=int(name not in down)) for name in ("web", "db"))
        resources = tuple(msgspec.structs.replace(each, wanted=int(each.id not in self.disabled)) for each in resources)
        resources += (ResourceStatus("app", "started", (), running=instances, wanted=3),)
        errors += (error("instances-missing", ["app"], ""),) if instances < 3 else ()
        errors += tuple(error("node-offline", [name], "") for name in lost)
        errors += tuple(error("resource-not-running", [name], "") for name in down)
        problems = tuple(msgspec.structs.replace(each, text=self.words()) for each in errors)
        self.ids_by_text |= {each.text: each.id for each in problems}
        status = Status("lab", quorum, dc, nodes, resources, problems, **more)
        evidence = Evidence("n1", self.now_ms, status, incidents_in(self.lines))
        history = to_stored(reviewed(from_stored(self.history, evidence.problems), evidence, 0), evidence.problems)
        new, history.unsent = history.unsent, []
        self.sent += new
        self.history = msgspec.json.decode(msgspec.json.encode(history), type=History)
        subjects = [each.subject.removeprefix("[lab] ") for each in new]
        return [re.sub("[0-9a-f]{16}", lambda text: self.ids_by_text[text[0]], each) for each in subjects]


@pytest.fixture
def story():
    return Story()


def test_each_quick_recovery_gives_both_messages(story):
    for _ in range(2):
        story.fail("web")
        story.recover("web")
        assert story.after(2) == ["PROBLEM: monitor of web failed on n1"]
        assert story.after(4) == ["OVER: monitor of web failed on n1"]
        assert (story.sent[-1].effect, story.sent[-1].duration_ms) == ("started on n1: web; all resources run", 400)
        assert story.after(8) == []
    assert story.sent[0].incident == story.sent[1].incident != story.sent[2].incident


def test_the_loss_of_a_node_is_over_without_the_node(story):
    story.lose("n2")
    assert story.after(2, UNCLEAN, down=["web"], planned=2) == ["PROBLEM: n2 was lost"]
    story.log(logged.NodeFenced("n2"))
    assert story.after(30, lost=["n2"], down=["web"], planned=1) == []
    story.recover("web")
    assert story.after(2, lost=["n2"]) == ["OVER: n2 was lost (still offline: n2)"]
    assert story.after(3600, lost=["n2"]) == story.after(3600, lost=["n2"]) == story.after(60) == []


def test_failed_fencing_and_the_loss_of_quorum_are_reported_once_each(story):
    story.lose("n2")
    assert story.after(2, UNCLEAN, planned=1) == ["PROBLEM: n2 was lost"]
    for expected in (["UPDATE: fencing of n2 failed"], [], []):
        story.log(logged.FencingFailed("n2"))
        assert story.after(400, UNCLEAN, planned=1) == expected
    story.lose("n3")
    assert story.after(2, NO_QUORUM, quorum=False, down=["db"]) == ["UPDATE: n3 was lost"]
    assert story.sent[-1].effect == "there is no quorum; not running: db"
    assert story.after(60, NO_QUORUM, quorum=False, down=["db"]) == []
    assert story.after(60) == ["OVER: n2 was lost, fencing of n2 failed, n3 was lost"]


def test_the_body_of_an_update_has_the_failures_for_which_its_subject_has_no_room(story):
    names = [letter * 60 for letter in "xy"]
    story.lose("n2", "n3", "n4")
    story.after(2, UNCLEAN, planned=1)
    story.lose(*names)
    assert story.after(2, UNCLEAN, planned=1) == [f"UPDATE: {names[0]} was lost and 1 more"]
    assert f"New: {names[0]} was lost, {names[1]} was lost\n" in story.sent[-1].text


def test_a_problem_that_stays_hides_no_other(story):
    story.lose("n2")
    assert story.after(2, UNCLEAN, planned=1) == ["PROBLEM: n2 was lost"]
    assert story.after(4, down=["db"]) == []
    assert story.after(30, down=["db"]) == ["UPDATE: resource-not-running:db"]
    story.lose("n2")
    assert story.after(9, down=["db"]) == ["PROBLEM: n2 was lost", "OVER: n2 was lost"]
    assert story.after(60) == ["OVER: n2 was lost"]
    assert story.sent[-1].incident == story.sent[0].incident


def test_another_dc_ends_the_case_without_the_first_ones_log(story):
    story.fail("db")
    assert story.after(2, down=["db"]) == ["PROBLEM: monitor of db failed on n1"]
    story.lines.clear()
    assert story.after(60, down=["db"]) == []
    assert story.after(7200) == ["OVER: monitor of db failed on n1"]
    assert "Duration: about 2 h 1 min" in story.sent[-1].text


def test_the_retries_after_a_failed_check_are_one_problem(story):
    story.fail("web")
    for pause_s in (5, 10, 20, *[30] * 40):
        story.log(logged.RecoveryResourceFailed(story.now_ms, "web", "start", "n2", 20_000))
        story.after(2, down=["db"], planned=1)  # the first member of its group is moving
        story.log(logged.RecoveryDone(story.now_ms, "idle", True, ("web",), 1))
        story.after(pause_s - 2, down=["web"])
        story.after(20, down=["web"], planned=1)
    story.recover("web")
    story.after(10)
    assert [each.state for each in story.sent if each.state != "update"] == ["problem", "over"]
    assert len(story.sent) <= 3


def test_a_resource_that_keeps_restarting_is_one_problem(story):
    for _ in range(5):
        story.fail("web")
        story.after(20, restarting=(Restarting("web", "n1", 3, 60_000, "monitor"),))
    story.after(60)
    assert [each.state for each in story.sent] == ["problem", "over"]


@pytest.mark.parametrize("work", [{"planned": 1}, {"standby": ["n2"]}, {"lost": ["n2", "n3"], "quorum": False}])
def test_an_error_during_work_is_reported_after_ten_minutes(story, work):
    assert [len(story.after(60, down=["web"], **work)) for _ in range(12)] == [0] * 10 + [1, 0]


def test_a_long_start_and_a_failure_of_a_resource_that_need_not_run_are_not_reported(story):
    story.fail("tried")
    start = (Action("db", "start", "n1", 900_000, 3_600_000),)
    assert story.after(2, down=["db"], actions=start) == story.after(900, down=["db"], actions=start) == []


def test_an_error_without_a_failure_is_reported_if_it_lasts(story):
    told = [story.after(60, OVERDUE) for _ in range(3)]
    assert told == [[], ["PROBLEM: monitor-overdue:web"], []]
    assert story.after(60) == ["OVER: monitor-overdue:web"]


def test_the_status_of_the_lost_dc_ends_nothing(story):
    story.lose("n2")
    assert story.after(9, dc="n2") == ["PROBLEM: n2 was lost"]


def test_the_failure_of_a_resource_that_was_down_before_is_not_over_until_it_runs(story):
    assert story.after(1, down=["db"], planned=1) == story.after(30, down=["db"], planned=1) == []
    story.fail("db")
    assert story.after(9, down=["db"], planned=1) == ["PROBLEM: monitor of db failed on n1"]
    assert story.after(9) == ["OVER: monitor of db failed on n1"]


def test_a_clock_that_was_set_back_hides_no_failure(story):
    story.fail("db")
    story.after(9)
    story.now_ms -= 3_600_000
    story.fail("web")
    assert story.after(2) == ["PROBLEM: monitor of web failed on n1"]


@pytest.mark.parametrize(
    ("fencing", "keeps", "effect"),
    [
        ("failed", True, "n2 is not fenced yet, and n1 keeps its resources; all resources run"),
        ("disabled", True, "n2 is not confirmed as off yet, and n1 keeps its resources; all resources run"),
        ("pending", False, "n2 is not fenced yet, and n1 has no quorum and stops its resources; all resources run"),
    ],
)
def test_the_case_of_a_survivor_is_open_until_its_peer_is_fenced(story, fencing, keeps, effect):
    alone = {"lost": ["n2"], "quorum": False, "unfenced_peer": UnfencedPeer("n2", keeps, (), fencing)}
    story.lose("n2")
    assert story.after(1, UNFENCED, **alone) == ["PROBLEM: n2 was lost"]
    assert story.sent[0].effect == effect
    assert story.after(60, UNFENCED, **alone) == []
    assert story.after(60, lost=["n2"]) == ["OVER: n2 was lost (still offline: n2)"]


def test_errors_with_the_same_words_are_reported_separately(story):
    story.words, other = lambda: "overdue", error("monitor-overdue", ["db"], "")
    assert [len(story.after(60, OVERDUE)) for _ in range(3)] == [0, 1, 0]
    assert [len(story.after(60, OVERDUE, other)) for _ in range(3)] == [0, 1, 0]


def test_the_loss_of_a_further_instance_is_reported(story):
    assert [story.after(60, instances=2) for _ in range(3)] == [[], ["PROBLEM: instances-missing:app"], []]
    assert [story.after(60, instances=1) for _ in range(3)] == [[], ["UPDATE: instances-missing:app"], []]
    assert [each.id for each in story.sent[-1].problems] == ["instances-missing:app"]
    assert story.after(60) == ["OVER: instances-missing:app"]


def test_a_failure_does_not_hide_the_remedy_of_the_problem_with_its_id(story):
    story.log(logged.FencingFailed("n2"))
    story.after(2, error("fencing-failed", ["n2"], "", "ha fencing status"), planned=1)
    assert [(each.id, each.remedy) for each in story.sent[0].problems] == [("fencing-failed:n2", "ha fencing status")]


def test_a_message_has_its_failures_and_problems_without_secrets(story):
    story.lose("n2")
    story.words = lambda: "no answer from https://me:hunter22@pdu/"
    story.after(2, UNFENCED, planned=1)
    body = msgspec.json.encode(story.sent[0])
    assert [(each["code"], each["subjects"], each["id"]) for each in msgspec.json.decode(body)["problems"]] == [
        ("node-lost", ["n2"], "node-lost:n2"), ("peer-unfenced", ["n2"], "peer-unfenced:n2"),
    ]  # fmt: skip
    assert b"hunter22" not in body


def stored_by_release_0_3(now_ms):
    """Return the history after that release has reported OVERDUE."""
    key = "overdue by "
    case = {"title": "overdue by 61 s", "began_ms": now_ms, "causes": [], "errors": [key], "mentioned": [key]}
    fields = {"cases": [case], "settled_ms": 0, "first_seen_ms": {key: now_ms}, "offline": [], "unsent": []}
    return msgspec.convert(fields, History)


@pytest.mark.parametrize("reviews", [0, 3])
def test_an_error_that_release_0_3_has_reported_is_not_repeated_and_ends_when_it_is_gone(story, reviews):
    story.history, story.words = stored_by_release_0_3(story.now_ms), lambda: "overdue by 99 s"
    assert [story.after(60, OVERDUE) for _ in range(reviews)] == [[]] * reviews
    assert story.after(60) == ["OVER: overdue by 61 s"]


def test_a_new_dc_leaves_out_the_facts_of_an_earlier_incident(story):
    story.lose("n3")  # only the DC of that time has logged the end of this recovery
    story.log(logged.NodeFenced("n3"))
    story.now_ms += 120_000
    story.history.settled_ms = story.now_ms - 60_000
    story.lose("n2")
    story.log(logged.NodeFenced("n2"))
    story.recover("web")
    assert story.after(9, lost=["n2"]) == ["PROBLEM: n2 was lost", "OVER: n2 was lost (still offline: n2)"]
    assert {each.effect for each in story.sent} == {"fenced: n2; started on n1: web; all resources run"}
    assert story.sent[-1].duration_ms == 300


def test_a_late_end_leaves_out_the_facts_of_a_later_incident(story):
    story.lose("n2")
    story.after(2, down=["db"])
    story.after(30, down=["db"])
    story.lose("n3")
    story.log(logged.NodeFenced("n3"))
    story.after(9)
    assert [each.effect for each in story.sent if each.subject == "[lab] OVER: n2 was lost"] == ["all resources run"]


def test_a_failure_is_not_repeated_after_its_resource_was_disabled_for_the_repair(story):
    story.fail("web")
    assert story.after(2, down=["web"]) == ["PROBLEM: monitor of web failed on n1"]
    story.disabled = ["web"]
    assert story.after(8) == ["OVER: monitor of web failed on n1"]
    story.disabled = []
    assert story.after(60) == []


def test_a_failure_is_not_repeated_by_its_dc_after_another_has_ended_it(story):
    story.fail("web")
    story.after(2, down=["web"])
    lines, story.lines = story.lines, []
    assert story.after(60) == ["OVER: monitor of web failed on n1"]
    story.lines = lines
    assert story.after(60) == []


def test_an_error_of_a_slow_recovery_is_no_second_problem(story):
    story.fail("web")
    story.after(2, down=["web"], planned=1)
    for _ in range(12):
        story.after(60, down=["db"], planned=1)
    story.after(60)
    assert [each.state for each in story.sent] == ["problem", "update", "over"]


def test_a_failure_of_a_disabled_resource_is_not_reported_when_that_is_enabled(story):
    story.disabled = ["web"]
    story.fail("web")
    assert story.after(9) == []
    story.disabled = []
    assert story.after(60) == []


def test_a_failure_in_a_trial_is_not_reported_unless_it_leaves_the_resource_blocked(story):
    story.log(logged.RecoveryResourceFailed(story.now_ms, "web", "stop", "n1", 100, on_trial=True))
    blocked = error("resource-blocked", ["web"], "")
    assert [story.after(2, blocked), story.after(60, blocked)] == [[], ["PROBLEM: resource-blocked:web"]]


def test_the_other_side_ends_the_incident_of_a_sender_that_was_partitioned_and_fenced(story):
    for _ in range(2):
        story.after(60)
        minority = copy.deepcopy(story)
        minority.lose("n2", "n3")
        minority.after(2, NO_QUORUM, quorum=False)
        story.now_ms += 150
        story.lose("n2")
        story.recover("web")
        story.after(9)
        assert (minority.sent[-1].state, story.sent[-1].state) == ("problem", "over")
        assert minority.sent[-1].incident == story.sent[-1].incident
    assert len({each.incident for each in story.sent}) == 2


def power_cut(story, waited_s):
    """Let the cluster be off for 100 s, and then lack quorum for `waited_s`, during which it is reviewed."""
    story.log(logged.RecoveryDone(story.now_ms, "idle", True, (), 0))
    story.now_ms += 100_000
    started_ms = story.now_ms
    for seconds in (1, waited_s - 1):
        story.after(seconds, NO_QUORUM, quorum=False, down=["web"])
    story.now_ms += 10_000
    story.log(logged.RecoveryClusterRestarted(started_ms, ("n1", "n3")))


@pytest.mark.parametrize("waited_s", [50, 900])
def test_a_power_cut_of_all_nodes_is_over_when_the_last_service_runs(story, waited_s):
    power_cut(story, waited_s)
    story.log(logged.NodeFenced("n2"))
    assert story.after(2, down=["web"], planned=1) == ["PROBLEM: the whole cluster went down, n2 was fenced"]
    assert [each.id for each in story.sent[-1].problems][:2] == ["cluster-went-down", "node-lost:n2"]
    assert story.after(18, down=["web"], planned=1) == []
    story.recover("web")
    assert story.after(2)[-1] == "OVER: the whole cluster went down, n2 was fenced"
    assert story.sent[-1].duration_ms == (130 + waited_s) * 1000 + 300 and "Duration: at most " in story.sent[-1].text
    assert story.after(60) == []


def test_a_power_cut_that_needs_a_repair_counts_from_the_cut_and_is_over_without_a_node(story):
    power_cut(story, 50)
    story.log(logged.RecoveryDone(story.now_ms, "idle", True, ("web",), 1))
    assert story.after(2, down=["web"], lost=["n2"]) == ["PROBLEM: the whole cluster went down"]
    assert story.after(30, down=["web"], lost=["n2"]) == ["UPDATE: resource-not-running:web"]
    assert story.after(8, lost=["n2"]) == ["OVER: the whole cluster went down (still offline: n2)"]
    assert story.sent[-1].duration_ms == 200_000
