# SPDX-License-Identifier: GPL-2.0-or-later
"""Replication step by step: becoming the CIB primary, writing, losing workers and nodes, partitions and merges."""

from __future__ import annotations

import pytest

from ha.ccm.msg import ERA, MembershipEvent
from ha.cib.core.writer import Phase
from ha.cib.language.refusal import Rc
from ha.cib.model.store import AppendRecords, PublishCib
from ha.cib.msg import Changed, Commit, Have, Query, Subscribe, Version, Write, Written
from ha.lib.machine import Connected, Local, Received
from tests.unit.cib.world import CLIENT, World


def three(quorate: bool | None = None) -> World:
    world = World("n1", "n2", "n3")
    world.settle()
    world.view("n1", "n2", "n3", quorate=quorate)
    world.settle()
    return world


def test_a_first_start_publishes_an_empty_cib_and_then_becomes_primary() -> None:
    world = World("n1", "n2", "n3")
    world.settle()
    assert world.digests() == {(Version(0, 0, 0), world.nodes["n1"].core.digest)}  # type: ignore[union-attr]
    view = world.view("n1", "n2", "n3")
    world.settle()
    assert [leading.view for leading in world.leading("n1")] == [view]
    assert world.leading("n1")[0].version == Version(0, 1, 0)
    assert len(world.digests()) == 1


def test_a_write_is_on_every_node_before_it_is_acknowledged() -> None:
    world = three()
    request = world.option("n1", "stonith-enabled", "false")
    while world.nodes["n1"].written(request) is None:
        world.happen(world.choices()[0])
        held = [node.disk.synced for node in world.nodes.values()]
    assert all(any(b"stonith-enabled" in record for record in n.disk.records) for n in world.nodes.values()), held
    world.settle()
    assert len(world.digests()) == 1
    assert world.nodes["n1"].written(request).version == Version(0, 2, 0)  # type: ignore[union-attr]


def test_a_member_that_crashed_before_its_sync_syncs_before_acknowledging() -> None:
    world = three()
    disk = world.nodes["n2"].disk
    request, synced = world.option("n1", "stonith-enabled", "false"), disk.synced
    while not any(b"stonith-enabled" in record for record in disk.records):
        world.happen(world.choices()[0])
    disk.synced = synced
    world.links["n2", "n1"].clear()
    world.restart("n2")
    world.settle()
    assert world.nodes["n1"].written(request) is not None
    disk.lose_power()
    assert any(b"stonith-enabled" in record for record in disk.records)


def test_a_member_forwards_a_write_to_the_primary_and_relays_the_reply() -> None:
    world = three()
    request = world.option("n3", "stonith-enabled", "false")
    world.settle()
    written = world.nodes["n3"].written(request)
    assert written is not None
    assert written.outcome == "committed"
    core = world.nodes["n3"].core
    assert core is not None
    assert core.version == written.version


def test_status_raises_num_updates_and_configuration_the_epoch() -> None:
    world = three()
    world.node_state("n2", "online")
    world.settle()
    assert {version for version, _ in world.digests()} == {Version(0, 1, 1)}
    world.option("n2", "a", "b")
    world.settle()
    assert {version for version, _ in world.digests()} == {Version(0, 2, 0)}


def test_ccm_gets_synchronized_once_the_cib_is_durable_and_after_each_reconnect() -> None:
    world = World("n1", "n2")
    world.settle()
    world.nodes["n2"].disk.is_full = True
    view = world.view("n1", "n2")
    world.settle()
    assert [world.nodes[name].synchronized for name in ("n1", "n2")] == [[view], []]
    world.nodes["n2"].disk.is_full = False
    world.settle()
    assert [world.nodes[name].synchronized for name in ("n1", "n2")] == [[view], [view]]
    world.nodes["n2"].step(Connected(Local("ccm")))
    assert world.nodes["n2"].synchronized == [view, view]


def test_a_refusal_includes_the_reason() -> None:
    world = three()
    request = world.write("n2", Write(
        request_id="", operation="create", scope="resources", xml="<resources>\n<primitive id='x'/>\n</resources>"
    ))  # fmt: skip
    world.settle()
    written = world.nodes["n2"].written(request)
    assert written is not None
    assert (written.outcome, written.rc) == ("refused", Rc.CONFIG)
    assert written.reason == "line 2, <primitive id=\"x\">: lacks 'class' and 'type', or 'template'"
    assert len(world.digests()) == 1


