# SPDX-License-Identifier: GPL-2.0-or-later
import functools
import os
from itertools import count

import pytest

from ha.admin.nodes import corosync_conf
from ha.corosync.io import conf
from tests.unit.nodes.world import World


def parse_each_text_once(monkeypatch):
    """Each request parses corosync.conf several times, which would take much of the time."""
    parsed = functools.cache(functools.partial(conf.Conf, source="corosync.conf"))
    for module in (conf, corosync_conf):
        monkeypatch.setattr(module, "Conf", lambda data, source, host=None: parsed(data))
    monkeypatch.setattr(corosync_conf, "with_node", remembering(corosync_conf.with_node))


def remembering(with_node):
    cached = functools.cache(with_node)

    def call(data, host, node, node_id, hosts):
        return cached(data, host, node, node_id, None if hosts is None else tuple(hosts))

    return call


@pytest.fixture(params=["heartbeat", "corosync"])
def machines(request, tmp_path, monkeypatch):
    """Return a function that makes new machines, of which n1 has the files of a cluster with so many nodes."""
    monkeypatch.setattr(os, "fsync", lambda descriptor: None)  # hundreds of clusters are written
    parse_each_text_once(monkeypatch)
    numbers = count()
    return lambda nodes: World(tmp_path / str(next(numbers)), monkeypatch, request.param, nodes)
