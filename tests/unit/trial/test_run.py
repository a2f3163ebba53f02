# SPDX-License-Identifier: GPL-2.0-or-later
"""A trial's phases, and what it leaves after a failure, a timeout or an interruption. No test gets a node fenced."""

import contextlib
import itertools
import os

import pytest
from lxml import etree

from ha.cib.language.history import UNIMPLEMENTED
from ha.cib.msg import Write, Written
from ha.client import resources
from ha.client.errors import ClientError
from ha.client.exit_codes import Exit
from ha.client.source import idle
from ha.client.trial.run import Trial
from ha.client.trial.settings import LEASE_S
from ha.crm.msg import FollowTrial, TrialResults
from tests.unit.trial.cluster import GROUP, X, running_cluster

VALIDATED = ["validate-all n1", "validate-all n2"]
TRIED = ["start n1", "monitor n1", "stop n1"]
START_AND_STOP = ["start x n1", "stop x n1"]
in_group = pytest.mark.parametrize("cluster", [GROUP], ids=["group"], indirect=True)


def listed(actions):
    return [f"{each.action} {each.node}" for each in actions]


@in_group
def test_a_trial_reports_each_action_disturbs_no_other_resource_and_leaves_nothing(cluster):
    trial, shown = cluster.trial(), []
    trial.run(on_action=shown.append)
    assert listed(shown) == VALIDATED + TRIED and shown == trial.actions
    assert all((each.result, each.output) == ("ok", f"output of {each.action}") for each in shown)
    assert (trial.setup.node, trial.setup.kept_stopped) == ("n1", ("z",))
    assert cluster.changes() == START_AND_STOP and cluster.is_as_before


@pytest.mark.heavy_repeats
@pytest.mark.parametrize(
    ("action", "node", "expected"),
    [("validate-all", "n2", []), ("start", "n1", ["start n1", "stop n1"]), ("monitor", "n1", TRIED)],
)
@in_group
def test_a_failed_action_fails_the_trial_and_is_cleaned_up(cluster, action, node, expected):
    cluster.node.exit_codes[f"{action} x {node}"] = 1
    trial = cluster.trial()
    text = f"{action} of x failed on {node}: cannot {action}\nx has failed the trial, and is stopped"
    assert cluster.failure(trial) == (Exit.ERROR, text)
    assert listed(trial.actions) == VALIDATED + expected
    assert [each.output for each in trial.actions if each.result == "failed"] == [f"output of {action}"]
    assert cluster.changes() == (START_AND_STOP if expected else []) and cluster.is_as_before


@in_group
def test_a_failed_stop_blocks_the_resource_until_a_cleanup(cluster):
    node = cluster.node
    node.exit_codes["stop x"] = 1
    code, text = cluster.failure()
    assert code == Exit.ERROR and text.startswith("stop of x failed on n1: cannot stop\nx is blocked on n1")
    node.clock.sleep(2 * LEASE_S)
    node.settle()
    with pytest.raises(ClientError, match="x is blocked on n1"):
        cluster.trial()
    with pytest.raises(ClientError, match="would be fenced"):
        resources.start(node.root, ["x"])
    assert cluster.changes() == START_AND_STOP

    node.exit_codes.clear()
    resources.cleanup(node.root, "x")
    assert cluster.is_as_before


def test_a_trial_runs_on_the_chosen_node_and_may_skip_the_validation(cluster):
    cluster.trial(on="n2").run(validate=False)
    assert cluster.node.calls == ["start x n2", "monitor x n2", "stop x n2"]


@pytest.mark.parametrize("score", ["0", "-INFINITY"])
def test_a_failed_probe_counts_only_on_a_node_that_may_run_the_resource(short_path, score):
    def probe_after_the_lock():
        if cluster.waits == 2:
            cib = etree.fromstring(cluster.node.cib)
            etree.strip_elements(cib.find("status/node_state[@id='n2']"), "lrm")
            cluster.node.cib = etree.tostring(cib)
            cluster.node.settle()

    with running_cluster(short_path, X, f'<rsc_location id="l" rsc="x" node="n2" score="{score}"/>') as cluster:
        cluster.node.exit_codes["probe x n2"], cluster.on_wait = 1, probe_after_the_lock
        if score == "0":
            assert "probe of x failed on n2" in cluster.failure()[1]
        else:
            cluster.trial().run()
        assert "probe x n2" in cluster.node.calls and ("start x n1" in cluster.changes()) == (score != "0")


