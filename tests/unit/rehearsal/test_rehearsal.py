# SPDX-License-Identifier: GPL-2.0-or-later
"""Rehearsals of files, without a cluster."""

from __future__ import annotations

import json
import time

import pytest
from click.testing import CliRunner
from msgspec.structs import replace

from ha.cli.ha.root_group import main
from ha.client import configuration
from ha.client.forecast.baseline import settle
from ha.client.rehearsal.cases import Fault, Stage, resource_faults
from ha.client.rehearsal.expectations import judge_line, losses_of
from ha.client.rehearsal.model import Recovery
from ha.client.rehearsal.run import rehearse
from ha.client.rehearsal.source import read_source
from ha.pe.simulate.edited_cib import EditedCib, Result
from ha.root import Root
from tests.marking import marked
from tests.random_forms import random_form

NOW_S = int(time.time())
NODES = ("n1", "n2", "n3")
DUMMY = {"agent": "ocf:heartbeat:Dummy", "monitor": "10s"}
ONLY_ON_N1 = [{"location": {"resource": "web", "node": node, "score": "-INFINITY"}} for node in NODES[1:]]


def power(hosts="n1 n2 n3", **params):
    return {"agent": "stonith:fence_imaginary", "params": {"pcmk_host_list": hosts, **params}}


NOT_N3 = {"devices": {"power": power("n1 n2")}}


def sections(nodes=NODES, **given):
    """By default, `web` prefers n1, and one device fences every node."""
    return {
        "nodes": {node: {} for node in nodes},
        "fencing": {"devices": {"power": power()}},
        "resources": {"web": DUMMY},
        **given,
        "constraints": [{"location": {"resource": "web", "node": "n1", "score": 100}}, *given.get("constraints", ())],
    }


@pytest.fixture
def source_of(short_path):
    return lambda data: read_source(Root.choose(str(short_path)), form_of(data))


def form_of(data):
    return configuration.parse_form(json.dumps(data).encode(), "test.yaml")


@pytest.fixture
def play(source_of):
    def played(*nodes, fail="", settings=None, **given):
        source = source_of(sections(**given))
        baseline = settle(source.cib, replace(source.settings, **(settings or {})), NOW_S)
        return Stage(baseline).play(Fault(nodes, fail))

    return played


class PoolInThisProcess:
    """Plays the cases like `Pool`, without starting interpreters."""

    def __init__(self, workers):
        pass

    def close(self):
        pass

    def settle(self, source, now_s):
        return settle(source.cib, source.settings, now_s)

    def play(self, baseline, faults):
        return map(Stage(baseline).play, faults)


@pytest.fixture
def command(short_path, monkeypatch):
    monkeypatch.setattr("ha.client.rehearsal.run.Pool", PoolInThisProcess)

    def run(content, *options):
        file = short_path / "cluster"
        file.write_bytes(content if isinstance(content, bytes) else json.dumps(content).encode())
        return CliRunner().invoke(main, ["rehearse", "--root", str(short_path), "--file", str(file), *options])

    return run


def of(case, resource="web"):
    return next((each for each in case.outcomes if each.resource == resource), None)


def why(case, resource="web"):
    return " ".join(reason.text for reason in of(case, resource).reasons)


def test_the_bound_follows_the_longest_chain(play):
    slow = {"agent": DUMMY["agent"], "operations": [{"name": "start", "timeout": "50s"}]}
    resources = {"web": {"group": {"a": DUMMY, "b": slow}}, "other": DUMMY}
    case = play("n1", resources=resources, constraints=[{"colocation": {"resource": "other", "with": "web"}}])
    assert [of(case, name).result for name in ("a", "b", "other")] == ["moved"] * 3
    assert case.recovery == of(case, "b").recovery == Recovery(132_000, 2_000, 60_000, 70_000)
    assert of(case, "other").recovery.actions_ms == 20_000
    assert (case.fenced, case.is_problem) == (("n1",), False)


