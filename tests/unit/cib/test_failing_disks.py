# SPDX-License-Identifier: GPL-2.0-or-later
"""Replication step by step, while disks fail and checkpoints are interrupted."""

from __future__ import annotations

from collections import deque

import pytest

from ha.cib.language.refusal import Rc
from ha.cib.model.store import AppendRecords, CheckpointCib
from ha.cib.msg import Changed, GetStorage, Storage, Write
from ha.ipc.disks import WRITE_TIMEOUT_MS
from ha.lib.machine import Fired
from tests.unit.cib.test_replication import three
from tests.unit.cib.world import CLIENT, World


def failing_by(world: World, name: str) -> dict[str, str]:
    """Return the failing disks as this node reports them to a tool."""
    world.nodes[name].receive(CLIENT, GetStorage(request_id="q"))
    answer = world.nodes[name].replies[-1]
    assert isinstance(answer, Storage)
    return answer.failing


def test_writes_commit_while_one_disk_fails() -> None:
    world = three()
    failing = world.nodes["n3"]
    failing.disk.is_read_only = True
    for number in range(3):
        request = world.option("n1", "a", str(number))
        world.settle(20)
        written = world.nodes["n1"].written(request)
        assert written is not None
        assert written.outcome == "committed"
    assert len(world.digests()) == 1, "the node with the failing disk publishes from memory"
    assert sum("Read-only" in note for note in failing.notes) == 1
    assert failing_by(world, "n1") == failing_by(world, "n2") == failing_by(world, "n3")
    assert failing_by(world, "n1").keys() == {"n3"}
    failing.disk.is_read_only = False
    world.settle(10)
    assert failing_by(world, "n1") == failing_by(world, "n2") == failing_by(world, "n3") == {}
    world.restart("n3", power=True)
    assert b'name="a" value="2"' in failing.disk.xml
    world.settle()
    assert any("n3 can write /var/lib/heartbeat/crm again" in note for note in failing.notes)


def test_writes_commit_while_the_disk_of_the_primary_fails() -> None:
    world = three()
    world.nodes["n1"].disk.is_read_only = True
    request = world.option("n1", "a", "b")
    world.settle()
    assert world.nodes["n1"].written(request).outcome == "committed"  # type: ignore[union-attr]
    assert failing_by(world, "n2").keys() == {"n1"}
    world.restart("n1", power=True)
    world.settle()
    assert len(world.digests()) == 1
    assert b'name="a"' in world.nodes["n1"].disk.shown


def test_with_too_few_working_disks_status_commits_and_configuration_is_refused() -> None:
    world = three()
    world.nodes["n2"].disk.is_read_only = world.nodes["n3"].disk.is_read_only = True
    under_way = world.option("n1", "a", "b")
    world.settle(21)
    assert world.nodes["n1"].written(under_way).outcome == "unknown"  # type: ignore[union-attr]
    world.nodes["n2"].disk.is_read_only = world.nodes["n3"].disk.is_read_only = False
    world.settle(10)
    world.nodes["n2"].disk.is_read_only = world.nodes["n3"].disk.is_read_only = True
    status = world.node_state("n2", "online")
    world.settle()
    assert world.nodes["n2"].written(status).outcome == "committed"  # type: ignore[union-attr]
    refused = world.nodes["n1"].written(world.option("n1", "a", "c"))
    assert refused is not None
    assert refused.rc == Rc.QUORUM
    assert refused.reason == "a majority of the nodes must store the change, but the disk of n2, n3 cannot be written"


