# SPDX-License-Identifier: GPL-2.0-or-later
"""An outcome ignores the order of independent calls, and nothing else about them."""

from tests.twins import scenario
from tests.twins.calls import Call, CallLog, describe

SCENARIO = scenario.parse("a/b", "about: Nothing happens.")


def call(subject, action, host, result="0", kind="resource", **values):
    return Call(0, host, {"kind": kind, "subject": subject, "action": action, **values}, 1, result)


def outcome(*calls):
    return list(describe(calls, SCENARIO))


def test_only_dependent_calls_keep_their_order():
    stop, start, other = call("app", "stop", "n1"), call("app", "start", "n2"), call("db", "start", "n1")
    assert outcome(stop, other, start) == outcome(other, stop, start) == ["app: stop n1, start n2", "db: start n1"]
    assert outcome(start, stop, other) != outcome(stop, start, other)


def test_parameters_results_and_repetitions_are_shown():
    fence = call("power", "off", "n1", "1", "fence", option_nodename="n2", option_plug="2")
    assert outcome(fence, fence) == ["fence n2: power off plug=2 -> 1, power off plug=2 -> 1"]
    assert outcome(call("app", "start", "n1", "", OCF_RESKEY_ip="a")) == ["app: start n1 ip=a -> no result"]


def test_a_monitor_is_shown_each_time_that_it_begins_to_fail():
    good, bad = call("app", "monitor", "n1"), call("app", "monitor", "n1", "7")
    assert outcome(good, bad, bad, good, bad) == ["app: monitor n1 -> 7, monitor n1 -> 7"]


def test_a_monitor_that_is_running_when_a_step_begins_belongs_to_that_step(tmp_path):
    for began, ended, action in (
        (99.0, 99.1, "monitor"), (99.8, 100.1, "start"), (99.9, 100.1, "monitor"), (100.2, 100.3, "stop"),
    ):  # fmt: skip
        (tmp_path / f"{began}-n1-1.begin").write_text(f"kind=resource\0subject=app\0action={action}\0directory=/\0")
        (tmp_path / f"{began}-n1-1.end").write_text(f"{ended} 7\n")
    assert [call.began for call in CallLog(tmp_path).of_step(100.0)] == [99.9, 100.2]


def test_with_repeats_a_retry_that_is_under_way_is_not_shown():
    repeating = scenario.parse("a/b", "about: It fails.\nrepeats: true")
    failed, running = (call("power", "off", "n1", result, "fence", option_nodename="n2") for result in ("1", ""))
    assert list(describe([failed, failed, running], repeating)) == ["fence n2: power off -> 1"]
    assert list(describe([running], repeating)) == ["fence n2: power off -> no result"]