def test_a_short_fencing_timeout_shortens_the_bound(play):
    assert play("n1", options={"fencing-timeout": "5s"}).recovery == Recovery(27_000, 2_000, 5_000, 20_000)


@pytest.mark.parametrize(
    ("devices", "options", "fencing_ms"),
    [
        ({"power": power()}, {}, 120_000),
        ({"power": power(pcmk_action_limit=2)}, {}, 60_000),
        ({"power": power(pcmk_action_limit=-1)}, {}, 60_000),
        ({"power": power("n1 n3"), "other": power("n2")}, {}, 60_000),
        ({"power": power()}, {"concurrent-fencing": False}, 120_000),
    ],
)
def test_two_nodes_wait_for_each_other_at_a_shared_device(play, devices, options, fencing_ms):
    case = play("n1", "n2", fencing={"devices": devices}, options={"no-quorum-policy": "ignore", **options})
    assert of(case).recovery.fencing_ms == fencing_ms


def test_measured_times_come_from_the_status(source_of):
    source = source_of(sections())
    idle = settle(source.cib, source.settings, NOW_S).cib
    assert Stage(settle(idle, source.settings, NOW_S)).play(Fault(("n1",))).recovery.measured_ms is None
    recorded = idle.replace(b'"crm_simulate"', b'"crmd"').replace(b'exec-time="0"', b'exec-time="700"')
    assert of(Stage(settle(recorded, source.settings, NOW_S)).play(Fault(("n1",)))).recovery.measured_ms == 700


def test_an_old_history_without_node_names_converges(source_of, short_path):
    source = source_of(sections())
    probe = '<lrm_rsc_op id="web_monitor_0" operation="monitor" interval="0" call-id="1" op-status="0" rc-code="7"/>'
    history = f'<lrm><lrm_resources><lrm_resource id="web">{probe}</lrm_resource></lrm_resources></lrm>'
    old = source.cib.replace(b'"crm_simulate"/>', f'"old">{history}</node_state>'.encode())
    assert old != source.cib
    baseline = settle(read_source(Root.choose(str(short_path)), old).cib, source.settings, NOW_S)
    assert (baseline.warnings, baseline.resources[-1].nodes) == ((), ("n1",))


def test_a_changed_parameter_restarts_a_resource_once(source_of):
    source = source_of(sections(resources={"web": {**DUMMY, "params": {"state": "/old"}}}))
    idle = settle(source.cib, source.settings, NOW_S).cib
    digest = b'op-force-restart=" state " op-restart-digest="0123"'
    changed = idle.replace(b'"/old"', b'"/new"').replace(b'id="web_last_0"', b'id="web_last_0" ' + digest)
    baseline = settle(changed, source.settings, NOW_S)
    assert baseline.warnings == ()
    assert "1 of its resources" in baseline.assumptions[0]


def test_a_stopped_resource_names_its_constraint(play):
    case = play("n1", constraints=ONLY_ON_N1)
    assert (of(case).result, of(case).recovery, case.is_problem) == ("stopped", None, True)
    assert "location-web-n2" in why(case)
    assert "offline" not in why(case)


def test_the_lost_node_s_own_instances_and_devices_are_no_problem(play):
    bans = [{"location": {"resource": "power", "node": node, "score": "-INFINITY"}} for node in ("n1", "n3")]
    devices = {"power": power("n1 n3"), "second": power("n2")}
    case = play("n2", resources={"web": {**DUMMY, "clone": {}}}, fencing={"devices": devices}, constraints=bans)
    assert (of(case).result, of(case, "power").result, case.is_problem) == ("reduced", "stopped", False)


def test_a_clone_that_loses_its_last_instance_is_a_problem(play):
    case = play("n1", resources={"web": {**DUMMY, "clone": {}}}, constraints=ONLY_ON_N1)
    assert (of(case).result, case.is_problem) == ("stopped", True)


