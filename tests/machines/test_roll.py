# SPDX-License-Identifier: GPL-2.0-or-later
"""`ha cluster roll` patches, reboots and upgrades the nodes while a client keeps fetching the page."""

import pytest

import ha
from tests.lab.hosts import wait_until
from tests.lab.machines import images
from tests.machines.cases import LAYERS
from tests.machines.cluster import INSTALL, TIMEOUT_S, deliver_package, image_for
from tests.machines.logins import forbid_root_login
from tests.machines.page import FETCH_TIMEOUT_S, fetching, serving

ROLL_TIMEOUT_S = 600
NOTE_TIME = "date +%s.%N >>/lab/times"
PATCH = f"hostname -s >>/lab/patched && test ! -e /root/broken && ! pgrep nginx && {NOTE_TIME} && apt-get --yes upgrade"
READY = f"hostname -s >>/lab/ready && {NOTE_TIME}"
ROLL = f"ha cluster roll --reboot --ready '{READY}' -- '{PATCH}'"
ROLL_PRIMARY_LAST = ROLL.replace("--reboot", "--reboot --primary-last")
DATABASE = """
resources: {db: {agent: "ocf:heartbeat:Stateful", promotable: true}}
constraints: [location: {resource: db, node: n2, role: Promoted, score: 3}]
"""
"""The agent adds 5 to the score of the promoted instance, so the promotion begins on n2 and does not return there."""
FREEZING_SHELL = "#!/bin/sh\nread -r greeting && kill -STOP $PPID && echo $PPID >/lab/holder\n"
"""A remote shell that suspends its command, which has taken the lock by then.

It waits for input, which shows that posix_spawn has returned. That call holds a lock of glibc 2.41, for which another
thread's child waits between vfork and exec. Such a child would outlive the killed command, and keep its flock.
"""


def lines_of(cluster, name):
    return (cluster.machines.shared / name).read_text().split()


def has_finished(cluster, node):
    return not any("roll" in each["text"] for each in cluster.status(node)["problems"])


