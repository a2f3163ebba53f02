# SPDX-License-Identifier: GPL-2.0-or-later
"""The proxy for Pacemaker's tools: translation, ACLs, limits and restarts of workers."""

from __future__ import annotations

import errno
import random

import pytest
from lxml import etree

from ha.attrd.msg import Attribute, Attributes, QueryAttributes, UpdateAttribute, Updated
from ha.cib.msg import Answer, Forward, PeerFencing, Query, Write
from ha.crm.msg import Cleanup, Done, FailResource, GetState, State
from ha.lib.machine import Connected, Local, Lost
from ha.proxy.core import tasks
from ha.remote.core.proxy import router
from ha.stonith.msg import FenceEvent, FenceHistory, GetFenceHistory
from tests.unit.remote.proxy_world import CONNECTD, ProxyWorld

XPATH, MULTIPLE, ADDRESSES = 0x2, 0x4, 0x40
NEW = '<primitive id="new" class="ocf" provider="heartbeat" type="Dummy"/>'
SCORE = '<op t="attrd" task="update" attr_name="master-db" attr_value="10"/>'


@pytest.fixture
def world():
    return ProxyWorld()


def on_resource(task, resource="web", node="r1"):
    data = f'<crm_xml><rsc_op on_node="{node}"><primitive id="{resource}"/></rsc_op></crm_xml>'
    return f'<request crm_task="{task}" reference="ref">{data}</request>'


# The CIB -------------------------------------------------------------------------------------------------------------


def test_the_xpath_by_which_crm_attribute_finds_its_node_is_answered_in_document_order(world):
    lower = "translate(@{},'ABCDEFGHIJKLMNOPQRSTUVWXYZ','abcdefghijklmnopqrstuvwxyz') ='r1'"
    xpath = (
        f"/cib/status/node_state[@remote_node='true'][{lower.format('id')}]"
        f"|/cib/configuration/nodes/node[{lower.format('uname')}]"
    )
    error, found = world.connect("cib_rw").cib("cib_query", xpath, XPATH)
    assert (error, [each.tag for each in found]) == (0, ["node", "node_state"])


@pytest.mark.parametrize(
    ("xpath", "options", "error", "output"),
    [
        ("//cib/configuration//nodes//node[@id='7']", 0, 0, '<node id="7" uname="n1"/>'),
        ("//node[@id='7']/@uname", 0, 0, '<node id="7" uname="n1"/>'),
        ("//node[@id='7']", ADDRESSES, 0, "\"/cib/configuration/nodes/node[@id='7']\""),
        ("//node[@id='8']", 0, errno.ENXIO, ""),
        ("//*[count(//*) > 1]", 0, errno.EINVAL, "too expensive for a remote host"),
        ("//[", 0, errno.EINVAL, "Invalid expression"),
        ("", 0, errno.EINVAL, "empty"),
    ],
)
def test_queries_by_xpath(world, xpath, options, error, output):
    got, found = world.connect("cib_ro").cib("cib_query", xpath, XPATH | options)
    assert got == error
    assert output in etree.tostring(found, encoding="unicode") if output else found is None


def test_writes_get_pacemakers_error_numbers(world):
    tool = world.connect("cib_rw")
    assert tool.cib("cib_create", "resources", xml=NEW)[0] == 0
    assert world.cib().get("update-user") == "r1"
    assert tool.cib("cib_create", "resources", xml=NEW)[0] == errno.EEXIST
    assert tool.cib("cib_modify", "resources", xml='<primitive id="missing"/>')[0] == errno.ENXIO
    assert tool.cib("cib_modify", "resources", xml='<primitive id="new" colour="red"/>')[0] == 203
    assert tool.cib("cib_master")[0] == errno.EOPNOTSUPP
    assert world.connect("cib_ro").cib("cib_delete", "resources", xml=NEW)[0] == errno.EACCES


@pytest.mark.parametrize(("options", "left"), [(0, ["r1", "db"]), (MULTIPLE, ["r1"])])
def test_a_write_with_an_indirect_xpath_changes_its_matches(world, options, left):
    tool = world.connect("cib_rw")
    assert tool.cib("cib_delete", "//resources//*[@id='db' or @id='web']", XPATH | options)[0] == 0
    assert tool.cib("cib_delete", "//resources//*[@id='none']", XPATH | options)[0] == 0
    assert world.cib().xpath("//primitive/@id") == left