def test_no_trial_begins_in_a_cluster_that_only_retries(cluster, monkeypatch):
    monkeypatch.setattr(idle, "STALLED_AFTER_S", -1)
    cluster.node.retries = ("fencing of n3 fails",)
    assert "fencing of n3 fails" in cluster.failure(Trial(cluster.node.root, "x", timeout_s=20))[1]
    assert cluster.is_as_before


@in_group
def test_a_refused_trial_writes_nothing(cluster):
    before = cluster.node.cib
    assert cluster.failure(cluster.trial(on="n2"))[0] == Exit.UNSATISFIED
    assert cluster.node.cib == before


def test_a_trial_does_not_run_on_a_file(cluster, tmp_path, monkeypatch):
    (file := tmp_path / "cib.xml").write_bytes(cluster.node.cib)
    monkeypatch.setenv("CIB_file", str(file))
    assert cluster.failure()[0] == Exit.UNIMPLEMENTED
    assert file.read_bytes() == cluster.node.cib


def test_a_validation_that_cannot_run_is_skipped_with_its_reason(short_path):
    nodes, standing = ("n1", "n2", "n3", "n4"), {"n3": {"maintenance": "true"}}
    with running_cluster(short_path, nodes=nodes, down=["n4"], transient=standing) as cluster:
        cluster.node.exit_codes["validate-all x"] = UNIMPLEMENTED
        (trial := cluster.trial(on="n1")).run()
    assert {each.node: each.reason for each in trial.actions if each.result == "skipped"} == {
        "n1": "the agent does not have this action", "n2": "the agent does not have this action",
        "n3": "the node is in maintenance", "n4": "the node is offline",
    }  # fmt: skip


def test_the_stock_agent_nginx_is_tried_without_its_validation(cluster):
    cib = etree.fromstring(cluster.node.cib)
    cib.find(".//primitive[@id='x']").attrib.update({"provider": "heartbeat", "type": "nginx"})
    cluster.node.cib, cluster.node.exit_codes["validate-all x"] = etree.tostring(cib), 2
    (trial := cluster.trial()).run()
    assert {each.result for each in trial.actions if each.action == "validate-all"} == {"skipped"}


def test_nothing_starts_while_a_validation_hangs(cluster):
    def without_results(request):
        if isinstance(request, FollowTrial) and request.node == "n2":
            cluster.node.clock.sleep(5)
            return TrialResults(request_id=request.request_id)
        return None

    cluster.node.on_request = without_results
    code, text = cluster.failure()
    assert code == Exit.TIMEOUT and "no result of the validation has come from n2" in text
    assert cluster.changes() == [] and cluster.is_as_before


def test_a_trial_whose_node_stops_reporting_has_not_passed(cluster):
    def silent_after_the_start(request):
        if isinstance(request, FollowTrial) and "stop x n1" in cluster.node.calls:
            return TrialResults(request_id=request.request_id, failure="the crmd is down")
        return None

    cluster.node.on_request = silent_after_the_start
    assert "incomplete: n1 has reported no stop of x" in cluster.failure()[1]
    assert cluster.is_as_before


def test_a_start_may_take_longer_than_the_lease(cluster):
    cluster.busy_s = 2 * LEASE_S
    cluster.trial().run(validate=False)
    assert cluster.busy_s == 0, "the resource was stopped during its start"
    assert cluster.changes() == START_AND_STOP and cluster.is_as_before


def test_a_start_that_outlasts_the_timeout_is_stopped(cluster):
    cluster.busy_s = 3600
    code, text = cluster.failure(cluster.trial(timeout_s=5))
    assert code == Exit.TIMEOUT and "still busy after 5 s" in text
    assert cluster.changes() == START_AND_STOP and cluster.is_as_before


