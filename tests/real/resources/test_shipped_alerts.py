# SPDX-License-Identifier: GPL-2.0-or-later
"""`ha alert` and the agents `mail` and `webhook` on a playground. The tests share one cluster."""

import gzip
import json
import os
import signal

import pytest

from tests.real.support import forked_ha
from tests.real.support.receivers import Webhook, install_sendmail, receiving
from tests.real.support.waiting import wait_for

pytestmark = pytest.mark.heavy

SECRET = "hushhush"
NEVER_STARTS = """#!/bin/sh
case $1 in
  start) exit 1 ;;
  monitor) exit 7 ;;
  meta-data) echo '<resource-agent name="never"><version>1.1</version><parameters/><actions/></resource-agent>' ;;
esac
"""
BY_PCS = '<alert id="alert" path="/bin/true"><recipient id="alert-recipient" value="somebody"/></alert>'


@pytest.fixture(scope="module")
def hook():
    with receiving(Webhook) as receiver:
        yield receiver


@pytest.fixture(scope="module")
def c(hook):
    with forked_ha.running(3) as running:
        running.run("n1", "ha", "alert", "add", "pager", "--webhook", f"{hook.url}/in/{SECRET}", "--secret")
        running.add_recorder("web")
        running.settle()
        yield running


def ha(c, line, code=0, node="n1"):
    done = c.run(node, "ha", *line.split(), check=False)
    assert done.returncode == code, done
    assert SECRET not in done.stdout + done.stderr
    return done.stdout + done.stderr


def take(hook, count):
    wait_for(lambda: len(hook.messages) >= count, f"{count} messages", timeout_s=120)
    taken, hook.messages = hook.messages, []
    print(*(each["text"] for each in taken), sep="\n\n")
    return taken


def test_the_verbs(c, hook):
    c.load(f"<configuration><alerts>{BY_PCS}</alerts></configuration>")
    assert "install a mail transport" in ha(c, f"alert add team --mail root PATH={c.folder}")
    assert "alert:team,n1" in [each["id"] for each in json.loads(ha(c, "config check --output-as json"))["problems"]]
    install_sendmail(c.folder)
    ha(c, "alert add team --mail root", 108)
    ha(c, f"alert add other --webhook {hook.url}/{SECRET} --dry-run")
    listed = json.loads(ha(c, "alert list --output-as json"))["alerts"]
    assert [(each["agent"], *each["recipients"]) for each in listed] == [
        ("webhook", "lrm://"), ("/bin/true", "somebody"), ("mail", "root"),
    ]  # fmt: skip
    assert ha(c, "alert test").count("sent a sample") == 3
    assert "TEST: a sample alert from n1" in (c.folder / "sendmail.mail").read_text()
    assert [each["state"] for each in take(hook, 1)] == ["test"]
    hook.refusals.append(403)
    assert "HTTP 403 Forbidden" in ha(c, "alert test pager", 1)
    wait_for(lambda: "n1 cannot deliver alert pager" in ha(c, "status", node="n2"), "the warning")
    ha(c, "alert test pager", node="n3")
    take(hook, 1)
    wait_for(lambda: "cannot deliver" not in ha(c, "status", node="n2"), "the end of the warning")
    assert "deleted alerts alert, team" in ha(c, "alert delete alert team")
    ha(c, "alert delete alert-recipient", 105)


def test_a_quick_recovery_reaches_a_receiver_that_was_down_for_a_moment(c, hook):
    ha(c, f"resource move web {next(node for node in c.layout.nodes if node not in c.where('web'))}")
    (node,) = c.where("web")
    hook.refusals.append(503)
    os.kill(int((c.folder / f"{node}-web.pid").read_text()), signal.SIGKILL)
    cause = f"monitor of web failed on {node}"
    assert [(each["state"], each["cause"]) for each in take(hook, 2)] == [("problem", cause), ("over", cause)]
    assert "HTTP 503" in ha(c, "log show --all-nodes")
    ha(c, "config history")
    ha(c, "config export")
    ha(c, f"report {c.folder}/report.tar.gz")
    assert SECRET.encode() not in gzip.decompress((c.folder / "report.tar.gz").read_bytes())


def test_a_failed_trial_sends_nothing_and_an_agent_that_fails_is_a_warning(c, hook):
    ha(c, "alert add broken --path /bin/false")
    for node in c.layout.nodes:
        (agent := c.layout.root(node).path("/usr/lib/ocf/resource.d/test/never")).write_text(NEVER_STARTS)
        agent.chmod(0o755)
    ha(c, "resource create tried ocf:test:never --stopped")
    ha(c, "resource try tried --no-validate", 1)
    wait_for(lambda: "cannot deliver alert broken: the agent has exited with 1" in ha(c, "status"), "the warning")
    logs = [c.layout.root(node).log_dir / "ha-log" for node in c.layout.nodes]
    wait_for(lambda: any('"on_trial":true' in each.read_text() for each in logs), "the failure is logged as a trial's")
    ha(c, "alert delete broken")
    assert hook.messages == []


@pytest.fixture
def powers_on(c):
    """Bring all nodes back after the test."""
    yield
    for node in c.layout.nodes:
        c.order(f"on {node}")
    c.settle()


@pytest.mark.usefixtures("powers_on")
def test_the_last_node_reports_the_loss_of_quorum_and_the_return_of_one_ends_it(c, hook):
    dc = json.loads(ha(c, "status --output-as json"))["dc"]
    other, last = (node for node in c.layout.nodes if node != dc)
    c.order(f"off {dc}")
    c.order(f"off {other}")
    (problem,) = take(hook, 1)
    assert (problem["state"], problem["node"]) == ("problem", last)
    assert "there is no quorum" in problem["effect"]
    c.order(f"on {dc}")
    wait_for(lambda: any(each["state"] == "over" for each in hook.messages), "the end", timeout_s=120)
    assert {each["incident"] for each in take(hook, 1)} == {problem["incident"]}