def test_a_write_is_made_although_its_tool_has_exited(world):
    world.give(Lost(Local("cib")))
    tool = world.connect("cib_rw")
    for operation, xml in (("cib_create", NEW), ("cib_modify", '<primitive id="new" description="second"/>')):
        data = f"<cib_calldata>{xml}</cib_calldata>"
        tool.send(f'<cib_command cib_op="{operation}" cib_section="resources">{data}</cib_command>', waits=False)
    tool.notify("destroy")
    world.give(Connected(Local("cib")))
    assert world.cib().xpath("//primitive[@id='new']/@description") == ["second"]
    assert not world.to_host


def test_values_that_pacemakers_schemas_reject_are_replaced_and_restored(world):
    layer = '<nvpair id="layer" name="cluster-infrastructure" value="heartbeat"/>'
    world.configure(f'<cluster_property_set id="options">{layer}</cluster_property_set>')
    world.configure('<cib validate-with="pacemaker-4.0"/>')
    tool, values = world.connect("cib_rw"), "/cib/@validate-with | //*[@id='layer']/@value"
    seen = etree.fromstring(etree.tostring(tool.cib("cib_query")[1]))
    assert seen.xpath(values) == ["pacemaker-3.9", "Heartbeat"]
    seen.find(".//resources").append(etree.fromstring(NEW))
    assert tool.cib("cib_replace", xml=etree.tostring(seen))[0] == 0
    assert world.cib().xpath(f"{values} | //*[@id='new']/@id") == ["pacemaker-4.0", "heartbeat", "new"]


def test_a_follower_is_notified_of_new_versions_and_polling_ends_with_it(world):
    tool = world.connect("cib_ro")
    tool.send('<cib-callback cib_op="cib_notify" cib_notify_type="cib_diff_notify" cib_notify_activate="1"/>')
    world.wait(5_000)
    assert tool.operations() == ["response", "event"]
    world.configure(f"<cib><configuration><resources>{NEW}</resources></configuration></cib>")
    world.wait(5_000)
    [(_, event)] = tool.received()
    assert event.find(".//source").get("epoch") == world.cib().get("epoch")
    assert event.find(".//change") is None
    tool.notify("destroy")
    world.wait(5_000)
    assert not world.timers


# ACLs ----------------------------------------------------------------------------------------------------------------


def test_requests_run_as_the_user_that_is_named_like_the_node(world):
    world.enable_acls("r1", read="//resources", write="//primitive[@id='web']")
    tool = world.connect("cib_rw")
    error, seen = tool.cib("cib_query")
    assert (error, seen.find("status"), len(seen.findall(".//primitive"))) == (0, None, 3)
    assert tool.cib("cib_query", "status")[0] == errno.ENXIO
    assert tool.cib("cib_query", "//cib//node_state", XPATH)[0] == errno.ENXIO
    assert tool.cib("cib_modify", "resources", xml='<primitive id="web" description="a"/>')[0] == 0
    assert tool.cib("cib_modify", "resources", xml='<primitive id="db" description="a"/>')[0] == errno.EACCES


@pytest.mark.parametrize("node", ["r2", "root", "hacluster"])
def test_a_node_without_permissions_may_do_nothing_whatever_its_name(world, node):
    world.enable_acls("r1", write="/cib")
    tool = world.connect("cib_rw", node)
    assert tool.cib("cib_query")[0] == errno.EACCES
    assert tool.cib("cib_create", "resources", xml=NEW)[0] == errno.EACCES
    assert tool.cib("cib_erase")[0] == errno.EACCES


def test_a_forwarded_write_carries_no_privilege(world):
    world.cibs.nodes["n2"].receive(CONNECTD, Write(request_id="w", operation="bump", user="root"))
    [forward] = [message for message in world.cibs.links["n2", "n1"] if isinstance(message, Forward)]
    assert (forward.module, forward.privileged, forward.groups, forward.write.user) == (False, False, (), "remote:root")


