# SPDX-License-Identifier: GPL-2.0-or-later
"""A node's attributes are in one element with the node's present id, because the scheduler reads only the first."""

import pytest

from ha.attrd.core.cib_writer import RETRY_MS
from ha.cib.msg import Written
from tests.unit.attrd.test_attrd import update
from tests.unit.attrd.world import World


def state(world):
    return world.cib.root.find("status/node_state[@uname='n2']")


def holders(world):
    return [
        (holder.get("id"), {pair.get("id"): pair.get("value") for pair in holder.iter("nvpair")})
        for holder in state(world).findall("transient_attributes")
    ]


def renumbered(*names):
    """Return a world in which n2 has written an attribute as node 1, and is node 2 now."""
    world = World(*names, ids={"n2": "1"})
    world.start(*names)
    world.run()
    assert world.ask("n2", update("1", "rack", "7")).rc == 0
    state(world).set("id", "2")
    return world


@pytest.mark.parametrize("is_kept", [False, True], ids=["other-status", "own-status"])
def test_a_write_after_the_id_has_changed_uses_the_new_id(is_kept):
    world = renumbered("n1", "n2")
    if not is_kept:
        del state(world)[:]
    assert world.ask("n2", update("2", "shutdown", "99"), 2 * RETRY_MS).rc == 0
    assert holders(world) == [("2", {"status-2-shutdown": "99", **({"status-2-rack": "7"} if is_kept else {})})]


@pytest.mark.parametrize("names", [("n2",), ("n1", "n2")])
def test_a_restart_repairs_what_an_earlier_release_wrote_without_a_gap(names):
    world = renumbered(*names)
    values, refusals = [], [102]

    def watch(write):
        values.append(world.written("n2"))
        if write.operation != "delete-all" or not refusals:
            return None
        return Written(request_id=write.request_id, outcome="refused", rc=refusals.pop())

    world.refuse = watch
    world.restart_worker("n2")
    world.run(3 * RETRY_MS)
    assert holders(world) == [("2", {"status-2-rack": "7"})]
    assert not refusals and all(each == {"rack": "7"} for each in values)
