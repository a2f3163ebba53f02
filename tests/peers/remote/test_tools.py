# SPDX-License-Identifier: GPL-2.0-or-later
"""Pacemaker's stock tools on a remote host. Unless a test notes otherwise, Pacemaker 2.1.5 gives the same results."""

import xml.etree.ElementTree as ET

import pytest

from tests.lab import remoted
from tests.real.support import remote_lab

DUMMY = '<primitive id="{}" class="ocf" provider="pacemaker" type="Dummy"/>'
WEB = """<primitive id="web" class="ocf" provider="pacemaker" type="Dummy">
<operations><op id="web-monitor" name="monitor" interval="60s"/></operations></primitive>"""
STATEFUL = """<clone id="db-clone">
<meta_attributes id="db-meta"><nvpair id="db-promotable" name="promotable" value="true"/></meta_attributes>
<primitive id="db" class="ocf" provider="pacemaker" type="Stateful"/></clone>"""
PLACES = """<rsc_location id="web-r1" rsc="web" node="r1" score="1000"/>
<rsc_location id="db-r1" rsc="db-clone"><rule id="db-rule" score="-INFINITY">
<expression id="db-name" attribute="#uname" operation="ne" value="r1"/></rule></rsc_location>"""
ACLS = """<configuration><acls><acl_role id="host">{}</acl_role>
<acl_target id="r1"><role id="host"/></acl_target></acls></configuration>"""
FOR_AGENTS = """<acl_permission id="host-reads" kind="read" xpath="//node_state[@uname='r1']"/>
<acl_permission id="host-writes" kind="write" xpath="//node_state[@uname='r1']/transient_attributes"/>"""
FOR_CLEANUP = """<acl_permission id="host-reads" kind="read" xpath="/cib"/>
<acl_permission id="host-hidden" kind="deny" reference="db-clone"/>
<acl_permission id="host-writes" kind="write" xpath="//node_state[@uname='r1']"/>"""


@pytest.fixture(scope="module")
def cluster():
    with remote_lab.running(hosts=2, remotes=1) as cluster, cluster.logs_on_failure():
        cluster.connect()
        cluster.load(WEB + STATEFUL, PLACES)
        cluster.wait(lambda: cluster.location("web") == "r1", "web runs on r1")
        cluster.settle()
        yield cluster


@pytest.fixture
def tool(cluster):
    """Return a function that runs a command on r1, checks its exit code, and returns its output."""

    def run(command, rc=0):
        done = cluster.lab["r1"].run(command, check=False, timeout=30)
        assert done.returncode == rc, f"{command}: {done.stdout}{done.stderr}"
        return done.stdout.strip()

    with cluster.logs_on_failure():
        yield run


def test_an_agent_is_promoted_by_the_score_that_it_sets(cluster, tool):
    assert tool("crm_resource -r db-clone --locate") == "resource db-clone is running on: r1 Promoted"
    assert tool("crm_attribute --promotion=db -G -q") == "10"
    tool("OCF_RESOURCE_INSTANCE=other crm_master -l reboot -v 7")
    assert cluster.run("attrd_updater -Q -N r1 -n master-other").stdout == 'name="master-other" host="r1" value="7"\n'


def test_crm_node_and_crmadmin(cluster, tool):
    assert [tool(f"crm_node {option}") for option in ("-n", "-q", "-p")] == ["r1", "1", "n1 n2"]
    assert tool("crm_node -i") in ("-1", "4294967295")  # 3.0 prints it unsigned
    assert tool("crm_node -l") == cluster.run("crm_node -l").stdout.strip()
    tool("crm_node -N 99", 68)
    assert tool("crmadmin -D") == f"Designated Controller is: {cluster.stack.dc()}"


@pytest.mark.parametrize(
    ("where", "scope"), [("-l forever", "nodes"), ("-l reboot", "status"), ("-t crm_config", "crm_config")]
)
def test_crm_attribute(tool, where, scope):
    tool(f"crm_attribute {where} -n colour -v red")
    tool(f"crm_attribute {where} -n colour -v 'a \"blue\" <one>'")
    found = ET.fromstring(tool(f"crm_attribute {where} -n colour -G --output-as=xml")).find("attribute")
    assert (found.get("scope"), found.get("value")) == (scope, 'a "blue" <one>')
    tool(f"crm_attribute {where} -n colour -D")
    tool(f"crm_attribute {where} -n colour -G", 105)


