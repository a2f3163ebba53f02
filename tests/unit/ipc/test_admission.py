# SPDX-License-Identifier: GPL-2.0-or-later
"""A client is admitted by its kernel credentials, not by the name that it claims."""

from __future__ import annotations

import grp
import os
import pwd
from typing import Literal

import pytest

from ha.ipc import credentials
from ha.ipc.admission import refusal
from ha.ipc.credentials import Peer
from ha.ipc.hello import PROTOCOL, Hello


def hello(kind: Literal["worker", "program"], name: str) -> Hello:
    return Hello(protocol=PROTOCOL, kind=kind, name=name)


@pytest.fixture
def stranger() -> Peer:
    """Return a standard system user that is not root, the cluster user or the user who runs the tests."""
    user = next(user for user in map(pwd.getpwnam, ("nobody", "daemon")) if user.pw_uid != os.geteuid())
    return Peer(pid=1, uid=user.pw_uid, gid=user.pw_gid)


@pytest.mark.parametrize("uid", [0, os.geteuid()], ids=["root", "the node's own"])
def test_root_and_the_daemons_user_are_admitted_by_the_link_table(uid: int) -> None:
    peer = Peer(pid=1, uid=uid, gid=uid)
    assert refusal(hello("worker", "crmd"), peer, "lrmd") == ""
    assert refusal(hello("program", "cibadmin"), peer, "cib") == ""
    assert refusal(hello("worker", "pengine"), peer, "lrmd") == "pengine may not connect to lrmd"


def test_an_unprivileged_user_is_refused_as_worker_and_as_program(stranger: Peer) -> None:
    for peer in (stranger, Peer(pid=1, uid=4_000_000_000, gid=0)):
        assert refusal(hello("worker", "crmd"), peer, "lrmd") == f"uid {peer.uid} may not connect as a worker"
        told = refusal(hello("program", "cibadmin"), peer, "cib")
        assert told == f"uid {peer.uid} is neither root nor in group haclient"


def test_the_cluster_group_may_be_a_program_but_not_a_worker(stranger: Peer, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(credentials, "CLUSTER_GROUP", grp.getgrgid(stranger.gid).gr_name)
    assert refusal(hello("program", "cibadmin"), stranger, "cib") == ""
    assert refusal(hello("worker", "crmd"), stranger, "cib") == f"uid {stranger.uid} may not connect as a worker"


def test_the_clusters_user_may_be_a_worker(stranger: Peer, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(credentials, "CLUSTER_USER", pwd.getpwuid(stranger.uid).pw_name)
    assert refusal(hello("worker", "crmd"), stranger, "cib") == ""
