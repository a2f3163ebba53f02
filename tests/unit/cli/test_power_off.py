# SPDX-License-Identifier: GPL-2.0-or-later
"""detect-power-off as an operator meets it: the agent's answer, `ha config check` and the time line."""

import pytest
from click.testing import CliRunner
from msgspec.structs import replace

from ha.cli.ha.root_group import main
from ha.cli.render.fencing import show
from ha.client.check.examination import examine
from ha.client.timeline.incidents import incidents_in
from ha.lib.log_events import NodeDead, PowerStatus
from ha.runner.model import End
from ha.stonith.io.agents import fence_result
from ha.stonith.model.configuration import parse_configuration
from ha.stonith.model.device_test import reports_off
from ha.stonith.model.power_off import late_answer
from tests.unit.cli.test_for_people import CIB, node
from tests.unit.cli.test_incidents import lines_of
from tests.unit.cli.test_verdict import NO_FINDINGS


def cib_with(agent, place, value):
    kind, name = agent.split(":")
    device = (
        f'<primitive id="d" class="{kind}" type="{name}"><{place}_attributes id="d-s">'
        f'<nvpair id="d-p" name="detect-power-off" value="{value}"/></{place}_attributes></primitive></resources>'
    )
    cib = CIB.format(quorum="1", fencing="true", n2="true", n2_crmd="online", n2_join="member")
    return cib.replace("</resources>", device)


@pytest.mark.parametrize(
    ("end", "is_off"),
    [
        (End(fate="exited", code=2, stdout=b"Status: OFF\n"), True),
        (End(fate="exited", code=2), True),
        (End(fate="exited", code=2, stderr=b"Parse error: unknown option\n"), False),
        (End(fate="exited", code=1, stdout=b"Status: OFF\n"), False),
        (End(fate="exited", code=0), False),
        (End(fate="signalled", code=2), False),
        (End(fate="timeout", stdout=b"Status: OFF\n"), False),
    ],
)
def test_only_exit_code_2_without_an_error_message_means_off(end, is_off):
    assert reports_off(fence_result(end)) == is_off


@pytest.mark.parametrize(
    ("profile", "agent", "place", "value", "words"),
    [
        ("vm", "stonith:fence_ipmilan", "meta", "Yes", ""),
        ("vm", "stonith:fence_virsh", "meta", "true", "reports a suspended machine as off"),
        ("vm", "stonith:fence_vmware_soap", "meta", "true", "reports a suspended machine as off"),
        ("default", "stonith:fence_virsh", "meta", "false", ""),
        ("default", "stonith:fence_virsh", "meta", "true", "deadtime is shorter than 4000 ms"),
        ("vm", "stonith:fence_sbd", "meta", "true", "through storage or the network"),
        ("vm", "stonith:external/ipmi", "meta", "true", "cannot read the power status"),
        ("vm", "stonith:fence_unknown", "instance", "true", "set it as a meta attribute"),
        ("vm", "stonith:fence_virsh", "meta", "maybe", "maybe"),
        ("vm", "systemd:nginx", "meta", "true", "not a fence device"),
    ],
)
def test_the_check_names_a_setting_without_effect(short_path, monkeypatch, profile, agent, place, value, words):
    root = node(short_path)
    root.ha_cf.write_text(f"{root.ha_cf.read_text()}\nprofile {profile}\n")
    (short_path / "cib.xml").write_text(cib_with(agent, place, value))
    monkeypatch.setenv("CIB_file", str(short_path / "cib.xml"))
    found = [each.what for each in examine(root) if "detect-power-off" in each.what]
    assert any(words in each for each in found) == bool(words), found


@pytest.mark.parametrize(("agent", "is_late"), [("fence_aws", True), ("fence_azure_arm", True), ("fence_rhevm", False)])
def test_the_drill_does_not_call_the_detection_active_in_a_cloud(capsys, agent, is_late):
    device = parse_configuration(cib_with(f"stonith:{agent}", "meta", "true").encode()).devices["d"]
    limits = {"n2": reason} if (reason := late_answer(device, status_ms=500, limit_ms=6_650)) else {}
    show(replace(NO_FINDINGS, power_off_detection={"n1": "", "n2": ""}, power_off_limits=limits), 0)
    shown = capsys.readouterr().out
    assert ("is active for n1." if is_late else "is active for n1, n2.") in shown
    assert (f"will seldom help for n2: {agent} reports" in shown) == is_late


@pytest.mark.parametrize(("earlier_ms", "is_shown"), [(0, True), (13_000, True), (16_000, False)])
def test_an_incident_has_the_answers_of_its_own_silence(earlier_ms, is_shown):
    lines = [
        replace(line, event=replace(line.event, silent_ms=15_000)) if isinstance(line.event, NodeDead) else line
        for line in lines_of("dc-loss")
    ]
    dead = next(line for line in lines if isinstance(line.event, NodeDead) and line.event.was_up)
    answer = replace(dead, module="stonithd", at_ms=dead.at_ms - earlier_ms, event=PowerStatus("n1", "power", "on", 9))
    (usual,), (incident,) = incidents_in(lines), incidents_in([answer, *lines])
    kinds = [entry.kind for entry in usual.entries]
    assert [entry.kind for entry in incident.entries] == ["power-status"] * is_shown + kinds
    assert (incident.outage, incident.outcome) == (usual.outage, usual.outcome)
    assert incidents_in([answer]) == []


def test_the_conversion_for_pacemaker_names_the_setting(short_path):
    (short_path / "cib.xml").write_text(cib_with("stonith:fence_virsh", "meta", "true"))
    done = CliRunner().invoke(main, ["config", "convert", "pacemaker", str(short_path / "cib.xml")])
    assert "detect-power-off: Pacemaker ignores it" in done.stderr