def test_only_connectd_acts_for_a_user(world):
    world.enable_acls("r1", read="//resources")
    cib = world.cibs.nodes["n2"]
    cib.receive(Local("attrd"), Query(request_id="q", scope="status", user="r1"))
    assert isinstance(cib.replies[-1], Answer) and cib.replies[-1].xml.startswith("<status")


@pytest.mark.parametrize(
    ("writable", "request_xml", "is_allowed"),
    [
        ("//node_state[@uname='r1']/transient_attributes", SCORE, True),
        ("//nvpair[@name='master-db']", SCORE, True),
        ("//nvpair[@name='other']", SCORE, False),
        ("//resources", SCORE, False),
        ("//node_state[@uname='r1']", '<op task="update" attr_host="n1" attr_name="terminate" attr_value="1"/>', False),
        ("//resources", '<op task="update" attr_name="a" attr_value="1" attr_is_private="1"/>', True),
        ("//node_state[@uname='r1']", on_resource("lrm_delete"), True),
        ("//lrm_resource[@id='web']", on_resource("lrm_delete"), True),
        ("//lrm_resource[@id='web']", on_resource("lrm_delete", "db"), False),
        ("//node_state[@uname='r1']", on_resource("lrm_delete", node="n1"), False),
        ("//node_state[@uname='r1']", on_resource("probe_again", "", ""), False),
        ("/cib", on_resource("lrm_fail"), False),
    ],
)
def test_acls_apply_to_changes_that_attrd_and_the_dc_make(world, writable, request_xml, is_allowed):
    world.enable_acls("r1", write=writable)
    tool = world.connect("crmd" if "crm_task" in request_xml else "attrd")
    tool.send(request_xml)
    assert (bool(world.asked), tool.operations()) == ((True, []) if is_allowed else (False, ["destroy"]))
    assert is_allowed or "ACLs are on" in world.logged[-1]


def test_acls_close_the_shared_records(world):
    world.enable_acls("r1", write="//resources")
    tool = world.connect("attrd")
    tool.send('<op task="query" attr_name="resource-drill"/>')
    world.answer(Attributes, attributes=[Attribute("#readiness", "resource-drill", "x")])
    [(_, reply)] = tool.received()
    assert len(reply) == 0
    tool.send('<op task="update" attr_host="r1" attr_name="#node-check" attr_value="x" attr_is_private="1"/>')
    assert (tool.operations(), world.asked) == (["destroy"], [])


# Attributes ----------------------------------------------------------------------------------------------------------


def test_an_update_is_for_the_remote_node_and_is_acknowledged_when_it_is_in_the_cib(world):
    tool = world.connect("attrd")
    tool.send(SCORE)
    assert not tool.received()
    update = world.answer(Updated)
    assert update == UpdateAttribute(request_id=update.request_id, name="master-db", value="10", node="r1")
    assert [(operation, message.tag) for operation, message in tool.received()] == [("response", "ack")]
    assert not world.timers


def test_a_slow_update_is_acknowledged_early_and_is_resent_to_a_restarted_attrd(world):
    tool = world.connect("attrd")
    tool.send(SCORE)
    world.wait(tasks.SLOW_MS)
    assert tool.operations() == ["response"]
    world.give(Lost(Local("attrd")))
    world.give(Connected(Local("attrd")))
    assert world.answer(Updated) == world.answer(Updated)
    assert not tool.received()


def test_a_query_lists_only_the_node_that_it_names(world):
    tool = world.connect("attrd")
    tool.send('<op task="query" attr_name="a" attr_host="localhost"/>')
    world.answer(Attributes, attributes=[Attribute("n1", "a", "1"), Attribute("r1", "a", "2")])
    [(_, reply)] = tool.received()
    assert [dict(each.attrib) for each in reply] == [{"attr_host": "r1", "attr_value": "2"}]


@pytest.mark.parametrize("pattern", ["(a+)+$", ".*.*.*x", "a{200}", "[[:digit:]]", "[z-a]", "*", ""])
def test_a_pattern_that_is_invalid_or_could_take_long_is_refused(world, pattern):
    tool = world.connect("attrd")
    tool.send(f'<op task="update" attr_regex="{pattern}"/>')
    assert (tool.operations(), world.asked) == (["destroy"], [])


