# SPDX-License-Identifier: GPL-2.0-or-later
"""A restart on a running cluster, while commands die, overlap with it, and run under ACLs."""

import subprocess

import pytest

from ha.playground import control
from tests.real.commands.test_verbs import ha
from tests.real.support.forked_ha import running
from tests.real.support.waiting import wait_for

pytestmark = pytest.mark.heavy

ACLS = """<configuration><crm_config><cluster_property_set id="acl-options">
<nvpair id="acl-on" name="enable-acl" value="true"/></cluster_property_set></crm_config><acls>
<acl_role id="reader"><acl_permission id="reads" kind="read" xpath="/cib"/></acl_role>
<acl_role id="operator"><acl_permission id="stops" kind="write" xpath="//nvpair[@name='target-role']"/></acl_role>
<acl_target id="nobody"><role id="reader"/></acl_target>
<acl_target id="daemon"><role id="reader"/><role id="operator"/></acl_target></acls></configuration>"""


@pytest.fixture(scope="module")
def cluster():
    with running() as made:
        made.add_recorder("web", stop_delay=3)
        made.settle()
        yield made


def count(cluster, action):
    return [each.action for each in cluster.events() if each.resource == "web"].count(action)


def stopping(cluster, *command):
    """Start a command on n2, and return its process when the stop has begun."""
    stops, environment = count(cluster, "stop"), control.environment(cluster.layout, "n2")
    process = subprocess.Popen(command, env=environment, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
    wait_for(lambda: count(cluster, "stop") > stops, "the stop begins")
    return process


def test_the_restart_outlives_its_command_and_never_shows_in_the_configuration(cluster):
    before, starts = ha(cluster, "config export"), count(cluster, "start")
    with stopping(cluster, "ha", "resource", "restart", "web") as command:
        command.kill()
    assert ha(cluster, "config export") == before
    cluster.settle()
    assert (count(cluster, "start"), len(cluster.where("web"))) == (starts + 1, 1)


def test_two_restarts_overlap(cluster):
    with stopping(cluster, "crm_resource", "--restart", "--resource", "web") as first:
        assert "restarted web" in ha(cluster, "resource restart web")
        assert first.wait() == 0
    assert len(cluster.where("web")) == 1


def test_a_stop_meanwhile_wins(cluster):
    with stopping(cluster, "ha", "resource", "restart", "web") as command:
        ha(cluster, "resource stop web")
        assert "disabled during the restart" in command.communicate()[0] and command.returncode == 1
    assert cluster.where("web") == []
    ha(cluster, "resource start web")


@pytest.mark.parametrize(("user", "code"), [("nobody", 4), ("daemon", 0)])
def test_under_acls_a_restart_needs_the_right_to_stop(cluster, user, code):
    cluster.load(ACLS)
    starts = count(cluster, "start")
    done = cluster.run("n1", "env", f"CIB_user={user}", "ha", "resource", "restart", "web", check=False)
    assert (done.returncode, count(cluster, "start") - starts) == (code, code == 0), done.stderr
