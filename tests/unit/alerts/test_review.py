# SPDX-License-Identifier: GPL-2.0-or-later
"""No message of a review is lost, whether the receiver, attrd or the DC fails."""

import os

import pytest

from ha.attrd.msg import AwaitAttribute, UpdateAttribute, Updated
from ha.client.alerts.courier import MAX_PAUSE_MS, Courier
from ha.client.alerts.model import DeliveryError, Refused
from ha.client.alerts.review import LOOK_BACK_MS, MAX_UNSENT, RETRY_FOR_MS, Review
from ha.client.errors import ClientError
from ha.client.exit_codes import Exit
from ha.client.source import alert_deliveries
from ha.lib import log_events as logged
from ha.logd.model import text_line
from ha.logd.msg import Record
from tests.unit.fake_node import running_node
from tests.unit.pe.small_cib import cib, primitive

BOTH = ["problem", "over"]


class Dc:
    """A healthy cluster whose log has quick recoveries. Each review is a new process, as on any DC."""

    def __init__(self, node):
        self.node, self.clock, self.log = node, node.clock, node.root.log_dir / "ha-log"
        self.log.parent.mkdir(parents=True)
        self.received = []

    @property
    def now_ms(self):
        return int(self.clock.time() * 1000)

    def recover(self, pause_s=30, cause=None):
        at_ms = self.now_ms
        self.write(
            cause or logged.RecoveryResourceFailed(at_ms, "web", "monitor", "n1", 100),
            logged.RecoveryStartSent(at_ms, "web", "n1"), logged.RecoveryStarted(at_ms, "web", "n1"),
            logged.RecoveryDone(at_ms, "idle", True, (), 0),
        )  # fmt: skip
        self.clock.sleep(pause_s)

    def write(self, *events):
        for event in events:
            record = Record(
                at_ms=self.now_ms, boot_ms=0, module="crmd", node="n1", pid=1, level="notice", text="text",
                **({"event": logged.fields_of(event)} if event else {}),
            )  # fmt: skip
            with self.log.open("a") as file:
                print(text_line(record), file=file)
        os.utime(self.log, (self.clock.time(),) * 2)

    def run(self, send, receiver="team/ops", since_ms=0, address="old", repeats=False):
        courier = Courier(self.node.root, send, receiver, address, self.clock)
        Review(self.node.root, receiver, self.clock).run(since_ms, courier, repeats=repeats)

    @property
    def failures(self):
        return [
            (each.node, each.error) for each in alert_deliveries.load(self.node.root, 60_000).values() if each.error
        ]

    def review(self, receiver="team/ops", **more):
        """Return the states of the messages that a review delivers."""
        known = len(self.received)
        self.run(self.received.append, receiver, **more)
        return [each.state for each in self.received[known:]]

    def minutes(self, count):
        """Return the result of a review each minute, for a receiver that needs repeats."""
        states = []
        for _ in range(count):
            self.clock.sleep(60)
            states.append(self.review(repeats=True))
        return states

    def refused_review(self, accepted=0, pause_s=0, repeats=False):
        """Run a review whose receiver fails after some messages, and return the message that it refused."""
        offered = []

        def send(notice):
            offered.append(notice)
            if len(offered) > accepted:
                raise DeliveryError("HTTP 503", pause_s)

        with pytest.raises(DeliveryError):
            self.run(send, repeats=repeats)
        return offered[-1]


@pytest.fixture
def dc(short_path, monkeypatch):
    with running_node(short_path, cib(resources=primitive("web"))) as node:
        (file := short_path / "cib.xml").write_bytes(node.cib)
        agent = node.root.path("/usr/lib/ocf/resource.d/heartbeat/Dummy")
        agent.parent.mkdir(parents=True)
        agent.touch(0o755)
        monkeypatch.setenv("CIB_file", str(file))  # the status then needs no other worker
        monkeypatch.setenv("HA_LOG_STDERR", "1")
        yield Dc(node)


def test_each_recipient_gets_each_message_once(dc, capfd):
    assert dc.review() == []
    dc.recover()
    assert [dc.review(), dc.review(), dc.review("team/boss")] == [BOTH, [], BOTH]
    assert {each.cause for each in dc.received} == {"monitor of web failed on n1"}
    assert capfd.readouterr().err.count("alert team/ops: sent") == 2