def test_a_repeated_request_is_answered_but_not_applied_again() -> None:
    world = three()
    write = Write(request_id="same", operation="bump")
    world.write("n2", write)
    world.settle()
    first = world.nodes["n2"].written("same")
    world.view("n2", "n3", writer="n3")
    world.settle()
    world.write("n2", write)
    world.settle()
    second = world.nodes["n2"].written("same")
    assert first is not None
    assert second is not None
    assert second.version == first.version
    assert {version for version, _ in world.digests("n2", "n3")} == {Version(0, 3, 0)}


def test_a_no_op_write_is_acknowledged_only_once_the_current_state_is_durable() -> None:
    world = three()
    world.nodes["n2"].kill()
    world.option("n1", "a", "b")
    again = world.option("n1", "a", "b")
    world.settle(1)
    assert world.nodes["n1"].written(again) is None
    world.restart("n2")
    world.settle()
    assert world.nodes["n1"].written(again) == Written(request_id=again, outcome="committed", version=Version(0, 2, 0))


def test_repeating_a_write_that_only_a_minority_has_is_refused() -> None:
    world = three()
    world.view("n2", "n3")
    world.option("n1", "a", "b")
    world.view("n1")
    world.settle()
    again = world.option("n1", "a", "b")
    world.settle()
    written = world.nodes["n1"].written(again)
    assert written is not None
    assert (written.outcome, written.rc) == ("refused", Rc.QUORUM)


@pytest.mark.parametrize("writer", ["n1", "n3"])
@pytest.mark.parametrize("node", ["n1", "n3"])
def test_a_write_between_a_new_view_with_quorum_and_its_dc_waits_for_that_dc(node, writer):
    world = three()
    world.view("n1", "n3", writer=writer, has_dc=False)
    request = world.option(node, "a", "b")
    world.settle()
    assert world.nodes[node].written(request) is None
    for name in ("n1", "n3"):
        world.introduce(name)
    world.settle(0)
    assert world.nodes[node].written(request).outcome == "committed"


@pytest.mark.parametrize(("members", "wait_s", "reason"), [("n1", 0, "no quorum"), ("n1 n3", 21, "no DC was elected")])
def test_a_write_in_a_new_view_that_gets_no_dc_is_refused_with_the_cause(members, wait_s, reason):
    world = three()
    world.view(*members.split(), has_dc=False)
    request = world.option("n1", "a", "b")
    world.settle(wait_s)
    written = world.nodes["n1"].written(request)
    assert (written.outcome, written.rc) == ("refused", Rc.QUORUM) and reason in written.reason


def test_without_quorum_only_status_writes_by_daemons_are_accepted() -> None:
    world = three()
    world.view("n3")
    world.settle()
    configuration = world.option("n3", "a", "b")
    by_hand = world.node_state("n3", "offline", caller=CLIENT)
    own = world.node_state("n3", "online")
    world.settle()
    node = world.nodes["n3"]
    for refused in (configuration, by_hand):
        written = node.written(refused)
        assert written is not None
        assert (written.outcome, written.rc) == ("refused", Rc.QUORUM)
    written = node.written(own)
    assert written is not None
    assert written.outcome == "committed"


def test_partitions_without_quorum_never_have_the_same_version() -> None:
    world = three()
    for name in ("n1", "n2", "n3"):
        world.view(name)
        world.settle()
        world.node_state(name, "online")
        world.settle()
    assert len({version for version, _ in world.digests()}) == 3  # World.saw checks their bytes


def test_the_cib_of_a_partition_with_forced_quorum_wins_a_merge() -> None:
    """n2 and n3 reached later views and versions before they were lost, and rejoin with them."""
    world = three()
    world.view("n2", "n3")
    world.settle()
    for number in range(3):
        world.option("n2", "lost", str(number))
    world.settle()
    world.instance = ERA
    world.view("n1", quorate=True)
    world.settle()
    world.option("n1", "kept", "yes")
    world.settle()
    world.view("n1", "n2", "n3", writer="n2")
    world.settle()
    assert {version for version, _ in world.digests()} == {Version(1, 4, 0)}
    assert all(b"kept" in node.disk.shown and b"lost" not in node.disk.shown for node in world.nodes.values())


