# SPDX-License-Identifier: GPL-2.0-or-later
"""Messages give the agent's own reason, and their remedies work, on a running cluster."""

from __future__ import annotations

import json
import re
from pathlib import Path

import pytest

from ha.admin.nodes.cluster import LiveCluster
from tests.real.support import forked_ha
from tests.real.support.restoring import left_as_found

pytestmark = pytest.mark.heavy  # `make test` has the rules, in tests/unit/cli/test_agent_reasons.py

FENCE_AGENT = """#!/bin/sh
case $(cat) in
*action=metadata*) echo '<resource-agent><parameters><parameter name="password"/></parameters></resource-agent>' ;;
*password=right*) ;;
*) echo "ERROR: Unable to login" >&2; exit 1 ;;
esac
"""
AGENT = """#!/bin/sh
. /usr/lib/ocf/lib/heartbeat/ocf-shellfuncs
state=$HA_RSCTMP/$OCF_RESOURCE_INSTANCE
case $1 in
meta-data) echo '<resource-agent><parameters><parameter name="nic"/><parameter name="password"/></parameters>
    <actions><action name="promote"/><action name="demote"/></actions></resource-agent>' ;;
start)
    if [ "$OCF_RESKEY_nic" = eth9 ]; then
        ocf_log err "Invalid interface name [eth9] for $OCF_RESKEY_password"
        ocf_exit_reason "[findif] failed"
        exit 6
    fi
    [ ! -e "$HA_ROOT/run/$OCF_RESOURCE_INSTANCE.broken" ] || exit 1
    [ "$OCF_RESKEY_password" != wrong-one ] && touch "$state" ;;
stop) rm -f "$state" ;;
monitor) [ -e "$state" ] || exit 7; ocf_log warn "My data is out-of-date" ;;
esac
"""


def install_agents(root):
    for name, text in (("/usr/sbin/fence_login", FENCE_AGENT), ("/usr/lib/ocf/resource.d/own/Terse", AGENT)):
        root.path(name).parent.mkdir(parents=True, exist_ok=True)
        root.path(name).write_text(text)
        root.path(name).chmod(0o755)


@pytest.fixture(scope="module")
def playground():
    if not Path("/usr/lib/ocf/lib/heartbeat/ocf-shellfuncs").exists():
        pytest.skip("needs resource-agents")
    with forked_ha.running(2, prepare=install_agents) as running:
        yield running


@pytest.fixture
def ha(playground):
    """Return a function that runs `ha` on n1, and returns all of its output in one line."""

    def run(*arguments):
        done = playground.run("n1", "ha", *map(str, arguments), check=False)
        return " ".join((done.stdout + done.stderr).split())

    with left_as_found(playground):
        yield run


def nodes_of(ha, name):
    resources = json.loads(ha("status", "--output-as", "json"))["resources"]
    return next(each["nodes"] for each in resources if each["id"] == name)


def test_a_failure_has_the_logged_cause_and_the_change_that_led_to_it(playground, ha):
    ha("resource", "create", "vip", "ocf:own:Terse", "nic=eth0", "password=hunter22")
    changed = ha("resource", "set", "vip", "nic=eth9")
    explained = ha("explain", "vip")
    for text in (changed, explained, ha("status")):
        assert "[findif] failed; Invalid interface name [eth9] for ***" in text and "hunter22" not in text
    assert "hunter22" not in playground.run("n1", "cibadmin", "-Q", "-o", "status").stdout
    assert 'exitreason="[findif] failed"' in playground.run("n1", "crm_mon", "--output-as=xml").stdout

    assert re.search(r"began with the last change of the configuration, number \d+ \(change resource vip\)", explained)
    assert "no simple change" not in explained
    restored = ha("config", "restore", re.search(r"to undo it: ha config restore (\d+)", explained)[1])
    assert "would do nothing" not in restored and "started vip" in restored and nodes_of(ha, "vip")