def test_the_history_stays_out_of_the_cib_and_is_written_only_for_a_change(dc):
    requests = []
    dc.node.on_request = requests.append
    dc.recover()
    dc.review()
    assert {each.private for each in requests if isinstance(each, UpdateAttribute)} == {True}
    requests.clear()
    dc.review()
    assert not [each for each in requests if isinstance(each, UpdateAttribute)]


@pytest.mark.parametrize("accepted", [0, 1])
def test_a_refused_message_is_sent_again_even_by_a_dc_without_the_log(dc, accepted):
    dc.recover()
    refused = dc.refused_review(accepted)
    dc.log.unlink()
    dc.clock.sleep(60)
    assert dc.review() == BOTH[accepted:] and dc.received[0] == refused
    assert dc.review() == []


def test_nothing_is_sent_that_could_not_be_stored(dc):
    def refuse(request):
        return isinstance(request, UpdateAttribute) and Updated(request_id=request.request_id, rc=Exit.TIMEOUT)

    dc.recover()
    dc.node.on_request = refuse
    with pytest.raises(ClientError):
        dc.review()
    assert dc.received == []


def test_a_message_is_discarded_after_an_hour_and_holds_up_no_other(dc, capfd):
    dc.recover()
    first = dc.refused_review()
    dc.clock.sleep(RETRY_FOR_MS / 1000)
    assert dc.refused_review() == first
    dc.recover()
    assert dc.review() == BOTH and first.incident not in {each.incident for each in dc.received}
    assert f"discarding a message that could not be delivered: {first.subject}" in capfd.readouterr().err


