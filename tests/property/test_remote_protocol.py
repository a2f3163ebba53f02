# SPDX-License-Identifier: GPL-2.0-or-later
"""Frames survive any split of the stream, and nothing that a remote host sends breaks connectd's core."""

import bz2
import contextlib
import struct

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st
from lxml import etree

from ha.cib.language.xml_text import is_xml
from ha.lrm.msg import CancelOperation, ForgetResource, OperationResult, Resource
from ha.remote.model import frames, protocol
from ha.remote.model.channel import Failed, Opened
from ha.remote.model.frames import MAX_FRAME_BYTES, Decoder, ProtocolError
from ha.remote.msg import ConnectionOperationDone, GetRemoteHistories
from tests.unit.remote.scripted_host import Bench, connection_request, frame


def header(total, plain, compressed=0, offset=40, order="<"):
    return struct.pack(f"{order}IIQQIIII", 0xBADADBBD, 1, 1, 0, total, offset, compressed, plain)


def foreign_frame(payload, order, is_compressed, padding):
    plain = payload + b"\0"
    body = bz2.compress(plain) if is_compressed else plain
    offset = 40 + padding
    return header(offset + len(body), len(plain), len(body) * is_compressed, offset, order) + bytes(padding) + body


@given(
    st.lists(st.tuples(st.binary(), st.sampled_from("<>"), st.booleans(), st.integers(0, 9)), max_size=4),
    st.integers(1, 200),
)
def test_frames_are_read_in_any_byte_order_and_any_pieces(sent, size):
    stream, decoder = b"".join(foreign_frame(*each) for each in sent), Decoder()
    received = [payload for at in range(0, len(stream), size) for payload in decoder.feed(stream[at : at + size])]
    assert received == [payload for payload, *_ in sent]


@given(st.binary())
def test_our_frames_have_pacemakers_layout(payload):
    assert b"".join(frames.encode(payload, 1)) == foreign_frame(payload, "<", False, 0)


BOMB = bz2.compress(bytes(100_000))


@pytest.mark.parametrize(
    ("data", "cause"),
    [
        (b"HTTP", "check that the port belongs to pacemaker-remoted"),
        (header(MAX_FRAME_BYTES + 1, MAX_FRAME_BYTES - 39), "exceeds the limit"),
        (header(50, MAX_FRAME_BYTES + 1, 10), "exceeds the limit"),
        (header(40, 0), "does not match"),
        (header(10, 10, offset=0), "does not match"),
        (header(41, 1) + b"x", "zero byte"),
        (header(43, 5, 3) + b"xyz", "not valid bzip2"),
        (header(40 + len(BOMB), 100_000, len(BOMB)), "compression ratio"),
        (header(40 + len(BOMB), 100, len(BOMB)) + BOMB, "announced 100 bytes"),
    ],
)
def test_an_invalid_frame_is_refused_with_its_cause(data, cause):
    with pytest.raises(ProtocolError, match=cause):
        list(Decoder().feed(data))


@pytest.mark.parametrize(
    "payload",
    [
        b'<!DOCTYPE a [<!ENTITY b SYSTEM "file:///none">]><a c="&b;"/>',
        b"<a>" + b"<b/>" * protocol.MAX_TAGS + b"</a>",
        b"<a " + b" ".join(b"b%d = ''" % number for number in range(protocol.MAX_ATTRIBUTES + 1)) + b"/>",
        b"<a>" * 1_000 + b"</a>" * 1_000,
    ],
    ids=["entity", "tags", "attributes", "depth"],
)
def test_expensive_xml_is_not_read(payload):
    assert isinstance(protocol.decode(payload), protocol.Unreadable)


@given(st.dictionaries(st.text(min_size=1).filter(is_xml), st.text().filter(is_xml), max_size=4))
def test_any_parameter_reaches_the_daemon(parameters):
    request = protocol.Exec(resource_id="web", action="start", timeout_ms=1, parameters=parameters)
    sent = etree.fromstring(protocol.encode(request, 1)).find(".//attributes")
    assert {**sent.attrib, **{each.get("name"): each.get("value") for each in sent}} == parameters


RESULT = frame(
    "lrmd_notify", "notify", op="lrmd_rsc_exec", rsc_id="web", rsc_interval=0, callid=1, exec_rc=0, exec_op_status=0,
    rsc_exit_reason="a", rsc_output="b",
)[40:-1]  # fmt: skip


