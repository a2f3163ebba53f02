# SPDX-License-Identifier: GPL-2.0-or-later
"""`ha agent`, `ha option`, and the checks that `ha status` shares with `ha config check`."""

from __future__ import annotations

import json

import pytest
from click.testing import CliRunner

from ha.cli.compat.crm_resource.agents import STANDARDS
from ha.cli.ha.agent import agent
from ha.cli.ha.config import config
from ha.cli.ha.option import option
from ha.client.check.examination import current_findings, examine
from ha.client.fence_state import arming
from ha.client.source.cib import open_cib
from ha.config.agent_files import AgentFiles
from ha.config.agents import Agent, installed_catalog
from tests.unit.cli.test_for_people import node

CIB = """<cib validate-with="pacemaker-3.0" admin_epoch="0" epoch="1" num_updates="0"><configuration><crm_config>
<cluster_property_set id="cib-bootstrap-options"><nvpair id="f" name="fencing-enabled" value="false"/>
</cluster_property_set></crm_config><nodes><node id="1" uname="n1"/></nodes><resources>{}</resources><constraints/>
</configuration><status/></cib>"""
SCRIPT = """#!/bin/sh
echo run >>"$0.runs"
echo '<resource-agent><parameters><parameter name="{}" required="1"/></parameters></resource-agent>'
"""


@pytest.fixture
def root(short_path, monkeypatch):
    monkeypatch.setenv("HA_ROOT", str(short_path))
    root = node(short_path)
    root.run_dir.mkdir(parents=True)
    return root


@pytest.fixture
def cib_file(root, short_path, monkeypatch):
    path = short_path / "cib.xml"
    path.write_text(CIB.format(""))
    monkeypatch.setenv("CIB_file", str(path))
    return path


def install(root, parameter):
    path = root.path("/usr/lib/ocf/resource.d/heartbeat/Own")
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(SCRIPT.format(parameter))
    path.chmod(0o755)
    return path.with_suffix(".runs")


def run(group, *words):
    return CliRunner().invoke(group, words, catch_exceptions=False)


def shown(group, *words):
    return json.loads(run(group, *words, "--output-as", "json").stdout)


def test_agents_are_listed_and_described(root):
    assert {"name": "ocf:heartbeat:WebPage", "short_name": "WebPage"} in shown(agent, "list", "webp")["agents"]
    assert {each["name"].split(":")[0] for each in shown(agent, "list", "stonith")["agents"]} == {"stonith"}
    assert ["ip", "required", "string", "IP", "address"] in map(
        str.split, run(agent, "describe", "Address").stdout.splitlines()
    )
    missing = run(agent, "describe", "WebPaeg")
    assert missing.exit_code == 105 and "did you mean 'ocf:heartbeat:WebPage'?" in missing.stderr


def test_a_shipped_agent_name_is_listed_in_only_one_class(root):
    """pcs refuses a short name that it finds twice."""
    files = AgentFiles(root)
    assert [str(each) for name in STANDARDS for each in files.installed(name) if each.type == "WebPage"] == [
        "ocf:heartbeat:WebPage"
    ]


def test_an_instance_of_a_template_unit_is_installed(root):
    root.path("/etc/systemd/system").mkdir(parents=True)
    root.path("/etc/systemd/system/own@.service").touch()
    catalog = installed_catalog(root)
    assert catalog.advised_actions(Agent("systemd", "", "own@a.b"))
    assert not catalog.has(Agent("systemd", "", "own"))


def test_an_option_is_set_under_the_name_that_the_cib_has(cib_file):
    assert run(option, "set", "stonith-enabled=true", "batch-limit=5").exit_code == 0
    assert 'name="fencing-enabled" value="true"' in cib_file.read_text()
    assert run(option, "set", "migration-limit", "-1").exit_code == 0
    listed = {each["name"]: each["value"] for each in shown(option, "list")["options"]}
    assert listed == {"batch-limit": "5", "migration-limit": "-1", "stonith-enabled": "true"}
    assert run(option, "unset", "batch-limit").exit_code == 0
    assert run(option, "get", "batch-limit").stdout == "0\n"


def with_options(cib_file, more):
    cib_file.write_text(CIB.format("").replace("</cluster_property_set>", f"{more}</cluster_property_set>"))


def test_all_names_of_an_option_are_set_and_unset_together(cib_file):
    with_options(cib_file, '<nvpair id="s" name="stonith-enabled" value="false"/>')
    assert run(option, "set", "stonith-enabled=true", "fencing-watchdog-timeout=20").exit_code == 0
    assert 'value="false"' not in cib_file.read_text()
    assert 'name="stonith-watchdog-timeout" value="20"' in cib_file.read_text()
    assert run(option, "unset", "fencing-enabled", "fencing-watchdog-timeout").exit_code == 0
    assert "nvpair" not in cib_file.read_text()


