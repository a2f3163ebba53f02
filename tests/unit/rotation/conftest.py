# SPDX-License-Identifier: GPL-2.0-or-later
import functools
import os

import pytest

from ha.admin.rotation import corosync_steps, node, offer
from ha.corosync.io import conf
from ha.corosync.io.host import ThisHost


@pytest.fixture(autouse=True)
def _quick_machines(monkeypatch):
    monkeypatch.setattr(node, "POLL_S", 0)
    monkeypatch.setattr(offer, "POLL_S", 0)
    monkeypatch.setattr(corosync_steps, "JOIN_TIMEOUT_S", 0)
    monkeypatch.setattr(os, "fsync", lambda _: None)
    monkeypatch.setattr(ThisHost, "release", lambda _: (3, 1, 7))
    parsed = functools.cache(conf.Conf)  # each request reads the file, and parsing would take most of the time
    monkeypatch.setattr(conf, "Conf", lambda data, source, _: parsed(data, source))