@pytest.mark.parametrize("options", [{}, {"maintenance-mode": True}])
def test_a_node_that_cannot_be_fenced_is_a_problem_even_if_it_runs_nothing(play, options):
    case = play("n3", fencing={"devices": {"power": power("n1 n2")}}, options=options)
    assert (case.outcomes, list(case.unfenceable), case.is_problem) == ((), ["n3"], True)


def test_disarmed_fencing_also_blocks_the_fencing_after_a_failure(play):
    web = {**DUMMY, "monitor": {"interval": "10s", "on-fail": "fence"}}
    case = play("n1", fail="web", resources={"web": web}, options={"fencing-disarmed-until": 2**39})
    assert (of(case).result, case.fenced, list(case.unfenceable)) == ("blocked", (), ["n1"])


@pytest.mark.parametrize(("grace", "result"), [("auto", "blocked"), ("3s", "blocked"), ("0", "moved")])
def test_without_fencing_a_blocked_failure_holds_what_is_ordered_before_it(source_of, grace, result):
    resources = {"web": DUMMY, "app": {**DUMMY, "monitor": {"interval": "10s", "on-fail": "block"}}}
    constraints = [
        {"location": {"resource": "app", "node": "n1", "score": 100}},
        {"order": {"first": "web", "then": "app"}},
    ]
    options = {"stonith-enabled": False, "takeover-grace": grace}
    source = source_of(sections(resources=resources, constraints=constraints, options=options))
    cib = EditedCib(settle(source.cib, source.settings, NOW_S).cib)
    history = cib.histories(cib.node_state("n1"))["app"]
    cib.record(history, Result("app", "monitor", 10_000, "n1", 7, 0, None))
    case = Stage(settle(cib.text(), source.settings, NOW_S)).play(Fault(("n1",)))
    assert (of(case).result, case.is_problem) == (result, result == "blocked")


def test_the_installed_agent_s_host_check_counts_in_the_bound(play, short_path):
    agent = Root.choose(str(short_path)).path("/usr/sbin/fence_listing")
    agent.parent.mkdir(parents=True)
    parts = '<parameter name="plug"/><action name="reboot"/><action name="list"/>'
    agent.write_text(f"#!/bin/sh\necho '<resource-agent name=\"fence_listing\">{parts}</resource-agent>'\n")
    agent.chmod(0o755)
    assert play("n1", fencing={"devices": {"power": {"agent": "stonith:fence_listing"}}}).recovery.fencing_ms == 120_000


def test_another_instance_is_promoted(play):
    case = play("n1", resources={"web": {"agent": "ocf:test:absent", "promotable": {"notify": True}}})
    assert (of(case).result, of(case).promoted_before, of(case).promoted_after) == ("promoted", ("n1",), ("n2",))


@pytest.mark.parametrize(
    ("given", "text"),
    [
        ({"fencing": {"devices": {"power": power("n2 n3")}}}, "no fence device covers it"),
        (
            {"constraints": [{"location": {"resource": "power", "node": n, "score": "-INFINITY"}} for n in NODES[1:]]},
            "no remaining node can use",
        ),
        ({"options": {"fencing-disarmed-until": 2**39}}, "disarmed"),
        ({"nodes": NODES[:2], "fencing": {}, "options": {"stonith-watchdog-timeout": "30s"}}, "its watchdog"),
        ({"options": {"stonith-enabled": False, "no-quorum-policy": "freeze"}}, "would not stop it by itself"),
    ],
)
def test_recovery_is_blocked_while_the_node_may_run_resources(play, given, text):
    case = play("n1", resources={"web": DUMMY, "db": {**DUMMY, "clone": {"notify": True}}}, **given)
    assert (of(case).result, of(case).after, case.fenced, case.is_problem) == ("blocked", (), (), True)
    assert text in why(case)
    assert not any("busy" in note for note in case.notes)


