# SPDX-License-Identifier: GPL-2.0-or-later
"""Resource messages to and from the haresources worker, with peers of both kinds."""

from __future__ import annotations

import pytest

from ha.heartbeat.core.announcements import is_announcement
from ha.heartbeat.model.wire import Fields, encode_unsigned, unpack
from ha.heartbeat.msg import Announce, Announced, ApiFrame, NodeStatus, NothingRuns
from ha.ipc.codec import decode, encode
from ha.lib.machine import Connected, Effect, Local, Lost, Note, Received, Send, Stopping
from tests.unit.heartbeat.test_api import signed_on
from tests.unit.heartbeat.test_legacy import OldPeer, of_type
from tests.unit.heartbeat.wire_world import KEYS, World

WORKER = Local("haresources")
HELD = {"t": "resource", "rsc_hold": "none", "rtype": "full", "isstable": "0"}


def old_pair() -> OldPeer:
    world = World(["a", "b"])
    world.start("a")
    world.run(50)
    peer = OldPeer(world)
    for state in ("init", "up", "active"):
        peer.status(state)
    return peer


def told(effects: list[Effect], kind: type) -> list[object]:
    return [e.message for e in effects if isinstance(e, Send) and e.to == WORKER and isinstance(e.message, kind)]


def test_the_worker_receives_node_statuses_when_it_connects() -> None:
    statuses = told(old_pair().world.step("a", Connected(WORKER)), NodeStatus)
    assert {(status.node, status.state) for status in statuses} >= {("b", "active")}  # type: ignore[attr-defined]


def test_an_announcement_goes_to_a_heartbeat_3_as_a_numbered_packet() -> None:
    peer = old_pair()
    peer.world.step("a", Connected(WORKER))
    effects = peer.world.step("a", Received(WORKER, Announce(fields=HELD)))
    packets = [unpack(e.message.data, KEYS) for e in effects if isinstance(e, Send) and hasattr(e.message, "data")]
    said = of_type(packets, "resource")
    assert said
    assert {name: said[0].text(name) for name in HELD} == HELD
    assert said[0].hexadecimal("seq")


def test_heartbeat_3_announcements_reach_the_worker_in_order_and_once() -> None:
    peer = old_pair()
    world = peer.world
    world.step("a", Connected(WORKER))
    heard: list[object] = []
    step = world.step

    def listen(node: str, event: object) -> list[Effect]:
        effects = step(node, event)  # type: ignore[arg-type]
        heard.extend(told(effects, Announced))
        return effects

    world.step = listen  # type: ignore[method-assign]
    first = peer.seq + 1
    peer.say("ask_resources", seq=first + 1, rsc_hold="all", info="me")
    assert heard == []
    peer.say("resource", seq=first, rsc_hold="all", rtype="full", isstable="1")
    peer.say("resource", seq=first, rsc_hold="all", rtype="full", isstable="1")
    assert [message.fields["t"] for message in heard] == ["resource", "ask_resources"]  # type: ignore[attr-defined]
    assert heard[0].fields == {"t": "resource", "rsc_hold": "all", "rtype": "full", "isstable": "1"}  # type: ignore[attr-defined]


@pytest.mark.parametrize(
    "fields", [{}, {"t": "status"}, {"t": "resource", "src": "x"}, {"t": "resource", "info": "a\nb"},
               {"t": "resource", "info": "x" * 2000}],
)  # fmt: skip
def test_an_invalid_announcement_is_not_sent(fields: dict[str, str]) -> None:
    assert not is_announcement(fields)
    peer = old_pair()
    peer.world.step("a", Connected(WORKER))
    effects = peer.world.step("a", Received(WORKER, Announce(fields=fields)))
    assert [effect.level for effect in effects if isinstance(effect, Note)] == ["error"]
    assert not [effect for effect in effects if isinstance(effect, Send)]


