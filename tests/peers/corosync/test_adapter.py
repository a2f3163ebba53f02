# SPDX-License-Identifier: GPL-2.0-or-later
"""The adapter serves ha.corosync.model.api with Debian's corosync."""

import pwd
import signal

import pytest

from ha.corosync.io import conf
from ha.corosync.io.connection import MAX_CALLBACKS_PER_TURN
from ha.corosync.model.api import (
    MAX_PIECE_BYTES,
    Accepted,
    AnswerShutdown,
    CancelWaitForAll,
    Connect,
    Delivered,
    Disconnected,
    GroupChanged,
    Link,
    QuorumChanged,
    ReadLinks,
    ReadVotes,
    RingChanged,
    SendPieces,
    SettingsChanged,
    ShutdownRequested,
    Unavailable,
    Votes,
)
from ha.root import Root
from tests.bench.corosync_stack import OursOnCorosync
from tests.bench.lab_stack import COMMANDS
from tests.lab.hosts import Lab
from tests.real.support.corosync_host import NEEDS_COROSYNC, Client, signal_all
from tests.real.support.waiting import wait_for

pytestmark = [pytest.mark.gate, NEEDS_COROSYNC]

CONF = "/etc/corosync/corosync.conf"
CHECK = """
import sys
from ha.corosync.daemon import check_start
from ha.root import Root
try:
    check_start(Root(""))
except ValueError as error:
    sys.exit(str(error))
"""


@pytest.fixture
def stack():
    """Three hosts with corosync.conf. corosync does not run yet."""
    with Lab(3) as lab:
        stack = OursOnCorosync(lab, totem={"token": 1000, "token_coefficient": 100}, ha_cf="no")
        for host in lab:
            stack.install(host)
        yield stack


@pytest.fixture
def client(stack):
    """Return a function that starts a Client. All must exit with 0, also if their corosync is frozen."""
    clients = []

    def start(host, **options):
        clients.append(Client(host, **options))
        return clients[-1]

    yield start
    assert [each.close() for each in clients] == [0] * len(clients)


@pytest.fixture
def n1(stack):
    stack.start_corosync(stack.lab[1])
    return stack.lab[1]


@pytest.fixture
def pair(stack, n1, client):
    """Two members of one group, on n1 and n2. n3 is down."""
    stack.start_corosync(stack.lab[2])
    members = [client(stack.lab[number]).join(follows_quorum=True) for number in (1, 2)]
    for member in members:
        member.any(GroupChanged, lambda change: len(change.members) == 2)
        member.any(QuorumChanged, lambda change: change.is_quorate)
    return members


def check(host):
    return host.run([COMMANDS / "python", "-c", CHECK], check=False)


def kill_corosync(host):
    signal_all(host, "corosync", signal.SIGKILL)
    wait_for(lambda: not host.processes("corosync"), "corosync ends")


def test_cmap_gives_the_settings_of_the_file(n1, client):
    member = client(n1).join()
    assert member.settings == conf.load(Root(f"/proc/{n1.init}/root"))
    assert (member.settings.names(), member.settings.token_ms) == ({1: "n1", 2: "n2", 3: "n3"}, 1100)
    assert member.process.node_id == 1


def test_a_reload_reports_the_new_settings_once(n1, client):
    member = client(n1).join()
    added = "nodelist {\n", "nodelist {\nnode {\n name: N4\n nodeid: 4\n quorum_votes: 2\n ring0_addr: 10.77.0.4\n}\n"
    n1.write(CONF, n1.read(CONF).replace(*added))
    n1.run("corosync-cfgtool -R")
    settings = member.next(SettingsChanged).settings
    assert (settings.votes(), settings.token_ms) == ({"n1": 1, "n2": 1, "n3": 1, "n4": 2}, 1200)
    assert member.ask(ReadVotes()).expected == 5
    member.ask(SendPieces((b"end",)))
    member.next(Delivered)
    assert sum(isinstance(each, SettingsChanged) for each in member.callbacks) == 1


def test_corosync_survives_the_end_of_wait_for_all_and_still_reports_quorum_options(n1, client):
    member = client(n1).join()
    assert member.ask(CancelWaitForAll()) is None
    n1.run("corosync-cmapctl -s quorum.two_node u8 1")
    assert member.next(SettingsChanged).settings.two_node


def test_messages_arrive_whole_and_in_order_in_bounded_turns(pair):
    sender, receiver = pair
    pieces = [b"\0%d\0" % number * (1 if number % 5 else 9000) for number in range(1000)] + [bytes(MAX_PIECE_BYTES)]
    rest = pieces
    while rest:
        rest = rest[sender.ask(SendPieces(tuple(rest[:100]))).count :]
    for member in (sender, receiver):
        member.callbacks.clear()
        while sum(isinstance(each, Delivered) for each in member.callbacks) < len(pieces):
            assert sum(isinstance(each, Delivered) for each in member.listen()) <= MAX_CALLBACKS_PER_TURN
        arrived = [each for each in member.callbacks if isinstance(each, Delivered)]
        assert arrived == [Delivered(sender.process, piece) for piece in pieces]


