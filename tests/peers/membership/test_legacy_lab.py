# SPDX-License-Identifier: GPL-2.0-or-later
"""Our heartbeat interoperates with a real Heartbeat 3.0.6, each on its own lab host.

Both sides are asked with Debian's own cl_status.
"""

from __future__ import annotations

import itertools
import os
import signal
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from tests.lab.hosts import Lab
from tests.real.support import legacy_lab
from tests.real.support.legacy_lab import OLD, OURS, MixedPair
from tests.real.support.waiting import wait_for

METHODS = {"crc": "crc", "md5": "md5 a-secret", "sha1": "sha1 another-secret"}
FRAMINGS = ("netstring", "classic")
MEDIA = ("ucast", "bcast", "mcast")
EVENTS = ("restart", "stop", "death", "link loss", "retransmission")
LOSS_PERCENT = 30
PACKETS_TO_DROP = 500
MESSAGES_AT_LEAST = 50
BUSY = {"keepalive": "20ms", "warntime": "2", "deadtime": "4", "initdead": "10"}
API_AUTH = "crm ccm-only\napiauth chat uid=root\napiauth ping uid=root\n"

HB_API = "from __future__ import print_function; exec(open('/usr/share/heartbeat/hb_api.py').read())"
"""Debian has converted its print statements, and left the rest for Python 2."""


@pytest.fixture(scope="module")
def lab() -> Iterator[Any]:
    legacy_lab.skip_without_heartbeat_3()
    with Lab(2, no_ipv6=False) as hosts:
        for host in hosts:
            legacy_lab.install_heartbeat_3(host)
        yield hosts


@pytest.fixture
def pair(lab: Any, request: pytest.FixtureRequest) -> Iterator[MixedPair]:
    yield from running(MixedPair(lab, extra=API_AUTH, **getattr(request, "param", {})))


@pytest.fixture
def python_2() -> str:
    """Find a working Python 2. Use the real interpreter, because a shim may not work on a lab host."""
    if named := os.environ.get("HA_PYTHON2"):
        return named
    ask = "import sys; assert sys.version_info[0] == 2; print(sys.executable)"
    for path in (Path(folder, name) for folder in os.get_exec_path() for name in ("python2", "python2.7")):
        if os.access(path, os.X_OK):
            answer = subprocess.run([path, "-c", ask], capture_output=True, text=True, check=False)
            if answer.returncode == 0:
                return answer.stdout.strip()
    pytest.skip("hb_api.py needs Python 2: there is no working python2 or python2.7 on PATH, and no HA_PYTHON2")


def authkeys(method: str) -> str:
    return f"auth 3\n3 {METHODS[method]}\n"


def combinations(event: str, **more: Any) -> list[Any]:
    """Return settings for three pairs that together cover every method, framing and medium.

    The settings rotate between events, so any two of them are combined in some event. Running all 18 combinations for
    each event would take eight minutes.
    """
    shift, chosen = EVENTS.index(event), []
    for number, method in enumerate(METHODS):
        framing, medium = FRAMINGS[(number + shift) % len(FRAMINGS)], MEDIA[(number + shift) % len(MEDIA)]
        settings = {"authkeys": authkeys(method), "framing": framing, "medium": medium, **more}
        chosen.append(pytest.param(settings, id=f"{method}-{framing}-{medium}"))
    return chosen


def running(pair: MixedPair) -> Iterator[MixedPair]:
    try:
        yield pair
    finally:
        print(f"3.0.6:\n{pair.old_says()[-6000:]}\nours:\n{pair.we_say()[-6000:]}")  # shown when a test fails
        pair.end()


@pytest.mark.parametrize(("method", "framing", "medium"), list(itertools.product(METHODS, FRAMINGS, MEDIA)))
def test_both_see_each_other_with(lab: Any, method: str, framing: str, medium: str) -> None:
    pair = MixedPair(lab, medium, authkeys(method), framing)
    for _ in running(pair):
        pair.start_old()
        pair.start_ours()
        pair.both_active()
        assert pair.ours.run(["/usr/bin/cl_status", "hblinkstatus", OLD, "eth0"]).stdout == "up\n"
        assert pair.old.run(["cl_status", "hblinkstatus", OURS, "eth0"]).stdout == "up\n"
        assert "bad packet" not in pair.we_say()
        assert "ERROR: should_drop_message" not in pair.old_says()


@pytest.mark.parametrize("medium", ["ucast6", "mcast6"])
def test_over_ipv6(lab: Any, medium: str) -> None:
    test_both_see_each_other_with(lab, "sha1", "netstring", medium)


def test_heartbeat_3_joins_a_node_that_started_first(pair: MixedPair) -> None:
    pair.start_ours()
    wait_for(lambda: pair.state_at_ours(OURS) in ("up", "active"), "ours is up", legacy_lab.PATIENCE_S)
    pair.start_old()
    pair.both_active()


def test_a_node_joins_a_heartbeat_3_that_started_first(pair: MixedPair) -> None:
    pair.start_old()
    wait_for(lambda: "Local status now set to: 'up'" in pair.old_says(), "3.0.6 is up", legacy_lab.PATIENCE_S)
    pair.start_ours()
    pair.both_active()