def test_a_clients_standby_request_reaches_the_local_worker() -> None:
    """Debian's ipfail requests standby this way. The request stays local; other resource messages are not passed on."""
    world = old_pair().world
    world.step("a", Connected(WORKER))
    ipfail = signed_on(world, name="ipfail")

    def say(**fields: str) -> list[Effect]:
        return world.step("a", Received(ipfail, ApiFrame(data=encode_unsigned(Fields(fields.items())))))

    effects = say(t="ask_resources", rsc_hold="all", info="me")
    assert told(effects, Announced) == [Announced(node="a", fields={"t": "ask_resources", "rsc_hold": "all"})]
    assert len([effect for effect in effects if isinstance(effect, Send)]) == 1
    assert told(say(t="shutdone", st="dead"), Announced) == []


@pytest.mark.parametrize("nothing_runs", [True, False])
def test_the_leave_message_is_sent_only_if_the_worker_reports_nothing_running(nothing_runs: bool) -> None:
    world = World(["a", "b"])
    for name in ("a", "b"):
        world.start(name)
    world.run(3_000)
    world.step("a", Connected(WORKER))
    if nothing_runs:
        world.step("a", Received(WORKER, NothingRuns()))
    assert any(isinstance(effect, Send) for effect in world.step("a", Stopping())) == nothing_runs


def test_a_heartbeat_3_peer_gets_no_leave_message() -> None:
    """The peer receives only the worker's `shutdone`.

    A Heartbeat 3 that receives a dead status while it starts stays in transition and never acquires its own groups.
    """
    world = old_pair().world
    world.step("a", Connected(WORKER))
    world.step("a", Received(WORKER, NothingRuns()))
    assert not [effect for effect in world.step("a", Stopping()) if isinstance(effect, Send)]


def test_announcements_between_native_nodes_use_the_association() -> None:
    world = World(["a", "b"])
    for name in ("a", "b"):
        world.start(name)
    world.run(3_000)
    world.step("b", Connected(WORKER))
    world.step("a", Connected(WORKER))
    world.step("a", Received(WORKER, Announce(fields=HELD)))
    world.run(500)
    delivered = [message for module, message in world.hosts["b"].delivered if module == "haresources"]
    assert [decode(message.body) for message in delivered] == [Announced(node="a", fields=HELD)]


def test_an_announcement_received_during_a_worker_restart_is_delivered_once() -> None:
    """Heartbeat 3 does not repeat a request, and waits an hour for the answer."""
    peer = old_pair()
    peer.world.step("a", Connected(WORKER))
    peer.world.step("a", Lost(WORKER))
    peer.say("ask_resources", seq=peer.seq + 1, rsc_hold="all", info="done")
    heard = told(peer.world.step("a", Connected(WORKER)), Announced)
    assert heard == [Announced(node="b", fields={"t": "ask_resources", "rsc_hold": "all", "info": "done"})]
    assert not told(peer.world.step("a", Connected(WORKER)), Announced)


def test_invalid_utf8_is_replaced_before_it_reaches_the_worker() -> None:
    world = old_pair().world
    world.step("a", Connected(WORKER))
    frame = ApiFrame(data=b">>>\nt=ask_resources\ninfo=me\nrsc_hold=\xff\n<<<\n")
    effects = world.step("a", Received(signed_on(world, name="ipfail"), frame))
    sent = [decode(encode(effect.message)) for effect in effects if isinstance(effect, Send)]
    assert sent == [Announced(node="a", fields={"t": "ask_resources", "rsc_hold": "?"})]


def test_a_client_cannot_forge_a_message_type_through_classic_framing() -> None:
    world = World(["a", "b"], config="msgfmt classic")
    world.start("a")
    world.run(50)
    OldPeer(world).status("active")
    frame = ApiFrame(data=encode_unsigned(Fields([("(0)t", "shutdone"), ("st", "dead")])))
    effects = world.step("a", Received(signed_on(world, name="ipfail"), frame))
    packets = [unpack(e.message.data, KEYS) for e in effects if isinstance(e, Send) and hasattr(e.message, "data")]
    assert not of_type(packets, "shutdone")
