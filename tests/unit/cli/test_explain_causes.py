# SPDX-License-Identifier: GPL-2.0-or-later
"""`ha explain` names the root cause that keeps a resource from running, and its remedy."""

import json

import pytest
from click.testing import CliRunner

from ha.cli.ha.root_group import main as ha
from ha.client.explanation import explain_cib
from tests.unit.pe.small_cib import NOW, absent, cib, operation, primitive, running

BOTH = ["n1", "n2"]
A, B, C = map(primitive, "abc")
STOPPED = {"target-role": "Stopped"}
FENCER = '<primitive id="fencer" class="stonith" type="external/ssh"/>'
FENCING = {"stonith-enabled": "true"}
NEEDS_CPU = '<utilization id="u"><nvpair id="u-c" name="cpu" value="4"/></utilization></primitive>'
PROMOTABLE = '<meta_attributes id="p"><nvpair id="p-p" name="promotable" value="true"/></meta_attributes>'


def order(first, then, more=""):
    return f'<rsc_order id="{first}-{then}" first="{first}" then="{then}" {more}/>'


def bans(resource, prefix="no"):
    return "".join(
        f'<rsc_location id="{prefix}-{resource}-on-{n}" rsc="{resource}" node="{n}" score="-INFINITY"/>' for n in BOTH
    )


def failed(resource, task, rc, more=""):
    wanted = 7 if task == "monitor" else 0
    name = f"{resource}_last_failure_0"
    history = [{n: {resource: operation(resource, task, n, rc=rc, wanted=wanted, name=name, more=more)}} for n in BOTH]
    counts = {n: {f"fail-count-{resource}#start_0": "INFINITY"} for n in BOTH if task == "start"}
    return {"history": history, "transient": counts}


def on_both(**attributes):
    return dict.fromkeys(BOTH, attributes)


CASES = [
    (cib(resources=A, options=FENCING), "there is no fence device", "ha fencing add"),
    (cib(resources=A, quorum=False, down=["n2"]), "no quorum", "go-on-without n2"),
    (
        cib(resources=A + FENCER, options=FENCING, lost=["n2"], history=[running("a", "n2")]),
        "node n2 is unclean", "ha fencing confirm n2",
    ),
    (cib(resources=A + FENCER, options=FENCING, quorum=False, down=["n2"]), "has no quorum", "missing nodes"),
    (
        cib(resources=A + primitive("b", meta=STOPPED), constraints=order("b", "a", 'symmetrical="false"')),
        "depends on b; b is disabled", "ha resource start b",
    ),
    (cib(resources=A, transient=on_both(standby="on")), "on n1: the node is in standby", "ha node online n1"),
    (cib(resources=primitive("a", meta=STOPPED)), "a is disabled", "ha resource start a"),
    (cib(resources=primitive("a", meta={"is-managed": "false"})), "a is not managed", "is-managed=true"),
    (cib(resources=A, options={"maintenance-mode": "true"}), "maintenance mode", "unset maintenance-mode"),
    (cib(resources=A, **failed("a", "monitor", 5)), "on n1, n2: the agent ocf:heartbeat:Dummy of a", "install it"),
    (cib(resources=A, **failed("a", "start", 1, 'exit-reason="no disk"')), "start of a failed: no disk", "cleanup a"),
    (cib(resources=A, **failed("a", "start", 6)), "start of a failed: not configured", "cleanup a"),
    (cib(resources=A, constraints=bans("a", "cli-ban")), "on n1, n2: a is banned by hand", "ha resource clear a"),
    (cib(resources=A, constraints=bans("a")), "location constraint no-a-on-n1", "constraint delete no-a-on-n1"),
    (cib(resources=A, options={"symmetric-cluster": "false"}), "no location constraint lets a", "constraint location"),
    (cib(resources=A, transient=on_both(**{"#sbd": "missing"})), "no sbd daemon", "ha fencing status"),
    (
        cib(resources=A.replace("</primitive>", NEEDS_CPU), options={"placement-strategy": "utilization"}),
        "not enough capacity for a", "utilization",
    ),
    (cib(resources=A, constraints='<rsc_ticket id="t" rsc="a" ticket="site"/>'), "ticket site is not", "--grant"),
    (
        cib(resources=A + B + primitive("c", meta=STOPPED), constraints=order("b", "a") + order("c", "b")),
        "a depends on c (through b); c is disabled", "ha resource start c",
    ),
    (
        cib(resources=A + primitive("b", meta=STOPPED), constraints=order("b", "a"),
            history=[running("a", "n1"), running("b", "n1")]),
        "a depends on b; b is disabled", "ha resource start b",
    ),
    (
        cib(resources=A + B, constraints='<rsc_colocation id="w" rsc="a" with-rsc="b" score="INFINITY"/>' + bans("b")),
        "a depends on b; on n1: location constraint no-b-on-n1", "constraint delete",
    ),
    (cib(resources=f'<group id="g">{B}{A}</group>', **failed("b", "start", 1)), "start of b failed", "cleanup b"),
    (
        cib(resources=f'<group id="g">{B}{A}</group>{primitive("c", meta=STOPPED)}', constraints=order("c", "g")),
        "c is disabled", "ha resource start c",
    ),
    (
        cib(resources=f'{A}<clone id="bs">{B}</clone>', constraints=order("bs", "a"), **failed("b", "start", 1)),
        "a depends on b; on n1, n2: start of b failed", "cleanup b",
    ),
    (
        cib(resources=f'{A}<clone id="bs">{PROMOTABLE}{B}</clone>', history=[running("b", n) for n in BOTH],
            constraints=order("bs", "a", 'first-action="promote" then-action="start"')),
        "no instance of bs is promoted", "crm_mon -1A",
    ),
    (
        cib(resources=f'<clone id="as">{A}</clone>', transient={"n2": {"fail-count-a#start_0": "INFINITY"}},
            history=[running("a", "n1"), failed("a", "start", 1)["history"][1]]),
        "on n2: start of a failed", "cleanup a",
    ),
]  # fmt: skip


@pytest.mark.parametrize(("text", "cause", "remedy"), CASES, ids=[case[1] for case in CASES])
def test_the_first_cause_is_the_real_one(text, cause, remedy):
    causes = explain_cib(text, "a", None, NOW).causes
    assert causes and cause in causes[0].text and remedy in causes[0].remedy, causes


def test_a_running_resource_has_no_cause():
    text = cib(resources=A, history=[running("a", "n1"), absent("a", ["n2"])], transient={"n2": {"standby": "on"}})
    assert explain_cib(text, "a", None, NOW).causes == ()


def test_a_missing_fence_device_is_not_reported_as_unmanaged(tmp_path, monkeypatch):
    (tmp_path / "cib.xml").write_bytes(CASES[0][0])
    monkeypatch.setenv("CIB_file", str(tmp_path / "cib.xml"))
    assert "not managed" not in CliRunner().invoke(ha, ["explain", "a"]).output
    record = json.loads(CliRunner().invoke(ha, ["explain", "a", "--output-as", "json"]).output)
    assert record["runs_on"] == [] and "no fence device" in record["causes"][0]["text"]