def test_a_merge_takes_the_quorate_cib_and_saves_the_dropped_one() -> None:
    world = three()
    world.option("n1", "kept", "yes")
    world.settle()
    world.view("n1")
    world.view("n2", "n3")
    world.settle()
    world.option("n2", "later", "yes")
    world.node_state("n1", "alone")
    world.settle()
    world.view("n1", "n2", "n3")
    world.settle()
    assert len(world.digests()) == 1
    assert b"later" in world.nodes["n1"].disk.shown
    assert b"alone" not in world.nodes["n1"].disk.shown
    assert len(world.nodes["n1"].disk.dropped) == 1


def test_an_evicted_node_refuses_writes_immediately() -> None:
    world = World("n1", "n2", "n3")
    world.settle()
    world.nodes["n1"].receive(Local("ccm"), MembershipEvent(event="EVICTED", view=None))
    request = world.option("n1", "a", "b")
    written = world.nodes["n1"].written(request)
    assert written is not None
    assert (written.outcome, written.rc) == ("refused", Rc.QUORUM)
    assert "not a cluster member" in written.reason


def test_a_starting_cib_queues_a_write_until_it_has_a_view() -> None:
    world = three()
    n2 = world.nodes["n2"]
    n2.kill()
    n2.start()
    request = world.option("n2", "a", "b")
    world.settle()
    assert n2.written(request) is None
    world.introduce("n2")
    world.settle()
    written = n2.written(request)
    assert written is not None
    assert written.outcome == "committed"


def test_a_write_times_out_if_ccm_sends_no_view() -> None:
    world = World("n1", "n2", "n3")
    world.settle()
    request = world.option("n1", "a", "b")
    world.settle(seconds=30)
    written = world.nodes["n1"].written(request)
    assert written is not None
    assert (written.outcome, written.rc) == ("refused", Rc.QUORUM)
    assert "membership is not known yet" in written.reason


def test_a_write_waits_for_the_election_of_a_quorate_view() -> None:
    world = three()
    world.view("n2", "n3", writer="n3")
    request = world.option("n2", "a", "b")
    world.settle()
    written = world.nodes["n2"].written(request)
    assert written is not None
    assert written.outcome == "committed"


def test_a_write_that_arrives_early_is_applied_once_the_primary_is_ready() -> None:
    """The write does not wait for a retry timer."""
    world = three()
    world.view("n1", "n2", "n3", writer="n2")
    request = world.option("n1", "a", "b")
    world.settle(seconds=0)
    written = world.nodes["n1"].written(request)
    assert written is not None
    assert written.outcome == "committed"


def test_the_outcome_of_a_write_is_unknown_if_the_primary_stays_down() -> None:
    world = three()
    world.nodes["n1"].kill()
    request = world.option("n2", "a", "b")
    world.settle(seconds=60)
    written = world.nodes["n2"].written(request)
    assert written is not None
    assert written.outcome == "unknown"


def test_a_member_restarted_between_two_writes_catches_up() -> None:
    world = three()
    world.option("n1", "a", "1")
    world.settle()
    world.nodes["n2"].kill()
    request = world.option("n1", "b", "2")
    world.settle()
    assert world.nodes["n1"].written(request) is None
    world.restart("n2")
    world.settle()
    assert world.nodes["n1"].written(request) is not None
    assert len(world.digests()) == 1


def test_a_restarted_primary_completes_a_pending_write() -> None:
    world = three()
    request = world.option("n2", "a", "1")
    while not world.nodes["n2"].disk.records or b'"a"' not in world.nodes["n2"].disk.records[-1]:
        world.happen(world.choices()[-1])
    world.restart("n1")
    world.settle()
    written = world.nodes["n2"].written(request)
    assert written is not None
    assert written.outcome == "committed"
    assert b'name="a"' in world.nodes["n3"].disk.shown
    assert len(world.digests()) == 1
    assert world.nodes["n1"].core.phase is Phase.LEADING  # type: ignore[union-attr]


def test_a_cluster_wide_power_cut_loses_no_acknowledged_configuration() -> None:
    world = three()
    request = world.option("n2", "a", "1")
    world.settle()
    assert world.nodes["n2"].written(request) is not None
    world.views.clear()
    for name in world.nodes:
        world.restart(name, power=True)
    world.settle()
    world.view("n3", "n2")
    world.settle()
    assert b'name="a"' in world.nodes["n3"].disk.shown