# The controller, the fencer and shutdown -----------------------------------------------------------------------------


def test_the_list_of_nodes_has_numbers_and_no_remote_nodes(world):
    tool = world.connect("crmd")
    tool.send('<request crm_task="list-nodes" reference="ref"/>', waits=False)
    [(operation, reply)] = tool.received()
    assert (operation, reply.get("reference")) == ("event", "ref")
    assert [each.values() for each in reply.iter("node")] == [["7", "n1", "member"], ["1", "n2", "lost"]]


def test_cleanup_and_fail_go_to_the_crmd_in_order(world):
    tool = world.connect("crmd")
    tool.send(on_resource("lrm_delete"), waits=False)
    tool.send(on_resource("lrm_fail"), waits=False)
    assert len(world.asked) == 1
    cleanup, fail = world.answer(Done), world.answer(Done, rc=1, reason="web is not running")
    assert cleanup == Cleanup(request_id=cleanup.request_id, resource_id="web", node="r1", only_failed=False)
    assert fail == FailResource(request_id=fail.request_id, resource_id="web", node="r1")
    assert tool.operations() == ["event", "destroy"]
    assert world.logged == ["refused a request from remote node r1: web is not running"]


def test_the_fencer_gives_its_history_and_does_nothing_else(world):
    tool = world.connect("stonith-ng")
    tool.send('<c st_op="st_fence_history" st_callid="2"/>')
    world.answer(FenceHistory, events=[FenceEvent("n1", "off", "crmd", "n2", "pdu", "n2", "success", 9)])
    [(_, reply)] = tool.received()
    assert (reply.get("st_rc"), reply.xpath("//st_history/*/@st_target")) == ("0", ["n1"])
    for request in ('<c st_op="st_fence"/>', f'<c st_op="st_fence_history" st_callopt="{0x80000}"/>'):
        tool.send(request)
        assert tool.received()[0][1].get("st_rc") == str(-errno.EOPNOTSUPP)
    assert not world.asked


SHUTDOWN = '<lrmd_ipc_proxy lrmd_ipc_op="shutdown_req" lrmd_ipc_session="0"/>'


def test_a_shutdown_is_recorded_even_if_the_daemon_does_not_wait(world):
    world.give(Lost(Local("cib")))
    world.notify(SHUTDOWN)
    world.proxy.on_disconnected("r1")
    world.give(Connected(Local("cib")))
    update = world.answer(Updated)
    assert (update.node, update.name, update.value, world.to_host) == ("r1", "shutdown", "1700000000", [])


@pytest.mark.parametrize(("maintenance", "answer"), [("0", "shutdown_ack"), ("1", "shutdown_nack")])
def test_a_node_in_maintenance_is_not_shut_down(world, maintenance, answer):
    world.configure(f'<node_state id="r1" node_in_maintenance="{maintenance}"/>')
    world.notify(SHUTDOWN)
    assert [element.get("lrmd_ipc_op") for _, element in world.to_host] == [answer]
    assert len(world.asked) == (answer == "shutdown_ack")


# Limits and bad input ------------------------------------------------------------------------------------------------


def test_a_tool_gets_an_error_when_a_worker_stays_down(world):
    world.give(Lost(Local("cib")))
    cibadmin, crm_node = world.connect("cib_rw"), world.connect("crmd")
    cibadmin.send('<cib_command cib_op="cib_query"/>')
    crm_node.send('<request crm_task="node-info"/>')
    world.wait(tasks.ANSWER_TIMEOUT_MS)
    assert cibadmin.received()[0][1].get("cib_rc") == str(-errno.ETIME)
    assert crm_node.operations() == ["destroy"]