@pytest.mark.parametrize(
    "before",
    [
        '<nvpair id="own-id" name="fencing-disarmed-until" value="5"/>',
        '<rule id="r"><date_expression id="d" operation="lt" end="1960-01-01"/></rule>',
    ],
)
def test_disarming_takes_effect_whatever_the_set_holds(root, cib_file, before):
    cib_file.write_text(CIB.format("").replace("<nvpair", f"{before}<nvpair"))
    arming.write(open_cib(root, "test"), 4_000_000_000)
    assert run(option, "get", "fencing-disarmed-until").stdout == "4000000000\n"


def test_config_check_names_what_has_no_effect_and_still_succeeds(root, cib_file):
    named = {"dc-deadtime": "5s", "stonith-enabled": "true", "my-own": "1", "stonith-timout": "5"}
    quiet = {"last-lrm-refresh": "1", "db_REPL_INFO": "n1", "dc-version": "2", "fencing-action": "poweroff"}
    with_options(cib_file, "".join(f'<nvpair id="{k}" name="{k}" value="{v}"/>' for k, v in (named | quiet).items()))
    found = [each.what for each in examine(root) if each.code in ("option", "no-effect", "value")]
    assert [sum(name in what for what in found) for name in named] == [1] * len(named) and len(found) == len(named)
    assert run(config, "check").exit_code == 0


@pytest.mark.parametrize(
    ("words", "code", "text"),
    [(["no-quorum-polcy=stop"], 105, "'no-quorum-policy'?"), (["no-quorum-policy=frieze"], 78, "'freeze'?"),
     (["batch-limit=1", "cluster-delay=soon"], 78, "a duration"), (["resource-stickiness=1"], 105, "meta attribute"),
     (["batch-limit=1", "--dry-run"], 0, "batch-limit"), (["batch-limit", "--dryrun"], 2, "--dryrun")],
)  # fmt: skip
def test_a_refused_or_dry_change_writes_nothing(cib_file, words, code, text):
    done = run(option, "set", *words)
    assert done.exit_code == code and text in done.output
    assert cib_file.read_text() == CIB.format("")


def test_config_check_warns_of_a_typo_in_a_file(cib_file):
    cib_file.write_text(CIB.format('<primitive id="web" class="ocf" provider="heartbeat" type="WebPaeg"/>'))
    report = shown(config, "check")
    assert report["errors"] == 0
    assert [each["severity"] for each in report["problems"] if each["code"] == "agent"] == ["warning"]


def test_quick_checks_run_an_agent_again_only_when_it_changes(root):
    data = CIB.format('<primitive id="r" class="ocf" provider="heartbeat" type="Own"/>').encode()
    runs = install(root, "first")
    for _ in range(2):
        (finding,) = current_findings(root, data)
        assert "requires the parameter 'first'" in finding.what
    assert runs.read_text() == "run\n"
    install(root, "second")
    assert "'second'" in current_findings(root, data)[0].what


@pytest.mark.parametrize("stopped", ["", '<primitive id="s" class="ocf" provider="heartbeat" type="Other"/>'])
def test_the_agent_of_a_running_resource_need_not_be_on_this_node(root, stopped):
    agent = 'class="ocf" provider="heartbeat" type="Elsewhere"'
    data = f"""<cib><configuration><nodes><node id="2" uname="n2"/></nodes><resources><template id="t" {agent}/>
        <primitive id="r" template="t"/>{stopped}</resources></configuration><status>
        <node_state id="2" uname="n2" in_ccm="true" crmd="online" join="member" expected="member"><lrm><lrm_resources>
        <lrm_resource id="r" {agent}><lrm_rsc_op id="r_last_0" operation="start" call-id="1" rc-code="0" op-status="0"
        transition-key="1:1:0:dc"/></lrm_resource></lrm_resources></lrm></node_state></status></cib>"""
    missing = [each.what.partition(":")[0] for each in current_findings(root, data.encode()) if each.code == "agent"]
    assert missing == (["resource s"] if stopped else [])


def test_fence_sbd_needs_no_devices_although_its_older_releases_require_them(root):
    agent = root.path("/usr/sbin/fence_sbd")
    agent.parent.mkdir(parents=True, exist_ok=True)
    data = CIB.format('<primitive id="r" class="stonith" type="fence_sbd"/>').encode()
    for parameter, is_missed in (("other", True), ("devices", False)):
        agent.write_text(SCRIPT.format(parameter))
        agent.chmod(0o755)
        assert any("requires the parameter" in each.what for each in current_findings(root, data)) == is_missed


def test_the_result_of_slow_checks_is_kept_until_the_files_change(root):
    logd_cf = root.config_dir / "logd.cf"
    logd_cf.write_text("logformat braille\n")
    assert current_findings(root, None) == []
    (error,) = (each for each in examine(root) if each.weight == "error")
    (kept,) = current_findings(root, None)
    assert kept.what == error.what and kept.checked_at > 0
    logd_cf.unlink()
    assert [each.code for each in current_findings(root, None)] == ["outdated"]
    list(examine(root))
    assert current_findings(root, None) == []
