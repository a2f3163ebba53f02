# SPDX-License-Identifier: GPL-2.0-or-later
"""A key rotation on the built-in layer, on nodes that load their key file late."""

import _hashlib
from itertools import count

import pytest

from ha.admin.rotation.steps import Rotation, why_no_rotation
from ha.client.errors import ClientError
from tests.unit.rotation.machines import BuiltInCluster


@pytest.fixture
def cluster(tmp_path):
    return BuiltInCluster(tmp_path)


@pytest.mark.parametrize("victim", ["n1", "n3"])
def test_a_node_returns_by_itself_after_a_power_cut_before_any_step(cluster, victim):
    for at in count():
        former = cluster.only_key()
        if not cluster.rotate_until_power_cut(victim, at):
            break
        cluster.boot(victim)
        cluster.check_packets()
        cluster.rotate(on=cluster.names[at % 3])
        assert cluster.only_key().secret != former.secret
    assert at > 25


def test_lost_nodes_are_locked_out_also_after_an_interruption(cluster):
    known, without = cluster.only_key(), ["n2", "n3"]
    cluster.power.off.update(without)
    for at in count():
        if not cluster.rotate_until_power_cut("n1", at, without):
            break
        cluster.boot("n1")
        cluster.rotate(without=without)
        assert cluster.only_key().secret != known.secret
    assert at > 10


def test_the_method_stays_unless_it_is_heartbeat_3s(cluster):
    for given, expected in ((None, "chacha20-poly1305"), ("hmac-sha256", "hmac-sha256"), (None, "hmac-sha256")):
        Rotation(cluster, cluster.names, given).run(print)
        assert cluster.only_key().method == expected


def test_a_rotation_that_another_has_overtaken_stops(cluster):
    with pytest.raises(ClientError, match="another command"):
        Rotation(cluster, cluster.names, None).run(lambda _: cluster.rotate())
    assert cluster.only_key().number == 3


@pytest.mark.parametrize(("nodes", "cause"), [(["n1", "n2", "n3"], "route to n3"), (["n1", "n2"], "old key: n3")])
def test_nothing_changes_while_a_node_is_away(cluster, nodes, cause):
    cluster.power.off.add("n3")
    before = cluster.files()
    with pytest.raises(ClientError, match=cause):
        Rotation(cluster, nodes, None).run(print)
    assert cluster.files() == before


def test_crc_locks_nobody_out(cluster):
    assert not why_no_rotation(cluster.roots["n1"])
    cluster.write("n1", "/etc/ha.d/authkeys", "auth 1\n1 crc\n")
    assert "crc" in why_no_rotation(cluster.roots["n1"])


def test_in_fips_mode_only_an_approved_method_is_chosen_or_taken(cluster, monkeypatch):
    unapproved = Rotation(cluster, cluster.names, "chacha20-poly1305")  # like a coordinator that is not in FIPS mode
    monkeypatch.setattr(_hashlib, "get_fips_mode", lambda: 1)
    with pytest.raises(ClientError, match="n1, n2, n3 cannot use key 2: FIPS mode"):
        Rotation(cluster, cluster.names, "chacha20-poly1305")
    with pytest.raises(ClientError, match="FIPS mode"):
        unapproved.run(print)
    assert cluster.only_key().method == "sha1"
    Rotation(cluster, cluster.names, None).run(print)
    assert cluster.only_key().method == "aes-256-gcm"