def test_the_limits_of_one_host_do_not_affect_another(world):
    tools = [world.connect("attrd") for _ in range(router.MAX_SESSIONS + 1)]
    assert tools[-1].operations() == ["destroy"]
    query = '<op task="query" attr_name="a"/>'
    for tool in tools[: router.MAX_ACTIVE_REQUESTS + 1]:
        tool.send(query)
    assert len(world.asked) == router.MAX_ACTIVE_REQUESTS
    for _ in range(router.MAX_WAITING_REQUESTS):
        tools[0].send(query)
    assert tools[0].operations() == ["destroy"]
    world.connect("attrd", "r2").send(query)
    assert len(world.asked) == router.MAX_ACTIVE_REQUESTS + 1
    world.proxy.on_disconnected("r1")
    world.proxy.on_disconnected("r2")
    world.give(Connected(Local("attrd")))
    assert (len(world.asked), world.timers) == (router.MAX_ACTIVE_REQUESTS + 1, {})


def test_large_requests_are_limited_by_their_bytes(world):
    tool = world.connect("attrd")
    for _ in range(4):
        assert not tool.received()
        tool.send(f'<op task="query" attr_name="a" padding="{"x" * (router.MAX_WAITING_BYTES // 4)}"/>')
    assert tool.operations() == ["destroy"]


def test_random_requests_are_all_answered_and_leave_nothing_behind(world):
    chance = random.Random(1)
    operations = {
        "cib_rw": ("cib_op", "register cib_query cib_modify cib_create cib_delete cib_replace cib_apply_diff x"),
        "attrd": ("task", "query update update-both update-delay refresh clear-failure peer-remove"),
        "crmd": ("crm_task", "hello node-info list-nodes ping lrm_delete lrm_fail probe_again quit"),
        "stonith-ng": ("st_op", "register st_notify st_fence_history st_fence"),
    }
    names = ["cib_section", "cib_callopt", "attr_name", "attr_host", "attr_regex", "attr_dampening", "id", "on_node"]
    values = ["", "-1", "2", "66", "9" * 200, "x" * 300, "r1", "'", "//*", "//@id", "/", "..", "status", "é", "a b"]
    answers = {
        QueryAttributes: (Attributes, {"attributes": [Attribute("r1", "r1", "1")]}),
        GetState: (State, {"node": "n1", "fsm": "S_IDLE"}),
        GetFenceHistory: (FenceHistory, {"events": []}),
        Cleanup: (Done, {}),
        FailResource: (Done, {}),
    }
    for number in range(600):
        if number == 300:
            world = ProxyWorld()
            world.enable_acls("r1", read="/cib", write="//node_state")
        server = chance.choice(sorted(operations))
        key, choices = operations[server]
        attributes = {name: chance.choice(values) for name in chance.sample(names, 4)}
        request = etree.Element("request", {**attributes, key: chance.choice(choices.split())})
        if tag := chance.choice(["", "", "cib_calldata", "crm_xml"]):
            data = etree.SubElement(etree.SubElement(request, tag), chance.choice(["cib", "diff", "node"]), attributes)
            etree.SubElement(data, "primitive", id=chance.choice(values))
        tool = world.connect(server)
        tool.send(etree.tostring(request, encoding="unicode"))
        while world.asked:
            kind, fields = answers.get(type(world.asked[0][1]), (Updated, {}))
            world.answer(kind, **fields)
        assert tool.operations()[:1] in (["response"], ["destroy"]), etree.tostring(request)
        tool.notify("destroy")
        assert not world.timers


def test_changes_that_wait_for_a_fencing_neither_time_out_nor_block_attributes(world):
    view = world.cibs.view("n2", is_survivor=True)
    world.cibs.settle(1)
    tools = [world.connect("cib_rw") for _ in range(router.MAX_ACTIVE_REQUESTS)]
    for tool in tools:
        tool.send('<cib_command cib_op="cib_bump" cib_callopt="4096"/>')
    world.connect("attrd").send('<op task="query" attr_name="a"/>')
    assert len(world.asked) == 1
    for _ in range(2 * tasks.ANSWER_TIMEOUT_MS // 10_000):
        world.cibs.nodes["n2"].receive(Local("crmd"), PeerFencing(view=view))
        world.cibs.run(10_000)
        world.wait(10_000)
        world.connect("cib_ro").cib("cib_query")
    world.cibs.view("n2", quorate=True)
    world.cibs.settle(1)
    world.connect("cib_ro").cib("cib_query")
    assert [[reply.get("cib_rc") for _, reply in tool.received()] for tool in tools] == [["0"]] * len(tools)