@pytest.mark.parametrize("pair", combinations("restart"), indirect=True)
def test_each_node_restarts_while_its_peer_runs(pair: MixedPair) -> None:
    pair.start_old()
    pair.start_ours()
    pair.both_active()
    pair.stop_ours(signal.SIGKILL)
    pair.start_ours()
    wait_for(
        lambda: f"Heartbeat restart on node {OURS}" in pair.old_says(),
        "3.0.6 notices the restart",
        legacy_lab.PATIENCE_S,
    )
    pair.both_active()
    pair.kill_old()
    pair.start_old()
    wait_for(lambda: "its Heartbeat 3.0.6 restarted" in pair.we_say(), "ours notices it", legacy_lab.PATIENCE_S)
    pair.both_active()


@pytest.mark.parametrize("pair", combinations("stop"), indirect=True)
def test_a_graceful_stop_on_each_side(pair: MixedPair) -> None:
    """Our heartbeat sends a leave message. 3.0.6 does so only in haresources mode; with a CRM it just stops sending."""
    pair.start_old()
    pair.start_ours()
    pair.both_active()
    pair.stop_ours()
    wait_for(lambda: pair.state_at_old(OURS) == "dead", "3.0.6 hears our goodbye", legacy_lab.PATIENCE_S)
    assert f"Status update for node {OURS}: status dead" in pair.old_says()
    pair.start_ours()
    pair.both_active()
    pair.stop_old()
    wait_for(lambda: pair.state_at_ours(OLD) == "dead", "ours misses 3.0.6", legacy_lab.PATIENCE_S)


@pytest.mark.parametrize("pair", combinations("death"), indirect=True)
def test_death_is_noticed_on_both_sides(pair: MixedPair) -> None:
    pair.start_old()
    pair.start_ours()
    pair.both_active()
    pair.stop_ours(signal.SIGKILL)
    wait_for(lambda: f"node {OURS}: is dead" in pair.old_says(), "3.0.6 misses ours", legacy_lab.PATIENCE_S)
    pair.start_ours()
    pair.both_active()
    pair.kill_old()
    wait_for(lambda: "active => dead: silent for" in pair.we_say(), "ours misses it", legacy_lab.PATIENCE_S)


@pytest.mark.parametrize("pair", combinations("link loss"), indirect=True)
def test_a_lost_link_returns(pair: MixedPair) -> None:
    pair.start_old()
    pair.start_ours()
    pair.both_active()

    def is_link_dead() -> bool:
        """Our heartbeat reports the node as dead at its deadline, and the link with the next keepalive."""
        return all(
            host.run(["/usr/bin/cl_status", "hblinkstatus", other, "eth0"], check=False).stdout == "dead\n"
            for host, other in ((pair.old, OURS), (pair.ours, OLD))
        )

    for _ in range(2):
        pair.lab.link(OURS, up=False)
        try:
            wait_for(lambda: pair.state_at_ours(OLD) == "dead", "ours sees it dead", legacy_lab.PATIENCE_S)
            wait_for(lambda: pair.state_at_old(OURS) == "dead", "3.0.6 sees ours dead", legacy_lab.PATIENCE_S)
            wait_for(is_link_dead, "both see the link dead", legacy_lab.PATIENCE_S)
        finally:
            pair.lab.link(OURS, up=True)  # the next test has the same hosts
        pair.both_active()


@pytest.mark.parametrize("pair", combinations("retransmission", times=BUSY), indirect=True)
def test_client_messages_survive_500_lost_packets(pair: MixedPair) -> None:
    """Each message arrives once, and no node is declared dead. Only our side keeps the order: 3.0.6 does not wait for
    gaps.
    """
    pair.start_old()
    pair.start_ours()
    pair.both_active()
    pair.count_drops(LOSS_PERCENT)
    pair.start_chat()
    wait_for(lambda: pair.dropped() >= PACKETS_TO_DROP, f"{PACKETS_TO_DROP} packets are lost", 180)
    # Keepalives are lost too, so that count can be reached before the clients have sent much.
    wait_for(lambda: pair.heard_in_chat() >= MESSAGES_AT_LEAST, "enough messages have come on both sides", 180)
    pair.lab.heal()
    said = pair.end_chat()
    for host, other in ((OLD, OURS), (OURS, OLD)):
        numbers = [int(number) for number in said[host].get(other, ())]
        in_order = numbers if host == OURS else sorted(numbers)
        assert in_order == list(range(len(numbers))), (host, numbers)
        assert len(numbers) >= MESSAGES_AT_LEAST
    pair.both_active()
    assert f"node {OURS}: is dead" not in pair.old_says()
    assert "=> dead" not in pair.we_say()