def test_only_the_newest_messages_wait_for_a_receiver_that_is_down(dc):
    for _ in range(MAX_UNSENT // 2 + 1):
        dc.recover()
        dc.refused_review()
    assert dc.review() == BOTH * (MAX_UNSENT // 2) and dc.received[-1].at_ms == dc.now_ms


def test_a_failure_from_before_the_alert_or_from_long_ago_is_not_reported(dc):
    dc.recover()
    assert dc.review(since_ms=dc.now_ms) == []
    dc.clock.sleep(LOOK_BACK_MS / 1000)
    os.utime(dc.log, (dc.clock.time(),) * 2)
    assert dc.review() == []


def test_a_late_end_is_reported_with_the_measured_outage(dc):
    dc.recover(pause_s=1)
    assert dc.review() == ["problem"]
    dc.clock.sleep(2 * LOOK_BACK_MS / 1000)
    assert dc.review() == ["over"] and dc.received[-1].duration_ms == 100


def test_a_failure_in_the_rotated_log_is_reported(dc):
    dc.recover()
    dc.log.rename(f"{dc.log}.1")
    assert dc.review() == BOTH


@pytest.mark.parametrize("value", ["?", "AAAA", "eJyrBgAAfAB8"], ids=["base64", "zlib", "json"])
def test_a_damaged_history_only_repeats_messages(dc, capfd, value):
    dc.recover()
    dc.review()
    dc.node.attributes = dict.fromkeys(dc.node.attributes, value)
    assert [dc.review(), dc.review()] == [BOTH, []]
    assert "the record of earlier messages is damaged" in capfd.readouterr().err


def test_an_unreadable_log_holds_up_no_message(dc, capfd):
    dc.recover()
    dc.refused_review()
    dc.log.unlink()
    dc.log.mkdir()
    assert dc.review() == BOTH
    assert "the log cannot be read" in capfd.readouterr().err


def test_a_message_that_is_refused_for_good_holds_up_no_other(dc, capfd):
    def send(notice):
        if notice.state == "problem":
            raise Refused("HTTP 400")
        assert dc.failures == [("n1", "HTTP 400")]
        dc.received.append(notice)

    dc.recover()
    dc.run(send)
    assert ([each.state for each in dc.received], dc.failures, dc.review()) == (["over"], [], [])
    assert "discarding a message, because HTTP 400: " in capfd.readouterr().err


@pytest.mark.parametrize(("asked_s", "waited_s"), [(300, 300), (1e30, MAX_PAUSE_MS // 1000)])
def test_a_receiver_gets_the_pause_that_it_asks_for(dc, asked_s, waited_s):
    dc.recover()
    dc.refused_review(pause_s=asked_s)
    dc.clock.sleep(waited_s - 1)
    assert (dc.review(), dc.failures) == ([], [("n1", "HTTP 503")])
    dc.clock.sleep(1)
    assert (dc.review(), dc.failures) == (BOTH, [])


def test_a_failure_lasts_without_messages_until_the_stored_webhook_changes(dc):
    def refuse(notice):
        raise Refused("HTTP 404")

    dc.recover()
    dc.run(refuse)
    assert (dc.review(), dc.failures) == ([], [("n1", "HTTP 404")])
    assert (dc.review(address="new"), dc.failures) == ([], [])


def test_an_open_case_is_repeated_only_for_a_receiver_that_needs_it(dc):
    dc.recover(pause_s=1)
    assert [dc.review(repeats=True), dc.review(), dc.review(repeats=True)] == [["problem"], [], ["problem"]]
    dc.clock.sleep(600)
    assert [dc.review(repeats=True), dc.review(), dc.review(repeats=True)] == [["over"], [], ["over"]]
    assert len({(each.incident, each.began_ms) for each in dc.received}) == 1


@pytest.mark.parametrize("delay_s", [0, 3_500])
def test_a_quick_recovery_fires_for_six_minutes_from_its_delivery_and_its_end_is_repeated(dc, delay_s):
    dc.recover()
    dc.refused_review(repeats=True)
    dc.clock.sleep(delay_s)
    assert dc.review(repeats=True) == ["problem", "update"]
    assert [each.at_ms for each in dc.received] == [dc.now_ms] * 2
    assert dc.minutes(12) == [["update"]] * 5 + [["over"]] * 6 + [[]]
    assert {each.subject.partition("] ")[2] for each in dc.received[1:]} == {"OVER: monitor of web failed on n1"}
    assert {each.at_ms - dc.received[0].at_ms for each in dc.received if each.state == "over"} == {360_000}


def test_an_alert_fires_anew_if_the_receiver_fails_before_it_may_have_notified(dc):
    dc.recover()
    dc.review(repeats=True)
    for _ in range(2):
        dc.clock.sleep(300)
        dc.refused_review(repeats=True)
    assert dc.minutes(6) == [["update"]] * 5 + [["over"]]


def test_a_failed_repeat_of_an_end_is_retried_so_that_its_warning_ends(dc):
    dc.recover()
    dc.review(repeats=True)
    dc.clock.sleep(700)
    dc.refused_review(repeats=True)
    assert (dc.minutes(2), dc.failures) == ([["over"], []], [])


def test_an_end_that_is_refused_for_good_is_not_repeated(dc):
    def refuse(notice):
        raise Refused("HTTP 404")

    dc.recover()
    dc.review(repeats=True)
    dc.run(refuse, repeats=True)
    assert dc.minutes(1) == [[]]


def test_the_members_are_awaited_before_a_message_is_sent_but_cannot_prevent_it(dc):
    def time_out(request):
        if isinstance(request, AwaitAttribute):
            sent_before.append(len(dc.received))
            return Updated(request_id=request.request_id, rc=Exit.TIMEOUT)
        return None

    sent_before, dc.node.on_request = [], time_out
    dc.recover()
    assert (dc.review(), sent_before) == (BOTH, [0])


def test_the_case_of_a_partition_without_quorum_is_ended_although_its_history_is_overwritten(dc, short_path):
    dc.review()
    of_majority, file = dict(dc.node.attributes), short_path / "cib.xml"
    file.write_bytes(dc.node.cib.replace(b'have-quorum="1"', b'have-quorum="0"'))
    dc.recover(pause_s=1)
    assert dc.review() == ["problem"]
    file.write_bytes(dc.node.cib)
    dc.node.attributes |= of_majority
    dc.log.unlink()
    dc.clock.sleep(60)
    assert [dc.review(), dc.review()] == [["over"], []]
    assert dc.received[0].incident == dc.received[1].incident


def test_a_power_cut_is_reported_whole_although_it_is_older_than_the_alert_and_the_look_back(dc):
    dc.write(None)
    dc.clock.sleep(3600)
    started_ms = dc.now_ms
    dc.clock.sleep(1200)
    read_ms = dc.now_ms
    dc.recover(cause=logged.RecoveryClusterRestarted(started_ms, ("n1",)))
    assert dc.review("team/new", since_ms=dc.now_ms) == []
    assert [dc.review(since_ms=read_ms), dc.review(since_ms=read_ms)] == [BOTH, []]
    assert (dc.received[-1].cause, dc.received[-1].duration_ms) == ("the whole cluster went down", 4_800_000)