@pytest.mark.parametrize(
    ("given", "fencing_ms"),
    [
        ({"nodes": NODES[:2]}, 70_000),
        ({"fencing": {"devices": {"power": {**power(), "meta": {"provides": "unfencing"}}}}}, 60_000),
        ({"fencing": {"devices": {"power": power(pcmk_delay_max="5s", pcmk_reboot_timeout="10s")}}}, 15_000),
        ({"fencing": {}, "options": {"stonith-watchdog-timeout": "30s"}}, 30_000),
        ({"fencing": {}, "options": {"stonith-enabled": False}}, 23_500),
        ({"fencing": {}, "options": {"stonith-enabled": False, "takeover-grace": "7s"}}, 7_000),
    ],
)
def test_the_wait_before_recovery(play, given, fencing_ms):
    case = play("n1", **given)
    assert (of(case).result, of(case).recovery.fencing_ms) == ("moved", fencing_ms)
    assert not case.is_problem


@pytest.mark.parametrize(
    ("lost", "given", "has_quorum", "result"),
    [
        (("n2", "n3"), {}, False, "stopped"),
        (("n2", "n3"), {"options": {"no-quorum-policy": "freeze"}}, False, None),
        (("n1", "n2"), {"options": {"no-quorum-policy": "ignore"}}, False, "moved"),
        (("n2", "n3"), {"options": {"no-quorum-policy": "suicide"}}, False, "stopped"),
        (("n2", "n3"), {"settings": {"votes": {"n1": 3, "n2": 1, "n3": 1}}}, True, None),
        (NODES, {}, False, "stopped"),
        (("n2",), {"nodes": NODES[:2]}, True, None),
        (("n2",), {"nodes": NODES[:2], "options": {"stonith-enabled": False}}, False, None),
        (
            ("n2",),
            {"nodes": NODES[:2], "options": {"stonith-enabled": False}, "settings": {"has_tie_breaker": True}},
            True,
            None,
        ),
    ],
)
def test_quorum(play, lost, given, has_quorum, result):
    case = play(*lost, **given)
    assert (case.has_quorum, of(case) and of(case).result) == (has_quorum, result)


@pytest.mark.parametrize(
    ("web", "result", "fenced"),
    [
        ({}, "restarted", ()),
        ({"meta": {"migration-threshold": 1}}, "moved", ()),
        ({"monitor": {"interval": "10s", "on-fail": "ignore"}}, None, ()),
        ({"monitor": {"interval": "10s", "on-fail": "stop"}}, "stopped", ()),
        ({"monitor": {"interval": "10s", "on-fail": "block"}}, "blocked", ()),
        ({"monitor": {"interval": "10s", "on-fail": "standby"}}, "moved", ()),
        ({"monitor": {"interval": "10s", "on-fail": "fence"}}, "moved", ("n1",)),
        ({"monitor": {"interval": "10s", "enabled": False}}, "blocked", ()),
    ],
)
def test_the_failure_of_a_resource(play, web, result, fenced):
    case = play("n1", fail="web", resources={"web": {**DUMMY, **web}})
    assert (of(case) and of(case).result, case.fenced) == (result, fenced)
    if result == "restarted":
        assert case.recovery == Recovery(70_000, 30_000, 0, 40_000)


@pytest.mark.heavy_repeats
@pytest.mark.parametrize("seed", marked(pytest.mark.heavy, range(8), but=[0, 1]))
def test_an_excerpt_gives_the_same_case_as_the_whole_cib(source_of, seed):
    data = {**random_form(seed, NODES), "fencing": {"devices": {"power": power()}}}
    data["options"]["placement-strategy"] = "default"
    data["defaults"]["resource"]["migration-threshold"] = 1 + seed % 2
    source = source_of(data)
    baseline = settle(source.cib, source.settings, NOW_S)
    quick, whole, faults = Stage(baseline), Stage(baseline, use_excerpts=False), list(resource_faults(baseline))
    assert faults
    assert list(map(quick.play, faults)) == list(map(whole.play, faults))