def test_messages_of_an_older_view_are_refused() -> None:
    world = three()
    world.view("n2", "n3")
    world.settle()
    before = world.digests("n2", "n3")
    late = world.option("n1", "a", "old")  # n1 has not received the new view yet
    world.views["n1"] = world.views["n2"]  # its messages are still delivered
    world.settle()
    assert world.nodes["n1"].written(late) is None
    assert world.digests("n2", "n3") == before


def test_a_repeated_lead_request_is_answered_again() -> None:
    world = three()
    world.introduce("n1")
    assert len(world.leading("n1")) == 2
    world.introduce("n2")
    world.settle()
    assert len(world.digests()) == 1


def test_the_primary_can_change_within_a_view() -> None:
    world = three()
    view, _ = world.views["n1"]
    for name in world.nodes:
        world.views[name] = (view, "n2")
        world.introduce(name)
    world.settle()
    request = world.option("n1", "a", "b")
    world.settle()
    assert len(world.leading("n2")) == 1
    written = world.nodes["n1"].written(request)
    assert written is not None
    assert written.outcome == "committed"
    assert len(world.digests()) == 1


def test_a_write_for_an_old_view_is_refused() -> None:
    world = three()
    old = world.views["n1"][0].id
    world.view("n1", "n2", "n3")
    world.settle()
    request = world.option("n1", "a", "b", view=old)
    world.settle()
    written = world.nodes["n1"].written(request)
    assert written is not None
    assert (written.outcome, written.rc) == ("refused", Rc.QUORUM)


def test_subscribers_can_follow_by_diffs() -> None:
    world = three()
    node = world.nodes["n2"]
    world.option("n1", "a", "b")
    world.settle()
    world.node_state("n1", "online")
    world.settle()
    changes = [message for message in node.to_crmd if isinstance(message, Changed)]
    assert [change.generation for change in changes] == list(range(1, len(changes) + 1))
    assert changes[0].whole
    assert all(change.diff for change in changes[1:])
    assert changes[-1].sections == ("status", "cib")


def test_a_subscriber_that_excludes_status_gets_no_status_changes() -> None:
    world = three()
    node = world.nodes["n2"]
    node.receive(Local("stonithd"), Subscribe(but_status=True))
    node.replies.clear()
    world.node_state("n1", "online")
    world.settle()
    assert not node.replies
    world.option("n1", "a", "b")
    world.settle()
    (told,) = node.replies
    assert isinstance(told, Changed)
    assert "crm_config" in told.sections


def test_versions_committed_together_are_published_together() -> None:
    world = three()
    crmd, disk = world.nodes["n2"].to_crmd, world.nodes["n2"].disk
    crmd.clear()
    before = disk.generation
    for number in range(8):
        world.node_state("n1", f"v{number}")
    world.settle()
    changes = [message for message in crmd if isinstance(message, Changed)]
    assert len(changes) == 8
    assert all(change.diff for change in changes)
    versions = [change.version for change in changes]
    assert versions == sorted(set(versions))
    assert disk.generation == changes[-1].generation < before + 8
    assert [change.generation for change in changes] == sorted(change.generation for change in changes)


def test_a_damaged_segment_is_published_again_at_the_next_start() -> None:
    world = three()
    world.nodes["n2"].disk.shown = b""  # the newest segment is damaged; the generation is still counted
    generation = world.nodes["n2"].disk.generation
    world.restart("n2")
    world.settle()
    disk = world.nodes["n2"].disk
    assert disk.generation > generation
    assert disk.shown


def test_a_failed_publication_is_retried_with_later_changes() -> None:
    world = three()
    node = world.nodes["n2"]
    world.option("n2", "a", "1")
    while not any(isinstance(effect.request, PublishCib) for effect in node.operations):
        others = [choice for choice in world.choices() if choice != ("n2", "")]
        world.happen(others[0] if others else ("n2", ""))
    node.disk.is_full = True
    while node.operations:
        node.finish_one()
    node.disk.is_full = False
    world.option("n1", "b", "2")
    world.settle()
    assert len(world.digests()) == 1
    assert b'"b"' in node.disk.shown


