# SPDX-License-Identifier: GPL-2.0-or-later
"""The status of a clone whose instances differ, or some of whose nodes are absent."""

from __future__ import annotations

import pytest

from ha.client.status.from_cib import status_of
from ha.client.status.model import InstanceState, ResourceStatus
from ha.pe.view import view_of
from tests.unit.pe.small_cib import NOW, cib, operation, primitive, running

NODES = ("n1", "n2", "n3")
CLONE = f'<clone id="dbs">{primitive("db")}</clone>'
TWO = '<meta_attributes id="m"><nvpair id="m-max" name="clone-max" value="2"/></meta_attributes>'
ON_TWO = [running(name, node) for name in ("db", "base") for node in ("n1", "n2")]
WITH_BASE = '<rsc_colocation id="c" rsc="dbs" with-rsc="bases" score="INFINITY"/>'
BAN = '<rsc_location id="l" rsc="dbs" node="{}" score="-INFINITY"/>'


def db(**parts: object) -> ResourceStatus:
    text = cib(**{"nodes": NODES, "resources": CLONE, "history": ON_TWO[:2], **parts})  # type: ignore[arg-type]
    return next(each for each in status_of(view_of(text, NOW)).resources if each.id == "db")


@pytest.mark.parametrize(
    ("parts", "displaced"),
    [
        ({"down": ["n3"]}, 1),
        ({"lost": ["n3"]}, 1),
        ({"transient": {"n3": {"standby": "on"}}}, 1),
        ({"constraints": BAN.format("n3")}, 0),
        ({"down": ["n3"], "constraints": BAN.format("n3")}, 0),
        ({"down": ["n3"], "resources": f'<clone id="dbs">{TWO}{primitive("db")}</clone>'}, 0),
        ({"down": ["n3"], "resources": f'{CLONE}<clone id="bases">{primitive("base")}</clone>',
          "constraints": WITH_BASE, "history": ON_TWO}, 1),
    ],
)  # fmt: skip
def test_an_instance_is_displaced_only_if_the_absent_node_would_run_it(parts: dict, displaced: int) -> None:
    found = db(**parts)
    assert (found.running, found.wanted, found.displaced, found.is_missing) == (2, 2, displaced, False)


@pytest.mark.parametrize(
    ("entry", "state"),
    [
        (operation("db", "start", "n3", rc=193, call=-1).replace('op-status="0"', 'op-status="-1"'), "starting"),
        (operation("db", "start", "n3", rc=1), "failed"),
    ],
)
def test_an_instance_that_does_not_run_is_named_although_the_clone_is_started(entry: str, state: str) -> None:
    found = db(history=[*ON_TWO[:2], {"n3": {"db": entry}}])
    assert (found.state, found.nodes, found.differing) == ("started", NODES, (InstanceState("n3", state),))
