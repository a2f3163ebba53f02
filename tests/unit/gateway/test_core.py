# SPDX-License-Identifier: GPL-2.0-or-later
"""gatewayd's core: admission, ACLs, following, fencing and limits."""

import errno

import pytest

from ha.cib.msg import Query
from ha.gateway.core import followers, gatewayd, servers, session
from ha.gateway.model.connections import ExitIfUnused, NodeIds
from ha.ipc.restricted_requests import has_details, is_open
from ha.lib.machine import Connected, Finished, Lost
from ha.stonith.msg import Fenced, FenceEvent, FenceHistory, FenceNode, GetFenceHistory
from tests.unit.gateway.world import ALICE, STONITHD, UNIX_S, GatewayWorld

QUERY = '<cib_command cib_op="cib_query" cib_callid="2" {}/>'
FOLLOW = '<notify cib_op="cib_notify" cib_notify_type="cib_diff_notify" cib_notify_activate="1"/>'
PING = '<request crm_task="ping" crm_sys_to="pacemakerd" crm_sys_from="{}" reference="r"/>'
BY_ID, CONFIRMATION = 0x200, 0x8


@pytest.fixture
def world():
    return GatewayWorld()


def primitives(reply):
    return [each.get("id") for each in reply.iter("primitive")]


def add_resource(world, name):
    primitive = f'<primitive id="{name}" class="ocf" provider="heartbeat" type="Dummy"/>'
    world.configure(f"<cib><configuration><resources>{primitive}</resources></configuration></cib>")
    world.give()


def fencer(world, name="stonith_admin"):
    program = world.connect("stonith-ng")
    program.ask(f'<stonith_command st_op="register" st_clientname="{name}"/>')
    return program


def to_fencer(operation="st_fence", target="n1", options=0, arguments='st_device_action="off"'):
    data = f'<st_calldata><data st_target="{target}" {arguments}/></st_calldata>'
    return f'<stonith_command st_op="{operation}" st_callid="3" st_callopt="{options}">{data}</stonith_command>'


def fence_event(action="off", state="success", at_s=UNIX_S):
    return FenceEvent("n1", action, "crmd", "n2", "power", "n2", state, at_s)


# Admission -----------------------------------------------------------------------------------------------------------


def test_a_user_whom_the_own_sockets_refuse_is_refused(world):
    assert world.connect("cib_ro", uid=5, refusal="not in haclient").error == errno.EACCES
    assert "not in haclient" in world.logged[0]


def test_sbd_is_refused_on_every_socket_and_logged_once(world):
    for server in ("cib_ro", "pacemakerd", "stonith-ng", "crmd"):
        assert world.connect(server, program="sbd").error == errno.ECONNREFUSED
    assert len([line for line in world.logged if "sbd" in line]) == 1


@pytest.mark.parametrize(
    ("server", "first"),
    [
        ("cib_ro", '<cib_command cib_op="register" cib_clientname="sbd:pcmk"/>'),
        ("pacemakerd", PING.format("7_sbd:pcmk")),
    ],
)
def test_sbd_is_recognized_by_its_first_request_if_its_process_is_hidden(world, server, first):
    sbd = world.connect(server, program="")
    sbd.send(first)
    world.wait(10)
    assert (sbd.is_connected, sbd.responses, sbd.events) == (False, [], [])


def test_other_users_cannot_take_all_sessions_from_root(world):
    others = [world.connect("cib_ro", uid=ALICE).is_connected for _ in range(gatewayd.MAX_SESSIONS)]
    of_root = [world.connect("cib_ro").is_connected for _ in range(gatewayd.MAX_SESSIONS)]
    assert (sum(others), sum(others) + sum(of_root)) == (gatewayd.MAX_UNPRIVILEGED_SESSIONS, gatewayd.MAX_SESSIONS)


def test_the_worker_exits_a_minute_after_its_last_client(world):
    program = world.connect("cib_ro")
    world.wait(3 * gatewayd.IDLE_EXIT_MS)
    program.send_chunk(b"garbage")
    world.wait(gatewayd.IDLE_EXIT_MS - 1)
    assert not program.is_connected and world.other_requests == []
    world.wait(1)
    assert [each.request for each in world.other_requests] == [ExitIfUnused()]