def assert_gaps_are_moves(cluster, client):
    """Each gap overlaps one move of nginx, and no node was patched or declared ready during a gap."""
    events = cluster.machines.events(since=client.requests[0][0])
    assert events and [each.action for each in events] == ["stop", "start"] * (len(events) // 2)
    moves = [(stop.at, start.at) for stop, start in zip(events[::2], events[1::2], strict=True)]
    print(f"nginx moved in {[round(end - begin, 1) for begin, end in moves]} s")
    for gap in client.gaps():
        assert len([begin for begin, end in moves if begin < gap.ended + FETCH_TIMEOUT_S and gap.began < end]) == 1
        assert not [at for at in map(float, lines_of(cluster, "times")) if gap.began < at < gap.ended]


def assert_a_roll_excludes_others_until_it_is_killed(cluster):
    cluster["n1"].write("/root/freezing-shell", FREEZING_SHELL, 0o755)
    cluster.run("n1", "HA_SSH=/root/freezing-shell setsid --fork ha cluster roll </dev/null >/dev/null 2>&1")
    pid = cluster.run("n1", "until test -s /lab/holder; do sleep 0.1; done; cat /lab/holder").strip()
    for command in ("ha cluster destroy --yes", "ha keys rotate"):
        assert f"`ha cluster roll` is running on n1 (pid {pid}," in cluster.run("n2", f"{command}; test $? = 75")
    cluster.run("n1", f"kill -KILL {pid}")
    cluster.run("n2", "ha cluster roll --abandon")  # which needs the lock too


@pytest.mark.gate
def test_two_nodes_reboot_after_a_failed_command_and_the_primary_comes_last():
    """The roll is typed on the replica's node, so n2 takes it over, and hands it back for its own reboot."""
    with serving("heartbeat", count=2) as cluster:
        forbid_root_login(cluster.machines)
        cluster["n1"].write("/root/db.yaml", DATABASE)
        cluster.run("n1", "ha apply --merge db.yaml && touch /root/broken")
        by_default = cluster.run("n1", "ha cluster roll --reboot --dry-run")
        assert "For each of n2, n1, in this order" in by_default and "db may switch over twice" in by_default
        assert_a_roll_excludes_others_until_it_is_killed(cluster)
        with fetching(cluster) as client, cluster.disturbing(*cluster.nodes):
            output = cluster.run("n1", f"! {ROLL_PRIMARY_LAST}", ROLL_TIMEOUT_S)
            assert "stopped at n1: the command failed with exit code 1" in output
            assert [each.boots for each in cluster.machines] == [1, 1]
            assert [each["state"] for each in cluster.status("n1")["nodes"]] == ["standby", "online"]

            output = cluster.run("n1", f"rm /root/broken && {ROLL_PRIMARY_LAST}", ROLL_TIMEOUT_S)
            assert "Not begun yet: n2." in output and "This machine reboots now, and n2 continues the roll" in output
            for machine in cluster.machines:
                machine.await_boot(after=1)
            wait_until(lambda: has_finished(cluster, "n1"), TIMEOUT_S, every=1, what="the end of the roll")
        assert [each.boots for each in cluster.machines] == [2, 2]
        assert (lines_of(cluster, "patched"), lines_of(cluster, "ready")) == (["n1", "n1", "n2"], ["n1", "n2"])
        assert cluster.run("n1", "cat /run/resource-agents/Stateful-db.state").split() == ["master"]
        assert cluster.status("n1")["problems"] == []
        assert_gaps_are_moves(cluster, client)


@pytest.mark.parametrize("layer", LAYERS)
def test_three_nodes_reboot_and_a_failed_command_stops_the_roll(layer):
    with serving(layer) as cluster:
        cluster.run("n3", "touch /root/broken && systemctl disable heartbeat")
        cluster.run("n3", "systemctl stop ssh")
        assert "on n3" in cluster.run("n1", f"{ROLL}; test $? = 69")
        cluster.run("n3", "systemctl start ssh")
        cluster.witness.check_stops()
        with fetching(cluster) as client, cluster.disturbing(*cluster.nodes):
            output = cluster.run("n1", f"! {ROLL}", ROLL_TIMEOUT_S)
            assert "stopped at n3: the command failed with exit code 1" in output
            assert [each.boots for each in cluster.machines] == [1, 2, 1]
            assert [each["state"] for each in cluster.status("n2")["nodes"]] == ["online", "online", "standby"]

            cluster.run("n3", "rm /root/broken")
            assert "n2 finishes the roll" in cluster.run("n1", ROLL, ROLL_TIMEOUT_S)
            cluster["n1"].await_boot(after=1)
            wait_until(lambda: has_finished(cluster, "n3"), TIMEOUT_S, every=1, what="the end of the roll")
        assert [each.boots for each in cluster.machines] == [2, 2, 2]
        assert lines_of(cluster, "patched") == ["n2", "n3", "n3", "n1"]
        assert lines_of(cluster, "ready") == ["n2", "n3", "n1"]
        left = wait_until(lambda: cluster.status("n1")["problems"], TIMEOUT_S, every=1, what="the check of n3")
        assert [each["id"] for each in left] == ["not-started-at-boot:n3"]
        assert_gaps_are_moves(cluster, client)


def test_the_package_is_upgraded_in_place():
    install = "apt-get install --yes /root/heartbeat-ha.deb"
    with serving("heartbeat", image_for("heartbeat", images.LAST_RELEASE), count=2) as cluster:
        for machine in cluster.machines:
            deliver_package(machine)
        cluster.run_on_all("mv heartbeat-ha_*.deb heartbeat-ha.deb")
        with fetching(cluster) as client, cluster.disturbing():
            cluster.run("n1", f"ha cluster roll --in-place -- {install}", ROLL_TIMEOUT_S)
        assert client.gaps() == [] and len(client.servers()) == 1
        status = cluster.status("n1")
        assert [each["release"] for each in status["nodes"]] == [ha.__version__] * 2 and status["problems"] == []


def test_a_roll_is_continued_by_the_last_release_and_the_other_way_round():
    roll = "ha cluster roll --in-place -- 'test -e /lab/fixed-$(hostname -s)'"
    with serving("heartbeat", image_for("heartbeat", images.LAST_RELEASE), count=2) as cluster:
        deliver_package(cluster["n1"])
        with fetching(cluster) as client, cluster.disturbing():
            cluster.run("n1", f"{INSTALL} && ha resource set nginx --meta is-managed=false")  # a problem that lasts
            assert "stopped at n1" in cluster.run("n2", f"! {roll}")
            cluster.run("n1", "touch /lab/fixed-n1")
            output = cluster.run("n1", f"! {roll}", ROLL_TIMEOUT_S)
            assert "n2 takes over" in output and "stopped at n2" in output
            cluster.run("n1", "touch /lab/fixed-n2")
            output = cluster.run("n2", roll, ROLL_TIMEOUT_S)
            assert "n1 takes over" in output and "All nodes are done" in output
        assert client.gaps() == []
