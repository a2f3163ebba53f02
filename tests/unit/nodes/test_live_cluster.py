# SPDX-License-Identifier: GPL-2.0-or-later
"""Which nodes are known to run nothing, so that they may be replaced or removed. The other tests fake that fact."""

import pytest

from ha.admin.kit.cib_text import view
from ha.admin.nodes.cluster import _is_down
from tests.unit.pe.small_cib import cib

FENCING = {"stonith-enabled": "true"}
POWER = '<primitive id="power" class="stonith" type="fence_apc"/>'


def fenceable(**states):
    return cib(options=FENCING, resources=POWER, **states)


def test_a_node_that_has_shut_down_or_is_not_in_the_cib_is_down():
    cluster = view(fenceable(down=["n2"]))
    assert [_is_down(cluster, name) for name in ("n1", "n2", "n3")] == [False, True, True]


@pytest.mark.parametrize("text", [fenceable(lost=["n2"]), cib(lost=["n2"])], ids=["with fencing", "without"])
def test_a_lost_node_is_not_down(text):
    assert not _is_down(view(text), "n2")


def test_an_unclean_node_is_not_down_although_the_status_has_nothing_of_it():
    cluster = view(fenceable().replace(b"</nodes>", b'<node id="n3" uname="n3"/></nodes>'))
    assert cluster.node("n3").unclean and not _is_down(cluster, "n3")
