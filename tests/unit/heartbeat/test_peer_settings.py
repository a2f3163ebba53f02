# SPDX-License-Identifier: GPL-2.0-or-later
"""What a node learns of its peers' keys and times, and which changes of its own they could not follow."""

import pytest
from msgspec.structs import replace

from ha.admin import key_harms
from ha.heartbeat.model.authkeys import Key
from ha.heartbeat.model.ha_cf import PROFILES
from ha.heartbeat.model.peer_settings import pace_conflicts, pace_of
from ha.heartbeat.msg import GetPeerSettings, Pace, PeerLine
from ha.lib.machine import Client, Finished, Received
from ha.root import Root
from tests.unit.heartbeat.test_nodes import settled
from tests.unit.heartbeat.wire_world import KEYS

DEFAULT, VM = pace_of(PROFILES["default"]), pace_of(PROFILES["vm"])
PATIENT = Pace(DEFAULT.keepalive_ms, VM.deadtime_ms)
OLD, NEW = KEYS.signing, 9


def give_key(world, node, secret, signing=OLD):
    keys = replace(KEYS, signing=signing, keys=(*KEYS.keys, Key(NEW, "hmac-sha256", secret)))
    world.step(node, Finished("authkeys", keys))


def survey(world):
    replies = world.hosts["a"].replies
    replies.clear()
    world.step("a", Received(Client("ha", 1, 0), GetPeerSettings()))
    while not replies:
        world.run(10)
    return replies[0].message


@pytest.fixture
def world(monkeypatch):
    world = settled("abc")
    monkeypatch.setattr(key_harms, "read_peer_settings", lambda root: survey(world))
    monkeypatch.setattr(key_harms, "LOAD_TIMEOUT_S", 0)
    return world


def harmed(assessment):
    return [name for harm in assessment.harms for name in harm.subjects]


def test_a_key_may_sign_only_when_all_peers_have_the_same_secret(world):
    give_key(world, "a", b"new")
    give_key(world, "b", b"generated separately")
    assert harmed(key_harms.assess_use(Root(""), NEW)) == ["b", "c"]
    for node in "bc":
        give_key(world, node, b"new")
    assert harmed(key_harms.assess_use(Root(""), NEW)) == []


def test_a_key_may_not_be_removed_while_a_peer_signs_with_it(world):
    for node in "abc":
        give_key(world, node, b"new")
    for node in "ab":
        give_key(world, node, b"new", signing=NEW)
    assert harmed(key_harms.assess_removal(Root(""), OLD)) == ["c"]


def test_a_peer_that_does_not_answer_refuses_nothing(world):
    for node in "ab":
        give_key(world, node, b"new")
    world.cut.add(("c", "a"))
    assessment = key_harms.assess_use(Root(""), NEW)
    assert (assessment.harms, assessment.warnings) == ((), ("could not find out the keys of c",))


@pytest.mark.parametrize(
    ("running", "wanted", "peer", "conflict"),
    [
        (DEFAULT, VM, DEFAULT, "keepalive 1000 ms is too long for b"),
        (VM, DEFAULT, VM, "deadtime 1000 ms is too short for b"),
        (DEFAULT, PATIENT, DEFAULT, ""),
        (PATIENT, VM, PATIENT, ""),
        (VM, PATIENT, VM, ""),
        (PATIENT, DEFAULT, PATIENT, ""),
        (VM, Pace(900, VM.deadtime_ms), DEFAULT, ""),  # a repair, although it is incomplete
    ],
)
def test_times_change_only_as_far_as_the_peers_can_follow(running, wanted, peer, conflict):
    found = "".join(pace_conflicts(running, wanted, {"b": PeerLine(peer, 1, (1,))}))
    assert found.startswith(conflict) and bool(found) == bool(conflict)