def test_a_forwarded_write_has_an_unknown_outcome_after_quorum_is_lost() -> None:
    """n1 receives the write and is partitioned from n3 before it replies. n3 must not report the write as refused,
    because it reappears when n1 rejoins.
    """
    world = three()
    request = world.option("n3", "a", "1")
    world.happen(("n3", "n1"))
    world.nodes["n1"].finish_one()
    world.view("n1", "n2", writer="n1")
    world.view("n3")
    world.settle()
    written = world.nodes["n3"].written(request)
    assert written is not None
    assert written.outcome == "unknown"
    world.option("n3", "b", "1")
    world.settle()
    fresh = world.nodes["n3"].replies[-1]
    assert isinstance(fresh, Written)
    assert (fresh.outcome, fresh.rc) == ("refused", Rc.QUORUM), "a write that was never forwarded is refused"
    again = Write(request_id=request, operation="modify", scope="crm_config", xml='<nvpair id="opts-a" value="1"/>')
    world.write("n3", again)
    world.settle()
    assert world.nodes["n3"].written(request).outcome == "unknown"  # type: ignore[union-attr]
    world.view("n1", "n2", "n3", writer="n1")
    world.settle()
    assert b'name="a"' in world.nodes["n3"].disk.shown


def test_a_query_returns_matches_or_no_such_element() -> None:
    world = three()
    node = world.nodes["n2"]
    node.receive(CLIENT, Query(request_id="q1", scope="nodes"))
    node.receive(CLIENT, Query(request_id="q2", xpath="//primitive"))
    node.receive(CLIENT, Query(request_id="q3", xpath="/cib/configuration/*"))
    answers = {message.request_id: message for message in node.replies}  # type: ignore[attr-defined]
    assert answers["q1"].xml == "<nodes/>"
    assert answers["q2"].rc == Rc.NO_SUCH
    assert "<nodes/><resources/>" in answers["q3"].xml


def test_an_unexpected_message_is_logged_and_ignored() -> None:
    world = three()
    world.nodes["n1"].step(Received(Local("attrd"), world.leading("n1")[0]))
    assert any("ignoring unexpected message" in note for note in world.nodes["n1"].notes)


def test_full_shared_memory_delays_notifications_to_subscribers() -> None:
    world = three()
    node = world.nodes["n2"]
    heard = len(node.to_crmd)
    world.option("n2", "a", "b")
    while not any(isinstance(operation.request, PublishCib) for operation in node.operations):
        world.happen(world.choices()[0])
    node.disk.is_full = True
    world.settle(1)
    assert len(node.to_crmd) == heard
    node.disk.is_full = False
    world.settle()
    assert isinstance(node.to_crmd[-1], Changed)
    assert b'name="a"' in node.disk.shown


def test_concurrent_writes_share_journal_appends() -> None:
    world = three()
    requests = [world.option("n1", f"o{number}", "x") for number in range(50)]
    appends = 0
    while choices := world.choices():
        node, other = choices[0]
        if not other and isinstance(world.nodes[node].operations[0].request, AppendRecords) and node == "n2":
            appends += 1
        world.happen(choices[0])
    assert all(world.nodes["n1"].written(request) is not None for request in requests)
    assert appends < 25
    world.settle()
    assert len(world.digests()) == 1


def test_under_load_a_commit_is_piggybacked_on_the_next_proposal() -> None:
    world = three()
    said: list[object] = []
    for number in range(5):
        request = world.option("n1", "a", str(number))
        while world.nodes["n1"].written(request) is None:
            said += [queue[0] for link, queue in world.links.items() if queue and link == world.choices()[0]]
            world.happen(world.choices()[0])
    assert not any(isinstance(message, Commit) for message in said)
    core = world.nodes["n2"].core
    assert core is not None
    assert core.version == Version(0, 5, 0), "one version behind"
    world.settle(1)
    assert len(world.digests()) == 1


def test_the_node_that_received_a_write_publishes_it_first() -> None:
    world = three()
    request = world.option("n3", "a", "1")
    while choices := world.choices():
        world.happen(choices[0])
    written, core = world.nodes["n3"].written(request), world.nodes["n3"].core
    assert written is not None and core is not None
    assert core.version == written.version


def test_a_member_does_not_ask_for_commits_while_writes_continue() -> None:
    world = three()
    asked = 0
    for number in range(100):
        request = world.option("n1", "a", str(number))
        while world.nodes["n1"].written(request) is None:
            asked += isinstance(next(iter(world.links["n2", "n1"]), None), Have)
            world.happen(world.choices()[0])
        world.settle(0)
        world.now += 15
    assert not asked