def test_a_hung_disk_write_counts_as_failed_until_it_finishes() -> None:
    world = three()
    node = world.nodes["n3"]
    request = world.option("n1", "a", "b")
    while not any(isinstance(operation.request, AppendRecords) for operation in node.operations):
        world.happen(world.choices()[0])
    hanging, node.operations = node.operations, deque()
    world.settle(WRITE_TIMEOUT_MS // 1000 + 1)
    assert world.nodes["n1"].written(request).outcome == "committed"  # type: ignore[union-attr]
    assert any("has not finished" in note for note in node.notes)
    node.operations = hanging
    world.settle()
    assert failing_by(world, "n1") == {}
    world.restart("n3", power=True)
    assert b'name="a"' in node.disk.xml


def test_a_change_stored_by_one_of_two_nodes_survives_a_restart_of_the_other() -> None:
    """n2 has the change in memory, then only in shared memory. It accepts further ones once its disk works."""
    world = World("n1", "n2")
    world.settle()
    world.view("n1", "n2")
    world.settle()
    world.nodes["n2"].disk.is_read_only = True
    request = world.option("n1", "a", "b")
    world.settle()
    assert world.nodes["n1"].written(request).outcome == "committed"  # type: ignore[union-attr]
    world.restart("n2")
    world.views.pop("n1")
    world.view("n2", quorate=True)
    world.settle()
    assert world.leading("n2"), "the DC must be able to write the status"
    status, refused = world.node_state("n2", "online"), world.option("n2", "c", "d")
    world.settle()
    assert [world.nodes["n2"].written(each).outcome for each in (status, refused)] == ["committed", "refused"]
    world.nodes["n2"].disk.is_read_only = False
    world.settle(10)
    accepted = world.option("n2", "c", "d")
    world.settle()
    assert world.nodes["n2"].written(accepted).outcome == "committed"
    assert b'name="a"' in world.nodes["n2"].disk.xml


def test_a_long_journal_is_checkpointed(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("ha.cib.core.journal.MAX_JOURNAL_BYTES", 2000)
    world = three()
    for number in range(30):
        world.option("n1", "x", str(number))
        world.settle(0)
    assert len(world.nodes["n2"].disk.records) < 15
    world.restart("n2", power=True)
    world.settle()
    assert b'value="29"' in world.nodes["n2"].disk.shown
    assert len(world.digests()) == 1


def test_a_failed_load_is_retried() -> None:
    world = World("n1")
    node = world.nodes["n1"]
    node.disk.is_full = True
    world.settle()
    assert any("cannot read the CIB" in note for note in node.notes)
    node.disk.is_full = False
    world.settle()
    assert isinstance(node.to_crmd[-1], Changed)


def cut_a_checkpoint_short(world: World, name: str) -> None:
    """Interrupt a checkpoint after it has replaced cib.xml and before it replaces the journal."""
    node = world.nodes[name]
    node.step(Fired("settle"))
    checkpoint = node.operations.pop().request
    assert isinstance(checkpoint, CheckpointCib)
    node.disk.xml = checkpoint.xml


def test_an_interrupted_checkpoint_does_not_let_an_older_cib_win() -> None:
    world = three()
    world.view("n1", "n2", "n3")
    world.settle(1)
    world.view("n1", "n2")
    request = world.option("n1", "kept", "yes")
    world.settle(0)
    assert world.nodes["n1"].written(request).outcome == "committed"  # type: ignore[union-attr]
    cut_a_checkpoint_short(world, "n1")
    world.views.clear()
    world.restart("n1", power=True)
    world.view("n1", "n3")
    world.settle()
    assert b"kept" in world.nodes["n1"].disk.shown


def test_an_interrupted_checkpoint_keeps_the_request_ids() -> None:
    world = three()
    bump = Write(request_id="once", operation="bump")
    world.write("n1", bump)
    world.settle(0)
    first = world.nodes["n1"].written("once")
    cut_a_checkpoint_short(world, "n1")
    world.restart("n1")
    world.write("n1", bump)
    world.settle()
    assert world.nodes["n1"].written("once") == first


@pytest.mark.parametrize(
    ("write", "outcome"),
    [
        (Write(request_id="w", operation="modify", xml='<nvpair id="opts-a" value="2"/>'), "refused"),
        (Write(request_id="w", operation="delete", xml='<nvpair id="opts-a"/>'), "committed"),
    ],
)
def test_a_retry_does_not_apply_a_refused_or_no_op_write(write: Write, outcome: str) -> None:
    """The primary is a second late, so n2 forwards the write twice. Another write arrives between the two."""
    world = three()
    n2 = world.nodes["n2"]
    world.write("n2", write)
    world.option("n2", "a", "1")
    world.now = n2.timers.pop("callers")
    n2.step(Fired("callers"))
    world.settle()
    assert n2.written("w").outcome == outcome  # type: ignore[union-attr]
    assert b'name="a" value="1"' in n2.disk.shown
