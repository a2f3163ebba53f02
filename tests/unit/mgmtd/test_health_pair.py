# SPDX-License-Identifier: GPL-2.0-or-later
"""When one of two nodes needs no confirmation by its peer to pass a health check."""

import pytest

from ha.client.errors import ClientError
from ha.client.health import pair
from ha.client.health.pair import would_survive
from ha.pe.model.commitments import StopCommitment
from ha.pe.view import view_of
from ha.root import Root
from ha.stonith.msg import FencingStatus, NodeFencing
from tests.unit.cli.survivor import MEMBER, NO_FENCING, survivor_cib


@pytest.fixture
def survives(short_path, monkeypatch):
    def decide(*, options=None, policy="stop", ha_cf="", ends_machine=True, watchdogs=None):
        def status(*_):
            if ends_machine is None:
                raise ClientError(102, "stonithd does not run")
            nodes = [NodeFencing("n1", [["switch"]], ends_machine=ends_machine), NodeFencing("n2", [], None, True)]
            return FencingStatus(
                request_id="", enabled=True, nodes=nodes, drills=[], findings=[], drill_interval_ms=0,
                watchdogs=watchdogs or {},
            )  # fmt: skip

        root = Root.choose(str(short_path))
        root.config_dir.mkdir(parents=True)
        root.ha_cf.write_text(f"node n1 n2\nucast lo 127.0.0.1\n{ha_cf}\n")
        monkeypatch.setattr(Root, "node_name", lambda _: "n1")
        monkeypatch.setattr(pair, "fencing_status", status)
        cluster = view_of(survivor_cib(options, peer=MEMBER, keeps=False).encode(), 1)
        cluster.document.root.find("status/node_state").attrib.update(StopCommitment(policy).attributes())
        return would_survive(root, cluster)

    return decide


@pytest.mark.parametrize(
    ("given", "expected"),
    [
        ({}, True),
        ({"options": NO_FENCING, "policy": "freeze"}, True),
        ({"options": NO_FENCING}, False),
        ({"ends_machine": False}, False),
        ({"ends_machine": None}, False),
        ({"watchdogs": {"n1": 10_000}}, False),
        ({"ha_cf": "node n3"}, False),
    ],
)
def test_only_a_node_that_its_peer_cannot_replace_while_it_runs(survives, given, expected):
    assert survives(**given) == expected
