# SPDX-License-Identifier: GPL-2.0-or-later
"""A key rotation on corosync. Each reload of the fake checks that it does not split a partition."""

import time
from functools import partial
from itertools import count

import pytest

from ha.admin.kit.peers import Peers
from ha.admin.rotation import guard, offer, requests
from ha.admin.rotation.corosync import Corosync, Status
from ha.admin.rotation.steps import why_no_rotation
from ha.client.errors import ClientError
from ha.client.process.clock import wait_while
from tests.unit.rotation.machines import STALL_S, CorosyncCluster, HastyClock

CONF = "/etc/corosync/corosync.conf"
KEY = b"second" * 50
LISTING = """\
runtime.config.totem.consensus (u32) = 3600
runtime.config.totem.token (u32) = 3000
runtime.members.1.status (str) = joined
runtime.members.2.status (str) = left
runtime.members.30.status (str) = joined
runtime.services.cfg.3.rx (u64) = 1
runtime.services.cfg.4.rx (u64) = 6
runtime.services.cfg.4.tx (u64) = 2
runtime.votequorum.this_node_id (u32) = 30
"""


@pytest.fixture
def cluster(tmp_path):
    return CorosyncCluster(tmp_path)


def boot_with_another_key(cluster, name):
    cluster.write(name, "/etc/corosync/authkey", name * 100)
    cluster.boot(name)


def offer_key(cluster, name):
    Peers(cluster, "rotation").ask(name, requests.OfferKey(KEY, time.monotonic() + offer.WINDOW_S), object)


def is_in_the_window(cluster, victim):
    """Return True if the victim has written the key, and has neither answered nor reloaded."""
    return [name for node, name in cluster.power.steps if node == victim][-1:] == ["write"]


@pytest.mark.parametrize(("nodes", "victim"), [(2, "n1"), (2, "n2"), (3, "n1"), (3, "n3")])
def test_a_node_returns_after_a_power_cut_before_any_step(tmp_path, nodes, victim):
    cluster = CorosyncCluster(tmp_path, ("n1", "n2", "n3")[:nodes])
    for at in count():
        former = cluster.only_key()
        if not cluster.rotate_until_power_cut(victim, at):
            break
        cluster.let_guards_end()
        survivors_key = cluster.only_key()  # so any survivor could reboot
        cluster.boot(victim)
        assert cluster.keys() == {survivors_key} or is_in_the_window(cluster, victim)
        cluster.rotate(on=cluster.names[at % nodes])
        assert cluster.only_key() not in (former, survivors_key)
    assert at > 15


@pytest.mark.parametrize("victim", ["n1", "n3"])
def test_the_repair_can_be_interrupted_too_and_repeated_at_once(cluster, victim):
    for at in count():
        boot_with_another_key(cluster, "n3")
        if not cluster.rotate_until_power_cut(victim, at):
            break
        cluster.boot(victim)
        former = cluster.keys()
        cluster.rotate(on=cluster.names[at % 3])
        cluster.let_guards_end()
        assert cluster.only_key() not in former
    assert at > 15


@pytest.mark.parametrize("on", ["n1", "n2", "n3"])
def test_nodes_that_all_have_different_keys_are_brought_together(cluster, on):
    for name in cluster.names:
        boot_with_another_key(cluster, name)
    cluster.rotate(on)
    assert cluster.only_key()


@pytest.mark.parametrize("without", [["n3"], ["n2", "n3"]])
def test_lost_nodes_are_locked_out_when_the_rotation_returns(cluster, without):
    known = cluster.only_key()
    cluster.power.off.update(without)
    cluster.rotate(without=without)
    assert cluster.only_key() != known
    assert not any(each.in_flight for each in cluster.corosyncs.values()), "the former key is still accepted"
    assert not any(node in without for node, _ in cluster.power.steps)


def test_the_others_restore_their_key_at_once_if_a_node_cannot_store_it(cluster, monkeypatch):
    def fail(_):
        raise OSError("No space left on device")

    before = cluster.files()
    monkeypatch.setattr(cluster.corosyncs["n3"], "store_key", fail)
    with pytest.raises(ClientError, match="on n3: No space"):
        cluster.rotate()
    assert cluster.files() == before