# The CIB -------------------------------------------------------------------------------------------------------------


@pytest.mark.parametrize(
    ("uid", "claim", "seen"),
    [
        (0, "", ["r1", "web", "db"]),
        (0, 'cib_user="alice"', ["web"]),
        (ALICE, "", ["web"]),
        (ALICE, 'cib_user="root" acl_target="root"', ["web"]),
        (ALICE, 'cib_section="//primitive" cib_callopt="2"', ["web"]),
    ],
)
def test_acls_apply_to_the_user_of_the_connection(world, uid, claim, seen):
    world.enable_acls("alice", read="//primitive[@id='web']")
    assert primitives(world.connect("cib_ro", uid=uid).ask(QUERY.format(claim))) == seen


def test_an_expensive_xpath_is_refused_also_for_root(world):
    reply = world.connect("cib_ro").ask(QUERY.format('cib_section="//*[count(//*)]" cib_callopt="2"'))
    assert reply.get("cib_rc") == str(-errno.EINVAL)


@pytest.mark.parametrize("operation", ["cib_erase", "cib_bump", "cib_shutdown_req"])
def test_a_change_is_refused_with_a_reason(world, operation):
    reply = world.connect("cib_rw").ask(f'<cib_command cib_op="{operation}"/>')
    assert reply.get("cib_rc") == str(-errno.EOPNOTSUPP) and "Heartbeat" in reply[0][0].get("reason")
    assert world.to_cib == [] and operation in world.logged[0]


def test_root_gets_each_patch_and_other_users_only_the_version(world):
    root, alice = world.connect("cib_ro"), world.connect("cib_ro", uid=ALICE)
    for program in (root, alice):
        program.ask(FOLLOW)
    world.wait(2 * followers.VERSION_INTERVAL_MS)
    del root.events[:], alice.events[:]
    add_resource(world, "one")
    add_resource(world, "two")
    assert list(map(primitives, root.events)) == [["one"], ["two"]]
    world.wait(followers.VERSION_INTERVAL_MS)
    [patch] = [event[0][0] for event in alice.events]
    assert [each.tag for each in patch] == ["version"] and patch[0][0].get("epoch") == world.cib().get("epoch")