def test_attrd_updater(tool):
    tool("attrd_updater -n load -U 3 && attrd_updater -n load -U 4 -N n1 && attrd_updater -R")
    assert tool("attrd_updater -n load -Q -N r1") == 'name="load" host="r1" value="3"'
    assert tool("attrd_updater -n load -Q -A") == 'name="load" host="n1" value="4"\nname="load" host="r1" value="3"'
    tool("crm_attribute -l reboot -P '^lo.*' -v 5")
    assert tool("crm_attribute -l reboot -n load -G -q") == "5"
    tool("attrd_updater -n secret -U 1 --private")
    assert tool("attrd_updater -n secret -Q") == 'name="secret" host="r1" value="1"'
    tool("crm_attribute -l reboot -n secret -G", 105)
    tool("attrd_updater -n none -Q", 78)


def test_cibadmin(cluster, tool):
    tag, at = '<tag id="t"><obj_ref id="{}"/></tag>', "--xpath //tags//obj_ref"
    tool(f"cibadmin -C -o tags -X '{tag.format('web')}'")
    tool(f"cibadmin -C -o tags -X '{tag.format('web')}'", 108)
    tool(f"cibadmin -R -o tags -X '{tag.format('db')}'")
    assert tool(f"cibadmin -Q {at}") == '<obj_ref id="db"/>'
    assert tool(f"cibadmin -Q {at} --node-path") == "/cib/configuration/tags/tag[@id='t']/obj_ref[@id='db']"
    tool("""cibadmin -M -o resources -X '<primitive id="web" description="before"/>'""")
    tool("""cibadmin -M -o resources -X '<primitive id="web" colour="red"/>'""", 78)
    tool("""cibadmin -M -o resources -X '<primitive id="none" description="d"/>'""", 105)
    tool("cibadmin -Q >/tmp/a && sed s/before/after/ /tmp/a >/tmp/b; crm_diff -u -o /tmp/a -n /tmp/b | cibadmin -P -p")
    assert 'description="after"' in cluster.run("cibadmin -Q -o resources").stdout
    tool("cibadmin -R -x /tmp/a", 103)
    tool("cibadmin -D --xpath //tags//tag")
    tool(f"cibadmin -Q {at}", 105)


def test_crm_resource_changes_parameters_and_moves(cluster, tool):
    tool("crm_resource -r web -p fake -v one")
    assert tool("crm_resource -r web -g fake") == "one"
    tool("crm_resource -r web -d fake")
    tool("crm_resource -r web --move -N n2 && crm_resource --wait")
    assert tool("crm_resource -r web --locate") == "resource web is running on: n2"
    tool("crm_resource -r web --ban -N n1 && crm_resource -r web --clear && crm_resource --wait")
    assert "cli-" not in cluster.run("cibadmin -Q -o constraints").stdout
    assert cluster.location("web") == "r1"


def test_crm_resource_fails_cleans_up_and_refreshes(cluster, tool):
    """Pacemaker ignores --fail from a remote host."""
    history = "cibadmin -Q --xpath \"//node_state[@id='r1']//lrm_resource[@id='{}']\""

    def start_call():
        start = ET.fromstring(tool(history.format("web"))).find("*[@operation='start'][@rc-code='0']")
        return None if start is None else start.get("call-id")

    first = start_call()
    tool("crm_resource -r web --fail -N r1")
    cluster.wait(lambda: start_call() not in (None, first), "web is restarted")
    cluster.settle()
    count = "crm_failcount -r web -N r1 -G -q"
    tool("crm_resource -r web --cleanup && attrd_updater -n fail-count-web#start_0 -U 2")
    assert tool(count) == "2"
    tool("crm_failcount -r web -D")
    assert tool(count) == "0"
    for resource, options in (("web", "-r web"), ("db", "-r db-clone"), ("web", "-N r1")):
        cluster.settle()
        before = tool(history.format(resource))
        assert "got reply" in tool(f"crm_resource --refresh {options}")
        cluster.settle()
        assert tool(history.format(resource)) != before


