# SPDX-License-Identifier: GPL-2.0-or-later
"""`ha status` on any node names a resource that keeps restarting."""

from __future__ import annotations

import json

import pytest

from tests.real.support import cluster

pytestmark = pytest.mark.heavy


def test_a_resource_whose_parameter_keeps_changing_is_named():
    with cluster.running(2) as c:
        c.add_recorder("restless")
        c.add_recorder("calm")
        for number in range(3):
            c.run("n1", "crm_resource", "--wait")
            assert "keeps restarting" not in c.run("n1", "ha", "status").stdout
            c.run("n1", "crm_resource", "-r", "restless", "-p", "note", "-v", str(number))
        c.run("n1", "crm_resource", "--wait")
        (home,) = c.where("restless")
        for node in c.layout.nodes:
            assert f"restless keeps restarting on {home}: 3 times" in c.run(node, "ha", "status").stdout
            (loop,) = json.loads(c.run(node, "ha", "status", "--output-as", "json").stdout)["restarting"]
            assert (loop["resource"], loop["node"], loop["restarts"]) == ("restless", home, 3)