@pytest.mark.parametrize(("size", "before_ms", "after_ms"), [(400_000, 2_000, 2_100), (3_000_000, 9_999, 10_000)])
def test_the_reader_of_a_large_cib_is_notified_less_often(world, size, before_ms, after_ms):
    pairs = "".join(f'<nvpair id="p{n}" name="p{n}" value="{"x" * 10_000}"/>' for n in range(size // 10_000))
    defaults = f'<rsc_defaults><meta_attributes id="large">{pairs}</meta_attributes></rsc_defaults>'
    world.configure(f"<cib><configuration>{defaults}</configuration></cib>")
    alice = world.connect("cib_ro", uid=ALICE)
    for request in (QUERY.format(""), FOLLOW):
        alice.ask(request)
    world.wait(2 * followers.MAX_VERSION_INTERVAL_MS)
    del alice.events[:]
    add_resource(world, "one")
    world.wait(before_ms)
    assert alice.events == []
    world.wait(after_ms - before_ms)
    assert len(alice.events) == 1


def test_a_follower_that_falls_behind_gets_the_version_instead_of_a_long_queue(world, monkeypatch):
    monkeypatch.setattr(followers, "MAX_UNSENT_EVENTS", 2)
    program = world.connect("cib_ro")
    program.ask(FOLLOW)
    world.wait(2 * followers.VERSION_INTERVAL_MS)
    program.reads, program.events = False, []
    for name in "abcd":
        add_resource(world, name)
    world.wait(1_000)
    program.resume_reading()
    world.wait(followers.VERSION_INTERVAL_MS)
    assert list(map(primitives, program.events)) == [["a"], ["b"], []]


def test_root_gets_each_patch_from_the_moment_at_which_it_follows(world):
    first, second = world.connect("cib_ro"), world.connect("cib_ro")
    for program, name in ((first, "a"), (second, "b")):
        program.ask(FOLLOW)
        add_resource(world, name)
    world.wait(followers.MAX_VERSION_INTERVAL_MS)
    assert list(map(primitives, first.events)) == [[], ["a"], ["b"]]
    assert list(map(primitives, second.events)) == [[], ["b"]]


def test_patches_resume_only_when_the_follower_has_had_time_to_read_the_cib_again(world, monkeypatch):
    monkeypatch.setattr(followers, "MAX_UNSENT_EVENTS", 1)
    program = world.connect("cib_ro")
    program.ask(FOLLOW)
    program.reads, program.events = False, []
    for name in "ab":
        add_resource(world, name)
    program.resume_reading()
    for name in "cd":
        world.wait(followers.VERSION_INTERVAL_MS)
        add_resource(world, name)
    world.wait(2 * followers.VERSION_INTERVAL_MS)
    add_resource(world, "e")
    assert list(map(primitives, program.events)) == [["a"], [], [], [], ["e"]]


def test_a_client_that_does_not_read_is_not_read_and_then_disconnected(world):
    program = world.connect("cib_ro")
    program.reads = False
    program.send(QUERY.format(""))
    world.wait(session.STALL_MS - 1)
    assert program.is_connected and not program.receiving
    world.wait(1)
    assert not program.is_connected and "has not read" in world.logged[0]


def test_unread_replies_are_limited(world, monkeypatch):
    monkeypatch.setattr(gatewayd, "MAX_UNSENT_BYTES", 2_000)
    programs = [world.connect("cib_ro") for _ in range(4)]
    for program in programs:
        program.reads = False
        program.send(QUERY.format(""))
    world.wait(100)
    assert sum(program.is_connected for program in programs) == 1


def test_clients_take_turns_with_a_pause_as_long_as_the_last_request(world):
    fencer(world).send(to_fencer("st_fence_history"))
    for _ in range(3):
        world.connect("cib_ro").send(QUERY.format(""))
    world.wait(500)
    world.answer(FenceHistory, events=[])
    world.wait(499)
    assert world.to_cib == []
    world.wait(1)
    assert list(map(type, world.to_cib)) == [Query]


# pacemakerd and the controller ---------------------------------------------------------------------------------------


@pytest.mark.parametrize(
    ("node_id", "value", "state"), [("uuid", "17", "shutting_down"), ("uuid", "0", "running"), ("7", "17", "running")]
)
def test_the_ping_shows_whether_this_node_is_shutting_down(world, node_id, value, state):
    world.configure(
        f'<cib><status><node_state id="{node_id}"><transient_attributes id="t"><instance_attributes id="i">'
        f'<nvpair id="s" name="shutdown" value="{value}"/></instance_attributes></transient_attributes></node_state>'
        "</status></cib>"
    )
    program = world.connect("pacemakerd")
    assert program.ask(PING.format("7_crm_mon")).get("status") == "112"
    assert program.events[0].find("crm_xml/ping_response").get("pacemakerd_state") == state


@pytest.mark.parametrize(("server", "task"), [("pacemakerd", "quit"), ("crmd", "lrm_delete")])
def test_other_requests_end_the_connection(world, server, task):
    program = world.connect(server)
    program.send(f'<request crm_task="{task}"/>')
    assert not program.is_connected and task in world.logged[0]


# Fencing -------------------------------------------------------------------------------------------------------------


def test_stonithds_own_socket_serves_the_same_requests_to_every_user():
    """gatewayd relays them without a check of its own."""
    assert is_open("stonithd", FenceNode(request_id="", target="n1", action="off", timeout_ms=1))
    assert is_open("stonithd", GetFenceHistory(request_id=""))
    assert not has_details(FenceHistory(request_id="", events=[fence_event()]))


@pytest.mark.parametrize(("name", "is_automatic"), [("stonith_admin", False), ("stonith-api", True)])
@pytest.mark.parametrize(("ok", "error"), [(True, 0), (False, errno.EIO)])
def test_a_fencing_is_answered_with_its_result_however_long_it_takes(world, name, is_automatic, ok, error):
    program = fencer(world, name)
    program.send(to_fencer(target="N1"))
    world.wait(600_000)
    assert program.responses == [] and primitives(world.connect("cib_ro").ask(QUERY.format("")))
    asked = world.answer(Fenced, target="n1", action="off", ok=ok, reason="no power")
    assert (asked.request.target, asked.program, asked.is_automatic) == ("n1", name, is_automatic)
    assert program.responses[0].get("st_rc") == str(-error)


def test_a_fencing_is_not_repeated_after_a_restart_of_stonithd(world):
    program = fencer(world)
    program.send(to_fencer())
    world.give(Lost(STONITHD), Connected(STONITHD))
    assert len(world.to_stonithd) == 1 and "may still be fenced" in program.responses[0].get("exit-reason")


@pytest.mark.parametrize(
    ("request_xml", "error"),
    [
        (to_fencer(options=CONFIRMATION), errno.EOPNOTSUPP),
        (to_fencer("st_device_register"), errno.EOPNOTSUPP),
        (to_fencer("st_fence_history", options=0x80000), errno.EOPNOTSUPP),
        (to_fencer(arguments='st_device_action="melt"'), errno.EINVAL),
        (to_fencer(target=""), errno.ENODEV),
    ],
)
def test_other_requests_do_not_reach_stonithd(world, request_xml, error):
    assert fencer(world).ask(request_xml).get("st_rc") == str(-error)
    assert world.to_stonithd == []


@pytest.mark.parametrize(("number", "targets"), [("7", ["n2"]), ("-2", ["n1"]), ("9", [])])
def test_an_id_is_corosyncs_and_not_the_cibs(world, number, targets):
    program = fencer(world, "stonith-api")
    program.send(to_fencer(target=number, options=BY_ID))
    world.give(Finished(world.other_requests[0].operation, NodeIds({7: "n2", 2**32 - 2: "n1"})))
    assert [each.request.target for each in world.to_stonithd] == targets
    assert [reply.get("st_rc") for reply in program.responses] == ([] if targets else [str(-errno.ENODEV)])


@pytest.mark.parametrize(("age_s", "is_fenced"), [(59, False), (61, True)])
def test_a_recent_fencing_satisfies_a_request_with_a_tolerance(world, age_s, is_fenced):
    fencer(world).send(to_fencer(arguments='st_device_action="off" st_tolerance="60"'))
    world.answer(FenceHistory, events=[fence_event(at_s=UNIX_S - age_s)])
    assert bool(world.to_stonithd) == is_fenced


def test_dlm_does_not_see_an_unfencing(world):
    program = fencer(world, "stonith-api")
    program.send(to_fencer("st_fence_history"))
    world.answer(FenceHistory, events=[fence_event("on"), fence_event("reboot")])
    assert [each.get("st_device_action") for each in program.responses[0].iter("st_execute")] == ["reboot"]


def test_pending_fencings_are_limited(world):
    program = fencer(world)
    for _ in range(servers.MAX_FENCINGS + 1):
        program.send(to_fencer(), flags=0)
    assert len(world.to_stonithd) == servers.MAX_FENCINGS and not program.is_connected


def test_followers_of_the_history_are_notified_of_each_new_result(world):
    program = fencer(world)
    for kind in (followers.FENCED, followers.HISTORY_CHANGED):
        program.ask(f'<notify st_op="st_notify" st_notify_activate="{kind}"/>')
    old = fence_event(at_s=5)
    for events in ([old], [old], [old, fence_event(state="pending")], [old, fence_event()]):
        world.answer(FenceHistory, events=events)
        world.wait(followers.HISTORY_POLL_MS)
    kinds = [event.get("subt") for event in program.events]
    assert kinds == [followers.HISTORY_CHANGED, followers.FENCED, followers.HISTORY_CHANGED]