def test_crm_standby(cluster, tool):
    tool("crm_standby -v on && crm_resource --wait")
    assert (tool("crm_standby -G -q"), cluster.location("db")) == ("on", None)
    tool("crm_standby -D && crm_resource --wait")
    assert cluster.location("web") == "r1"


def test_crm_mon_shows_the_status_and_follows_changes(cluster, tool):
    assert "RemoteOnline: [ r1 ]" in tool("crm_mon -1")
    status = ET.fromstring(tool("crm_mon --output-as=xml"))
    assert status.find("resources/resource[@id='web']/node").get("name") == "r1"
    assert status.find("fence_history[@status]") is None
    host = cluster.lab["r1"]
    host.spawn(["crm_mon", "--daemonize", "--output-as=text", "--output-to=/tmp/status", "--show-node-attributes"])
    cluster.wait(lambda: host.path("/tmp/status").exists() and "r1" in host.read("/tmp/status"), "crm_mon has begun")
    cluster.run("attrd_updater -n followed -U 1")
    cluster.wait(lambda: "followed" in host.read("/tmp/status"), "crm_mon shows the change")


def test_the_cib_passes_the_schemas_of_the_tools_and_is_written_back_unchanged(cluster, tool):
    cluster.run(["cibadmin", "--modify", "--xml-text", '<cib validate-with="pacemaker-4.0"/>'])
    tool("crm_verify --live-check && crm_resource -r web --locate")
    tool("cibadmin -Q | cibadmin -R -p")
    cib = cluster.run("cibadmin -Q").stdout
    assert 'validate-with="pacemaker-4.0"' in cib and 'value="heartbeat"' in cib


def test_a_remote_host_cannot_fence(cluster, tool):
    """Pacemaker lets it."""
    done = cluster.lab["r1"].run("stonith_admin --reboot n2", check=False, timeout=10)
    assert done.returncode and "not supported" in (done.stdout + done.stderr).lower()
    assert tool("stonith_admin --history '*'") == "0 events found"


def test_acls_apply_to_the_user_that_is_named_like_the_node(cluster, tool):
    """Pacemaker also drops the denied updates and cleanups, but its tools report success."""
    cluster.run("crm_attribute -n enable-acl -v true")
    try:
        tool("cibadmin -Q", 4)
        tool("cibadmin -Q --user root", 4)
        assert tool("crm_node -n") == "r1"
        cluster.run(["cibadmin", "--modify", "--allow-create", "--xml-text", ACLS.format(FOR_AGENTS)])
        assert tool("crm_attribute --promotion=other -v 3 && crm_attribute --promotion=other -G -q") == "3"
        cluster.run(["cibadmin", "--modify", "--xml-text", ACLS.format(FOR_CLEANUP)])
        assert "Stateful" not in tool("cibadmin -Q -o resources")
        tool(f"cibadmin -C -o resources --user hacluster -X '{DUMMY.format('denied')}'", 4)
        tool("crm_attribute -l reboot -n allowed -v 1")
        tool("crm_attribute -l reboot -N n1 -n denied -v 1", 4)
        tool("! attrd_updater -N n1 -n denied -U 1")
        if remoted.version(cluster.lab["r1"]) >= (3,):  # its tools reject a CIB with references to hidden elements
            cluster.run(["cibadmin", "--delete", "--xml-text", '<acl_permission id="host-hidden"/>'])
        assert "got reply" in tool("crm_resource -r web --refresh -N r1")
        tool("! crm_resource -r web --refresh -N n1 && ! crm_resource -r web --fail -N r1")
        cib = cluster.run("cibadmin -Q").stdout
        assert "allowed" in cib and "denied" not in cib and "fail-count-web" not in cib
    finally:
        cluster.run("crm_attribute -n enable-acl -D")


def test_the_daemons_request_to_shut_down_arrives():
    """Version 2.1.5 does not wait for the answer. Its host is then fenced, so the test has its own cluster."""
    with remote_lab.running(hosts=2, remotes=1) as c, c.logs_on_failure():
        c.connect()
        c.settle()
        connection_host = c.lab[c.location("r1")]
        remoted.stop(c.lab["r1"])
        c.wait(lambda: "r1 requests to shut down" in connection_host.read(c.stack.log), "the request is logged")