@pytest.mark.parametrize(
    ("line", "violated"),
    [
        ({"lose": "any-node", "running": "web", "within": "82s"}, []),
        ({"lose": "any-node", "running": "web", "within": "81s"}, ["lose n1"]),
        ({"lose": "N1"}, []),
        ({"lose": ["n3", "n2"], "running": "web"}, ["lose n2, n3"]),
        ({"lose": ["n1", "any-node"], "running": "web"}, ["lose n1, n2", "lose n1, n3"]),
        ({"lose": "n2", "running": "idle"}, ["lose n2"]),
    ],
)
def test_expect_lines(source_of, line, violated):
    resources = {"web": DUMMY, "idle": {**DUMMY, "meta": {"target-role": "Stopped"}}}
    source = source_of(sections(resources=resources, expect=[line]))
    baseline = settle(source.cib, source.settings, NOW_S)
    cases = {nodes: Stage(baseline).play(Fault(nodes)) for nodes in losses_of(source.expectations[0], NODES)}
    verdict = judge_line(source.expectations[0], NODES, baseline.resources, cases)
    assert ([each.case for each in verdict.violations], verdict.passed) == (violated, not violated)


@pytest.mark.parametrize(
    ("content", "options", "code", "text"),
    [
        (sections(), ["--lose", "2"], 0, "lose n1, n2: PROBLEM"),
        (sections(constraints=ONLY_ON_N1), [], 1, "does not recover fully from the loss of n1"),
        (sections(constraints=ONLY_ON_N1, expect=[{"lose": "n2"}]), [], 0, "every expect line holds"),
        (sections(fencing=NOT_N3), [], 1, "remedy: check the devices"),
        (sections(fencing=NOT_N3, expect=[{"lose": "any-node", "running": "web"}]), [], 1, "n3: n3 cannot be fenced"),
        (sections(fencing=NOT_N3, expect=[{"lose": "n1", "running": "web"}]), [], 0, "every expect line holds"),
        (sections(fencing={}), [], 1, "there is no fence device"),
        (sections(expect=[{"lose": "n4"}]), [], 78, "node 'n4' is not configured"),
        (sections(expect=[{"lose": "n1", "running": "wep"}]), [], 78, "did you mean 'web'"),
        (sections([f"n{n}" for n in range(32)]), ["--lose", "3"], 64, "5488 cases; the limit is 2000"),
        ({"resources": {"web": DUMMY}}, [], 78, "no nodes"),
        (b"<resources/>", [], 65, "expected a <cib>"),
        (b"<cib><configuration>", [], 65, "ha: "),
    ],
)
def test_exit_codes(command, content, options, code, text):
    result = command(content, *options)
    assert (result.exit_code, text in result.output) == (code, True), result.output


def test_each_warning_is_also_a_problem_with_a_code(command):
    nowhere = [{"location": {"resource": "web", "node": node, "score": "-INFINITY"}} for node in NODES]
    report = json.loads(command(sections(constraints=nowhere), "--output-as", "json").stdout)
    assert [each["text"] for each in report["problems"]] == report["warnings"]
    assert [each["id"] for each in report["problems"]] == ["input-warning", "never-started:web"]


def test_a_bare_xml_configuration_is_rehearsed_like_its_yaml(command, source_of):
    cib = source_of(sections()).cib
    xml = cib[cib.index(b"<configuration") : cib.index(b"<status")]
    from_xml, from_yaml = (json.loads(command(each, "--output-as", "json").stdout) for each in (xml, sections()))
    assert from_xml["cases"] == from_yaml["cases"]
    assert [case["name"] for case in from_xml["cases"]][:3] == ["lose n1", "lose n2", "lose n3"]


@pytest.mark.heavy
def test_worker_processes_give_the_same_cases(short_path, source_of):
    root, source = Root.choose(str(short_path)), source_of(sections())
    cases = rehearse(root, form_of(sections()), workers=2).cases
    baseline = settle(source.cib, source.settings, NOW_S)
    faults = [*(Fault((node,)) for node in NODES), *resource_faults(baseline)]
    assert list(cases) == list(map(Stage(baseline).play, faults))