def test_an_earlier_change_is_named_with_the_price_of_its_restore(ha):
    ha("resource", "create", "vip", "ocf:own:Terse", "nic=eth0")
    ha("resource", "set", "vip", "nic=eth9")
    ha("resource", "create", "other", "ocf:own:Terse")
    assert re.search(
        r"a recent change .*\(change resource vip\).* to undo it and all later changes", ha("explain", "vip")
    )
    ha("resource", "create", "new", "ocf:own:Terse", "nic=eth9")
    assert "ha config restore" not in ha("explain", "new")


def test_a_clone_without_a_promoted_instance_quotes_its_agent(playground, ha):
    ha("resource", "create", "db", "ocf:own:Terse", "--promotable")
    reason = "on n1, n2: the agent has logged: My data is out-of-date"
    assert f"no instance of db-clone is promoted; {reason}" in ha("status")
    explained, check = ha("explain", "db"), "crm_resource --resource db --force-check"
    assert reason in explained and check in explained
    assert "My data is out-of-date" in playground.run("n2", *check.split()).stdout


def test_the_restart_of_a_group_fails_if_a_member_does_not_start_again(playground, ha):
    ha("resource", "create", "first", "Dummy", "--group", "pair")
    ha("resource", "create", "second", "ocf:own:Terse", "--group", "pair")
    assert ha("resource", "restart", "pair") == "restarted pair"
    for node in ("n1", "n2"):
        playground.run(node, "sh", "-c", "touch $HA_ROOT/run/second.broken")
    done = playground.run("n1", "ha", "resource", "restart", "pair", check=False)
    assert done.returncode == 1 and "pair was stopped, and runs again without second" in done.stderr


@pytest.mark.parametrize("is_saved", [False, True], ids=["file", "saved-plan"])
def test_a_corrected_secret_starts_a_fence_device_and_names_the_cleanup_of_a_resource(playground, ha, is_saved):
    file, secret, plan = (playground.folder / name for name in ("cluster.yaml", "secret", "plan"))
    password = f"password: {{file: {secret}}}"
    file.write_text(
        f"fencing: {{devices: {{ipmi: {{agent: fence_login, params: {{pcmk_host_list: n2, {password}}}}}}}}}\n"
        f"resources: {{app: {{agent: 'ocf:own:Terse', params: {{{password}}}}}}}\n"
    )
    secret.write_text("wrong-one")
    assert "Unable to login" in ha("apply", "--merge", file)
    advice = "a new secret does not repeat it; run: ha resource cleanup app"
    from_windows = r"printf '\357\273\277another\r\n' | setsid --wait cibsecret set app password"
    assert advice in playground.run("n1", "sh", "-c", from_windows).stdout
    assert playground.run("n1", "cibsecret", "get", "app", "password").stdout == "another\n"

    secret.write_text("right")
    planned = ha("plan", "--merge", "--file", file, "--save", plan)
    applied = ha("apply", plan) if is_saved else ha("apply", "--merge", file)
    assert advice in planned and "would do nothing" not in planned + applied
    assert "started ipmi" in applied and nodes_of(ha, "ipmi")
    ha("resource", "cleanup", "app")
    assert nodes_of(ha, "app")

    # Nothing tries the new secret of a device that runs.
    drill = "run: ha fencing drill ipmi"
    assert drill not in applied
    secret.write_text("mistyped")
    applied = ha("apply", "--merge", file)
    assert drill in applied and "drill app" not in applied
    secret.write_text("mistyped again")
    assert drill in ha("apply", "--secrets-only", file)
    assert drill in playground.run("n1", "cibsecret", "set", "ipmi", "password", "right").stdout


def test_a_node_that_has_failed_its_tests_is_not_simply_brought_online(playground, ha):
    ha("resource", "create", "web", "ocf:own:Terse")
    ha("node", "standby", "n2")
    assert LiveCluster(playground.layout.root("n1"), 60).mark_unready("n2") == []
    playground.settle()
    for text in (ha("status"), ha("explain", "web"), ha("resource", "move", "web", "n2")):
        assert "repeat that command" in text and "ha node online" not in text

    assert "n2 has not passed the tests" in ha("node", "online", "n2")
    ha("node", "standby", "n2")
    assert "-> ha node online n2" in ha("status")