@pytest.mark.parametrize("algorithm", ["zlib", "bz2"])
def test_large_messages_travel_compressed(lab: Any, algorithm: str) -> None:
    """Each message has 20 KB and must compress to 1500 bytes, because the switch drops larger packets."""
    how = f"compression {algorithm}\ncompression_threshold 1\ntraditional_compression on\n"
    pair = MixedPair(lab, extra=API_AUTH + how)
    for _ in running(pair):
        lab._nft("add rule bridge lab forward ip protocol udp udp length > 1480 drop\n")
        lab._nft("add rule bridge lab forward ip frag-off & 0x3fff != 0 drop\n")
        pair.start_old()
        pair.start_ours()
        pair.both_active()
        pair.start_chat(20_000)
        wait_for(lambda: pair.heard_in_chat() >= 10, "ten messages have come on both sides", legacy_lab.PATIENCE_S)
        pair.end_chat()


def test_our_cl_status_matches_debians(pair: MixedPair) -> None:
    pair.start_old()
    pair.start_ours()
    pair.both_active()
    python = [sys.executable, "-c", "import sys; from ha.cli.compat.cl_status import main; sys.exit(main())"]
    for words in (
        ["hbstatus"], ["listnodes"], ["listnodes", "-n"], ["listnodes", "-p"], ["nodestatus", OLD], ["nodetype", OLD],
        ["nodeweight", OLD], ["listhblinks", OLD], ["hblinkstatus", OLD, "eth0"], ["hbparameter", "-p", "deadtime"],
        ["clientstatus", OLD, "ccm"], ["clientstatus", OURS, "ccm"], ["clientstatus", OLD, "nobody"],
        ["clientstatus", OURS, "nobody"], ["nodestatus", "-m", OURS],
    ):  # fmt: skip
        told = {
            "3.0.6, Debian's": pair.old.run(["cl_status", *words], check=False),
            "ours, Debian's": pair.ours.run(["/usr/bin/cl_status", *words], check=False),
            "ours, ours": pair.ours.run([*python, *words], check=False, env=pair.environment),
            "3.0.6, ours": pair.old.run([*python, *words], check=False, env=pair.environment),
        }
        answers = {name: (r.returncode, sorted(r.stdout.split())) for name, r in told.items()}
        if "ccm" in words and OURS in words:
            assert {answer[0] for answer in answers.values()} == {1}, answers  # no ccm beside our heartbeat here
        assert len(set(map(str, answers.values()))) == 1, (words, answers)


def test_debians_api_test_works_with_our_heartbeat(pair: MixedPair) -> None:
    """api_test queries parameters, nodes, links and clients. Then both instances send each other ten ping replies."""
    pair.start_old()
    pair.start_ours()
    pair.both_active()
    answers = f"type [pingreply] from [{OLD}]", f"type [pingreply] from [{OURS}]"
    for host in (pair.old, pair.ours):
        host.spawn(["/usr/libexec/heartbeat/api_test"], log="/var/log/api_test")

    def logs() -> list[str]:
        return [host.read("/var/log/api_test") for host in (pair.old, pair.ours)]

    try:
        wait_for(lambda: all(log.count(answer) == 10 for log in logs() for answer in answers), "pings are answered", 30)
    finally:
        print(*logs(), sep="\n")  # shown when the test fails
    told = [log.splitlines() for log in logs()]
    for lines in told:
        errors = [line.split("ERROR: ")[1] for line in lines if "ERROR" in line]
        assert [error for error in errors if "resource" not in error.lower()] == [
            "Mandantory Parameter normalpoll is not available!"  # as with 3.0.6 itself
        ]
    for says in (f"Cluster node: {OLD}: status: active", f"node {OURS}: intf: eth0 ifstatus: up"):
        assert all(any(says in line for line in lines) for lines in told), says


def test_debians_hb_api_works_with_our_heartbeat(python_2: str, pair: MixedPair) -> None:
    """With either implementation, hb_api reports both nodes, and then the loss of the peer."""
    pair.start_old()
    pair.start_ours()
    pair.both_active()
    sides = ((pair.old, OURS), (pair.ours, OLD))

    def expect(host: Any, *lines: str) -> None:
        wait_for(lambda: all(line in host.read("/var/log/hb_api") for line in lines), f"{host} tells {lines}", 20)

    for host, other in sides:
        host.spawn([python_2, "-u", "-c", HB_API, "--monitor"], log="/var/log/hb_api")
        expect(host, f"node {OLD}: active", f"node {OURS}: active", f"Interface eth0 to {other}: up", "Listening")
    pair.lab.partition([OLD], [OURS])
    for host, other in sides:
        expect(host, f"CHANGE: {other} now dead, was active", f"CHANGE: eth0 to {other} now dead, was up")


def test_the_labs_heartbeat_3_receives_the_message_of_a_slow_script(pair: MixedPair) -> None:
    """A busy machine delays a script in the same way. Other tests rely on the messages of Heartbeat's scripts."""
    pair.start_old()
    pair.start_ours()
    pair.both_active()
    message = f"sleep 1.5; echo t=setweight; echo node={OLD}; echo weight=7"
    pair.old.run(f". /etc/ha.d/shellfuncs; ({message}) | ha_clustermsg")
    wait_for(lambda: pair.old.run(["cl_status", "nodeweight", OLD]).stdout.strip() == "7", "the weight has changed")