def test_the_last_message_of_an_exiting_worker_arrives(pair):
    leaver, other = pair
    # corosync may refuse a message so soon after a join, and the exit below does not wait for its answer.
    wait_for(lambda: leaver.ask(SendPieces((b"first",))) == Accepted(1), "corosync takes messages")
    assert other.next(Delivered).data == b"first"
    leaver.start(SendPieces((b"last",)))
    assert leaver.close() == 0
    assert other.next(Delivered).data == b"last"
    assert other.next(GroupChanged).left == ((leaver.process, "process down"),)


def test_a_lost_node_changes_group_ring_quorum_votes_and_links(stack, pair):
    survivor, lost = pair
    assert survivor.ask(ReadVotes()) == Votes(expected=3, total=2, quorum=2)
    assert survivor.ask(ReadLinks()) == (Link(2, 0, True), Link(3, 0, False))
    survivor.ask(SendPieces((b"mark",)))
    survivor.next(Delivered)
    kill_corosync(stack.lab[2])
    assert survivor.next(GroupChanged).left == ((lost.process, "node down"),)
    ring = survivor.next(RingChanged)
    assert ring.node_ids == (1,)
    assert survivor.any(QuorumChanged, lambda change: change.ring == ring.ring) == QuorumChanged(ring.ring, (1,), False)
    assert survivor.ask(ReadVotes()) == Votes(expected=3, total=1, quorum=2)
    wait_for(lambda: not any(link.is_connected for link in survivor.ask(ReadLinks())), "the link is down")


def test_a_frozen_corosync_hangs_neither_the_loop_nor_the_exit(n1, client):
    member = client(n1).join(follows_quorum=True)
    signal_all(n1, "corosync", signal.SIGSTOP)
    member.start(ReadVotes())
    accepted = member.ask(SendPieces((b"x",) * 5000)).count
    assert 0 < accepted < 5000
    assert member.ask(SendPieces((b"x",))) == Accepted(0)
    signal_all(n1, "corosync", signal.SIGCONT)
    assert member.outcome(ReadVotes).total == 1
    for _ in range(accepted):
        member.next(Delivered)
    signal_all(n1, "corosync", signal.SIGSTOP)
    member.start(ReadLinks())
    client(n1).start(Connect("late"))


def test_a_worker_reconnects_to_a_restarted_corosync_without_root_and_leaks_nothing(stack, n1, client):
    member = client(n1, uid=pwd.getpwnam("hacluster").pw_uid)
    assert "corosync-cmapctl -s uidgid.uid." in member.ask(Connect("test")).reason
    assert check(n1).returncode == 0
    descriptors = []
    for _ in range(2):
        member.join(follows_quorum=True)
        descriptors.append(len(list(n1.path(f"/proc/{member.process.pid}/fd").iterdir())))
        signal_all(n1, "corosync", signal.SIGSTOP)
        member.start(ReadVotes())
        kill_corosync(n1)
        member.ask(SendPieces((b"x",)))  # accepted or not, depending on how far corosync's exit has got
        assert "has exited" in member.next(Disconnected).reason
        assert member.ask(SendPieces((b"x",))) == Accepted(0)
        assert isinstance(member.outcome(ReadVotes), Unavailable)
        assert "systemctl start corosync" in member.ask(Connect("test")).reason
        stack.start_corosync(n1)
    assert descriptors[0] == descriptors[1]


@pytest.mark.parametrize("allow", [False, True])
def test_the_answer_decides_whether_corosync_shuts_down(n1, client, allow):
    member = client(n1).join(follows_quorum=True)
    n1.spawn(["sh", "-c", "corosync-cfgtool -H > /run/new 2>&1; mv /run/new /run/status"])
    member.any(ShutdownRequested)
    assert member.ask(AnswerShutdown(allow)) is None
    wait_for(n1.path("/run/status").exists, "corosync-cfgtool ends")
    if allow:
        member.any(Disconnected)
    else:
        assert "Could not shutdown" in n1.read("/run/status")
        assert member.ask(ReadVotes()).total == 1


@pytest.mark.parametrize("node", ["n2", "stranger"])
def test_a_node_that_corosync_knows_by_another_name_does_not_join(n1, client, node):
    reason = client(n1, node=node).ask(Connect("test")).reason
    assert f"this node is named {node}, but corosync's node list names it n1 (nodeid 1)" in reason


def test_the_start_check_gives_one_line_with_the_remedy(stack):
    host = stack.lab[1]

    def message():
        (line,) = check(host).stderr.splitlines()
        return line

    assert message().endswith("systemctl start corosync")
    host.write(CONF, host.read(CONF).replace("provider: corosync_votequorum\n", ""))
    stack.start_corosync(host)
    assert "provider: corosync_votequorum" in message()
    host.run("rm /usr/lib/*/libcpg.so.4* /usr/lib/*/libcfg.so.7*")
    assert message().endswith("apt install libcpg4 libcfg7")
