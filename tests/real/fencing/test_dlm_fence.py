# SPDX-License-Identifier: GPL-2.0-or-later
"""Fencing on behalf of DLM against real stonithds. resources/test_gfs2_guests.py has the real dlm_controld."""

from __future__ import annotations

import time

import pytest

from ha.client.errors import ClientError
from ha.client.fencing import requests
from ha.client.fencing.dlm import PROGRAM, ensure_fenced
from tests.real.support.cluster import running

pytestmark = pytest.mark.heavy


def test_a_member_is_fenced_once_on_request():
    with running(3) as c:
        root, failed_s, reports = c.layout.root("n1"), int(time.time()), []
        event = ensure_fenced(root, "n3", failed_s, reports.append, head_start_s=0)
        assert (event.target, event.action, event.client) == ("n3", "off", PROGRAM)  # the playground's action
        assert ensure_fenced(root, "n3", failed_s, reports.append, head_start_s=0) == event
        assert reports == ["requesting the fencing of n3"]


def test_a_lost_node_is_left_to_the_cluster():
    with running(3) as c:
        root, reports = c.layout.root("n1"), []
        c.run("n1", "ha", "fencing", "disarm", "--for", "10min")
        failed_s = int(time.time())
        c.order("off n3")
        with pytest.raises(ClientError, match="n3 was not fenced within 1 s: fencing is disarmed"):
            ensure_fenced(root, "n3", failed_s, reports.append, timeout_s=1, head_start_s=0)
        c.run("n1", "ha", "fencing", "arm", "--no-wait")
        assert ensure_fenced(root, "n3", failed_s, reports.append, timeout_s=60).client == "crmd"
        assert all(event.client == "crmd" for event in requests.history(root, "n3"))