def test_a_trial_that_is_interrupted_in_any_wait_stops_the_resource(cluster):
    def interrupt():
        if cluster.waits == at:
            raise KeyboardInterrupt

    cluster.on_wait = interrupt
    for at in itertools.count(1):
        cluster.waits = 0
        cluster.node.forget_calls()
        try:
            cluster.trial().run(validate=False)
            break
        except KeyboardInterrupt:
            assert cluster.changes() in ([], START_AND_STOP) and cluster.is_as_before, at
    assert at > 4


def test_a_trial_whose_terminal_is_gone_stops_the_resource(cluster):
    def show(action):
        raise BrokenPipeError

    with pytest.raises(BrokenPipeError):
        cluster.trial().run(validate=False, on_action=show)
    assert cluster.changes() == START_AND_STOP and cluster.is_as_before


@pytest.mark.parametrize("lost", [1, 2], ids=["lock", "start"])
def test_a_write_that_takes_effect_without_a_confirmation_is_undone(cluster, lost):
    writes = itertools.count(1)

    def unconfirmed(request):
        if isinstance(request, Write) and next(writes) == lost:
            cluster.node.answer(request)
            return Written(request_id=request.request_id, outcome="unknown", reason="the DC is lost")
        return None

    cluster.node.on_request = unconfirmed
    assert "the DC is lost" in cluster.failure()[1]
    assert not cluster.is_running and cluster.is_as_before


def kill_when(cluster, is_due):
    """Leave the cluster as it was at the first wait of a trial at which `is_due` held."""
    seen = []
    cluster.on_wait = lambda: is_due() and seen.append(cluster.node.cib)
    with contextlib.suppress(ClientError):
        cluster.trial().run(validate=False)
    cluster.node.cib, cluster.on_wait = seen[0], lambda: None
    cluster.node.forget_calls()


def end_the_process(cluster):
    cluster.node.cib = cluster.node.cib.replace(f"pid={os.getpid()} ".encode(), b"pid=999999999 ")


def enable(cluster):
    """Enable x with a tool that knows nothing of trials."""
    cluster.node.cib = cluster.node.cib.replace(b'id="x-m-target-role" name="target-role"', b'id="r" name="other"')


def test_the_cluster_stops_the_resource_of_a_killed_trial_when_the_lease_expires(cluster):
    kill_when(cluster, lambda: cluster.is_running)
    for seconds, expected in ((LEASE_S - 1, []), (1, ["stop x n1"])):
        cluster.node.clock.sleep(seconds)
        cluster.node.settle()
        assert cluster.changes() == expected


def test_a_second_trial_takes_over_only_when_the_first_ones_process_is_gone(cluster):
    kill_when(cluster, lambda: cluster.is_running)
    with pytest.raises(ClientError, match=f"on trial, by process {os.getpid()} on n1"):
        cluster.trial()
    end_the_process(cluster)
    cluster.trial().run(validate=False)
    assert cluster.changes() == ["stop x n1", *START_AND_STOP] and cluster.is_as_before


def test_a_resource_that_was_enabled_after_a_killed_trial_is_not_tried(cluster):
    kill_when(cluster, lambda: cluster.is_running)
    end_the_process(cluster)
    enable(cluster)
    cluster.failure(trial := cluster.trial())
    assert trial.actions == [] and cluster.changes() == []


def test_the_failure_in_a_killed_trial_does_not_fail_the_next(cluster):
    cluster.node.exit_codes["start x"] = 1
    kill_when(cluster, lambda: b"fail-count" in cluster.node.cib)
    end_the_process(cluster)
    cluster.node.exit_codes.clear()
    cluster.trial().run(validate=False)
    assert cluster.changes() == START_AND_STOP and cluster.is_as_before


def test_a_trial_whose_settings_were_removed_starts_nothing(cluster):
    before = cluster.node.cib
    _, text = cluster.failure(on_action=lambda action: setattr(cluster.node, "cib", before))
    assert "another change has ended the trial of x" in text
    assert cluster.changes() == [] and cluster.is_as_before


def test_a_resource_that_another_tool_enables_meanwhile_is_not_reported_as_stopped(cluster):
    assert "x has not stopped on n1" in cluster.failure(validate=False, on_action=lambda action: enable(cluster))[1]
    assert cluster.changes() == ["start x n1"]