@given(st.integers(0, len(RESULT)), st.integers(0, 9), st.binary(max_size=9) | st.text('<>"&=-9é ').map(str.encode))
def test_a_damaged_message_raises_nothing_but_a_protocol_error(at, removed, inserted):
    with contextlib.suppress(ProtocolError):
        message = protocol.decode(RESULT[:at] + inserted + RESULT[at + removed :])
        assert not isinstance(message, protocol.Executed) or is_xml(message.exit_reason + message.output)


RESOURCES = st.sampled_from(("a", "b"))
NUMBERS = st.sampled_from((0, 0, 0, 1, 1, 2, 7, -1, -19, 300, 2**33))
REQUESTS = st.tuples(
    st.just("run"), RESOURCES, st.sampled_from(("start", "stop", "monitor", "monitor", "promote", "migrate_to")),
    st.sampled_from((0, 0, 300)), st.sampled_from((0, 0, 200)),
)  # fmt: skip
ANSWERS = st.tuples(st.sampled_from(("accept", "accept", "report", "report", "reply")), st.integers(1, 3), NUMBERS)
OTHERS = st.one_of(
    st.tuples(st.sampled_from(("cancel", "forget")), RESOURCES),
    st.tuples(st.just("act"), st.sampled_from(("start", "stop", "monitor", "migrate_to", "migrate_from", "reload"))),
    st.tuples(st.just("wait"), st.sampled_from((100, 1_000, 100_000))),
    st.tuples(st.sampled_from(("histories", "new client", "close", "garbage"))),
)


class Course:
    """Plays random requests against a host that answers at random."""

    def __init__(self):
        self.bench = Bench([connection_request("start")])
        self.requests, self.actions, self.reporters = [], [], []

    def play(self, step):
        bench = self.bench
        match step:
            case "run", name, operation, interval_ms, delay_ms:
                fields = {"interval_ms": interval_ms * (operation == "monitor"), "start_delay_ms": delay_ms}
                self.requests.append(bench.run(operation, resource=Resource(name, "lsb", "x"), **fields))
            case "cancel", name:
                bench.ask(CancelOperation(resource_id=name, operation="monitor", interval_ms=300, node="r1"))
            case "forget", name:
                bench.ask(ForgetResource(resource_id=name, user_data=str(next(bench.serials)), node="r1"))
            case "act", action:
                self.actions.append(bench.act(action).request_id)
            case "wait", delay_ms:
                bench.advance(delay_ms)
            case ("histories",):
                bench.ask(GetRemoteHistories())
            case _ if not bench.hosts[-1].is_closed:
                self.answer(bench.hosts[-1], step)

    def answer(self, host, step):
        if not host.requests:
            host.finish(Opened())
            host.reply(host.last("register"), 0)
        match step:
            case "accept", back, _ if host.all("exec"):
                self.reporters.append((host, host.begin(host.all("exec")[-back:][0])))
            case "report", back, number if own := [report for sender, report in self.reporters if sender is host]:
                own[-back:][0](number, status=number, exec_time=number)
            case "reply", back, number:
                host.reply(host.requests[-back:][0], number)
            case ("new client",):
                host.notify("lrmd_rsc_new_client")
            case ("close",):
                host.finish(Failed("closed", "closed"))
            case ("garbage",):
                host.send(b"garbage")


@pytest.mark.heavy
@settings(max_examples=200)
@given(st.lists(st.one_of(REQUESTS, ANSWERS, ANSWERS.map(tuple), OTHERS), min_size=15, max_size=50))
def test_every_request_ends_once_whatever_the_host_does(steps):
    course = Course()
    bench = course.bench
    for step in [*steps, ("act", "stop"), ("wait", 100_000)]:
        course.play(step)
    assert (bench.timers, bench.has_exited, all(host.is_closed for host in bench.hosts)) == ({}, True, True)
    assert [each.request_id for each in bench.take(ConnectionOperationDone)] == course.actions
    results = bench.take(OperationResult)
    identity = lambda each: (each.node, each.resource, each.operation, each.interval_ms)  # noqa: E731
    requested = {each.user_data: identity(each) for each in course.requests}
    assert all(requested[each.user_data] == identity(each) and 0 <= each.rc <= 255 for each in results)
    keys = [each.user_data for each in results if not each.interval_ms]
    assert len(keys) == len(set(keys))
    last_requests = {identity(each): each.user_data for each in course.requests if not each.interval_ms}
    assert set(last_requests.values()) <= set(keys)  # an earlier one may have been merged