def test_a_node_that_has_refused_the_reload_is_named(cluster, monkeypatch):
    refusing, reload = cluster.corosyncs["n3"], cluster.corosyncs["n1"].reload

    def reload_without_n3():
        former = refusing.loaded, refusing.sent, refusing.in_flight
        reload()
        refusing.loaded, refusing.sent, refusing.in_flight = former

    monkeypatch.setattr(cluster.corosyncs["n1"], "reload", reload_without_n3)
    monkeypatch.setattr(offer, "wait_while", partial(wait_while, clock=HastyClock()))
    monkeypatch.setattr(offer, "POLL_S", 0.1)
    with pytest.raises(ClientError, match="on n3: corosync has not loaded the new key"):
        cluster.rotate()


def test_an_offer_lasts_until_no_reload_can_arrive(cluster):
    former, clock = cluster.only_key(), HastyClock()
    offer_key(cluster, "n2")
    guard.guard(cluster.roots["n2"], cluster.corosyncs["n2"], clock)
    assert cluster.only_key() == former
    assert clock.slept_s > offer.WINDOW_S + STALL_S


def test_an_offer_stays_if_corosync_has_been_restarted_with_it(cluster):
    offer_key(cluster, "n2")
    restarted = type(cluster.corosyncs["n2"])(cluster, "n2")
    guard.guard(cluster.roots["n2"], restarted, HastyClock())
    assert restarted.stored_key() == restarted.loaded == KEY


def test_a_coordinator_that_is_late_does_not_reload(cluster, monkeypatch):
    former, clock = cluster.only_key(), HastyClock()
    monkeypatch.setattr(offer, "time", clock)
    monkeypatch.setattr(cluster.corosyncs["n1"], "start_guard", lambda: clock.sleep(offer.WINDOW_S))
    with pytest.raises(ClientError, match="within 30 s"):
        cluster.rotate()
    assert {each.loaded for each in cluster.corosyncs.values()} == {former}


def test_a_partition_that_is_not_caused_by_the_key_is_reported(cluster, monkeypatch):
    for side in (["n1", "n2"], ["n3"]):
        members = [cluster.corosyncs[name] for name in side]
        for each in members:
            monkeypatch.setattr(each, "partition", members.copy)
    with pytest.raises(ClientError, match=r"use the new key, but .* no contact with n3"):
        cluster.rotate()
    assert cluster.only_key()


@pytest.mark.parametrize(("fault", "cause"), [
    (lambda cluster: cluster.power.off.add("n3"), "no route to n3"),
    (lambda cluster: cluster.servers.update(n3=cluster.servers["n2"]), "lead to the same node"),
    (lambda cluster: setattr(cluster.corosyncs["n3"], "partition", [cluster.corosyncs["n3"]].copy), "is joining"),
    (lambda cluster: cluster.write("n3", CONF, cluster.roots["n3"].corosync_conf.read_text().replace("web", "db")),
     "differs between n1 and n3"),
    (lambda cluster: cluster.write("n3", "/etc/corosync/uidgid.d/web", "uidgid {\nuid: gone\n}\n"),
     "on n3: corosync cannot be reloaded: .*invalid uid"),
])  # fmt: skip
def test_nothing_changes_while_a_node_is_in_doubt(cluster, fault, cause):
    fault(cluster)
    before = cluster.files()
    with pytest.raises(ClientError, match=cause):
        cluster.rotate()
    assert cluster.files() == before


@pytest.mark.parametrize(("totem", "cause"), [("", "no key"), ("secauth: on\nkey: abc", "written in corosync.conf")])
def test_corosync_needs_a_key_file(cluster, totem, cause):
    assert not why_no_rotation(cluster.roots["n1"])
    cluster.write("n1", CONF, f"totem {{\nversion: 2\n{totem}\n}}\n")
    assert cause in why_no_rotation(cluster.roots["n1"])
    with pytest.raises(ClientError, match=cause):
        cluster.rotate()


@pytest.mark.parametrize(("device", "stall_s"), [("", 6.6), ("quorum.device.model (str) = net\n", 36.6)])
def test_the_status_is_read_from_cmap(cluster, tmp_path, monkeypatch, device, stall_s):
    (program := tmp_path / "corosync-cmapctl").write_text(f"#!/bin/sh\necho '{LISTING}{device}'\n")
    program.chmod(0o755)
    monkeypatch.setenv("PATH", str(tmp_path))
    cluster.write("n1", "/run/corosync.pid", "77")
    assert Corosync(cluster.roots["n1"]).status() == Status("77", 30, frozenset({1, 30}), 2, 6, stall_s)
