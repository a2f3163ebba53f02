# SPDX-License-Identifier: GPL-2.0-or-later
"""The records of `ha status`, its exit codes, and its text on narrow terminals and for large clusters."""

import json
import re

import pytest
from click.testing import CliRunner

from ha.apphbd.msg import ClientLine
from ha.cli.ha.root_group import main as ha
from ha.cli.ha.start import status_options
from ha.cli.render.screen import Screen
from ha.cli.render.status import status_lines
from ha.client.status.from_cib import status_of
from ha.client.status.local import down_workers
from ha.pe.view import view_of
from ha.rmd.msg import WorkerLine
from tests.unit.pe.small_cib import NOW, cib, primitive, running

A, B = primitive("a"), primitive("b")
CLONE = f'<clone id="as">{A}</clone>'
ON_N1 = [running("a", "n1")]
STOPPED = {"target-role": "Stopped"}


def status(**parts):
    return status_of(view_of(cib(**parts), NOW))


def rule(attribute, value):
    expression = f'<expression id="e" attribute="{attribute}" operation="ne" value="{value}"/>'
    return f'<rsc_location id="l" rsc="as"><rule id="r" score="-INFINITY">{expression}</rule></rsc_location>'


def test_a_cloned_primitive_is_listed_once_with_all_its_nodes():
    (record,) = status(resources=CLONE, history=[running("a", "n1"), running("a", "n2")]).resources
    assert (record.id, record.state, record.nodes, record.parent) == ("a", "started", ("n1", "n2"), "as")


@pytest.mark.parametrize(
    ("parts", "passes"),
    [
        ({"resources": A}, True),
        ({"resources": A + B}, False),
        ({"resources": A + primitive("b", meta=STOPPED)}, True),
        ({"resources": f'<group id="g">{A}{B}</group>'}, False),
        ({"resources": f'<group id="g">{A}{primitive("b", meta=STOPPED)}{primitive("c")}</group>'}, True),
        ({"resources": A, "lost": ["n2"]}, False),
        ({"resources": CLONE}, False),
        ({"resources": CLONE, "transient": {"n2": {"standby": "on"}}}, True),
        ({"resources": CLONE, "constraints": '<rsc_location id="l" rsc="as" node="n2" score="-INFINITY"/>'}, True),
        ({"resources": CLONE, "constraints": rule("#uname", "n1")}, True),
        ({"resources": CLONE, "constraints": rule("pingd", "1"), "transient": {"n1": {"pingd": "1"}}}, False),
        (
            {
                "resources": CLONE + B, "history": [*ON_N1, running("b", "n1")],
                "constraints": '<rsc_colocation id="w" rsc="as" with-rsc="b" score="INFINITY"/>',
            },
            True,
        ),
    ],
)  # fmt: skip
def test_the_check_fails_only_for_wanted_resources_that_are_missing(parts, passes):
    found = status(**{"history": ON_N1, **parts})
    assert found.passes_check is passes
    assert any(problem.severity == "error" for problem in found.problems) is not passes


@pytest.mark.parametrize(("end", "is_named"), [("2000-01-01 00:00:00Z", False), ("2999-01-01 00:00:00Z", True)])
def test_a_move_is_named_until_its_lifetime_ends(end, is_named):
    move = (
        '<rsc_location id="cli-prefer-a" rsc="a"><rule id="r" score="INFINITY" boolean-op="and">'
        '<expression id="e" attribute="#uname" operation="eq" value="n1"/>'
        f'<date_expression id="d" operation="lt" end="{end}"/></rule></rsc_location>'
    )
    problems = status(resources=A, history=ON_N1, constraints=move).problems
    assert any("a was moved to n1" in problem.text for problem in problems) is is_named


def test_only_check_changes_the_exit_code(tmp_path, monkeypatch):
    (tmp_path / "cib.xml").write_bytes(cib(resources=A, options={"cluster-name": "demo"}))
    monkeypatch.setenv("CIB_file", str(tmp_path / "cib.xml"))
    assert CliRunner().invoke(ha, ["status"]).exit_code == 0
    result = CliRunner().invoke(ha, ["status", "--check", "--output-as", "json"])
    record = json.loads(result.output)
    assert (result.exit_code, record["cluster"], record["quorum"], record["dc"]) == (1, "demo", True, "n1")
    assert record["resources"][0].items() >= {"id": "a", "state": "stopped", "nodes": []}.items()
    assert {
        "severity": "error", "text": "a is not running", "remedy": "to see why: ha explain a",
        "code": "resource-not-running", "subjects": ["a"], "id": "resource-not-running:a",
    } in record["problems"]  # fmt: skip


@pytest.mark.parametrize(
    ("line", "options"),
    [
        ("status", {}), ("status --check --output-as json", {"check": True, "as_json": True}),
        ("status --check --strict", {"check": True, "strict": True}),
        ("status --watch", None), ("status --output-as", None), ("status json", None), ("explain", None), ("", None),
    ],
)  # fmt: skip
def test_simple_calls_need_no_option_parser(line, options):
    assert status_options(line.split()) == options


def test_workers_that_should_run_are_down():
    states = {"lrmd": "FATAL", "attrd": "STOPPED", "pengine": "STOPPED", "mine": "STOPPED", "cib": "RUNNING"}
    workers = [WorkerLine(worker=name, pid=0, state=state, restarts=0, ready_ms=0) for name, state in states.items()]
    hung = ClientLine(module="cib", pid=1, interval_ms=1, deadline_ms=1, silent_ms=9, state="hung")
    assert down_workers(workers, [hung], is_dc=False) == {"lrmd": "down", "attrd": "stopped", "cib": "hung"}
    assert "pengine" in down_workers(workers, [], is_dc=True)


@pytest.mark.parametrize("width", [20, 41, 80])
def test_a_large_cluster_fits_the_terminal_and_shows_what_is_wrong(width):
    nodes = [f"node-{number}" for number in range(32)]
    names = [f"resource-with-a-long-name-{number}" for number in range(100)]
    history = [running(name, nodes[0]) for name in names[:-1]] + [running("a", node) for node in nodes[1:]]
    found = status(nodes=nodes, resources=CLONE + "".join(map(primitive, names)), history=history)
    plain = list(status_lines(found, Screen(width)))
    assert max(map(len, plain)) <= width
    text = "".join("".join(plain).split())
    assert names[-1] in text and names[5] not in text and "only31of32instancesofa" in text
    coloured = list(status_lines(found, Screen(width, colour=True)))
    assert coloured != plain and [re.sub("\x1b\\[[0-9;]*m", "", line) for line in coloured] == plain
    assert names[5] in "".join(status_lines(found, Screen(), full=True))
