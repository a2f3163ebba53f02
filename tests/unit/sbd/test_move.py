# SPDX-License-Identifier: GPL-2.0-or-later
"""What blocks a move between Pacemaker and Heartbeat because of sbd or a watchdog, and the steps that are printed."""

from __future__ import annotations

import os
import subprocess

import msgspec
import pytest
from msgspec.structs import replace

from ha.admin.adoption.sbd import adoption, hand_back
from ha.admin.adoption.sbd.facts import SbdFacts, read_sbd_facts
from ha.admin.adoption.sbd.situation import Situation
from ha.apphbd.io.settings import read_settings
from ha.apphbd.model.driver import Driver
from ha.ccm.msg import LayerSettings
from ha.client.check.sbd import sbd_findings
from ha.config.convert import older_cib
from ha.lib.sbd.model import Usage
from ha.lib.sbd.settings import PROGRAM, SbdSettings
from ha.stonith.model.sbd_lease import SbdSetup
from tests.unit.sbd.test_local_facts import fill_proc, node_with

NODES = ("n1", "n2", "n3")
STOCK = SbdSettings("/etc/default/sbd", (), "/dev/watchdog", follows_pacemaker=True, syncs_startup=True, timeout="5")
FOLLOWING = Usage(watchdog="/dev/watchdog", follows_pacemaker=True, follows_corosync=True)
DISKLESS = SbdFacts(STOCK, FOLLOWING, is_enabled=True, deadtime_ms=8_030)
LAYER = LayerSettings(
    layer="corosync", cluster="c", node_ids={}, deadtime_ms=8_030, has_tie_breaker=False, tie_breaker_wait_ms=0
)
DISK = replace(
    DISKLESS,
    settings=replace(STOCK, disks=("/dev/a",)),
    running=replace(FOLLOWING, disks=("/dev/a",)),
    lease_basis=(SbdSetup(watchdog_s=5, loop_s=1, io_s=3), LAYER),
)
DISK_ONLY = replace(
    DISKLESS,
    settings=replace(DISK.settings, follows_pacemaker=False, syncs_startup=False),
    running=Usage(("/dev/a",), "/dev/watchdog"),
)
SELF_FENCING = SbdFacts(STOCK, own_watchdog="/dev/watchdog", deadtime_ms=8_030)
WAIT = "stonith-watchdog-timeout=10"
FENCE_SBD = '<primitive id="disk" class="stonith" type="fence_sbd"/>'
FENCE_WATCHDOG = '<primitive id="dog" class="stonith" type="fence_watchdog"/>'
REMOTE = '<primitive id="far" class="ocf" provider="pacemaker" type="remote"/>'
COROSYNC_CONF = (
    "totem {\nversion: 2\ncluster_name: c\ntoken: 5000\n}\nquorum {\nprovider: corosync_votequorum\n}\n"
    "nodelist {\nnode {\nname: n1\nnodeid: 1\nring0_addr: 127.0.0.1\n}\n}\n"
)


def adoption_findings(facts, document, covered):
    return adoption.adoption_findings(Situation(facts, document, covered, None))


def hand_back_findings(facts, document, covered):
    return hand_back.hand_back_findings(Situation(facts, document, covered, None))


def cib(options="", resources=""):
    pairs = "".join('<nvpair id="{0}" name="{0}" value="{1}"/>'.format(*each.split("=")) for each in options.split())
    nodes = "".join(f'<node id="{node[1]}" uname="{node}"/>' for node in NODES)
    return f"""<cib validate-with="pacemaker-3.9" epoch="1" num_updates="0" admin_epoch="0"><configuration>
    <crm_config><cluster_property_set id="o">{pairs}</cluster_property_set></crm_config><nodes>{nodes}</nodes>
    <resources>{resources}</resources><constraints/></configuration><status/></cib>""".encode()


def everywhere(facts):
    return dict.fromkeys(NODES, facts)


def commands(finding):
    return "\n".join(command for _, command in finding.steps)


@pytest.mark.parametrize(
    ("facts", "document", "covered", "expected"),
    [
        (SbdFacts(), cib(), (), []),
        (SbdFacts(STOCK), cib("stonith-watchdog-timeout=0"), (), []),
        (DISKLESS, cib(WAIT), NODES[:2], [(True, "no fence device covers n3,")]),
        (DISKLESS, cib(), (), [(True, "no fence device covers n1, n2, n3")]),
        (SbdFacts(), cib("fencing-watchdog-timeout=-1"), (), [(True, "no fence device")]),
        (SbdFacts(), cib("", FENCE_WATCHDOG), (), [(True, "no fence device")]),
        (DISKLESS, cib(WAIT), ("N1", "n2", "n3"), [(False, "keeps running")]),
        (replace(DISKLESS, shares_watchdog=True), cib(), NODES, [(False, "keeps"), (True, "would not start")]),
        (replace(DISKLESS, running=None), cib(), NODES, [(True, "enabled but does not run")]),
        (replace(DISKLESS, file_is_newer=True), cib(), NODES, [(False, "keeps running")]),
        (replace(DISKLESS, file_is_newer=True, settings=replace(STOCK, syncs_startup=False)), cib(), NODES,
         [(False, "keeps running"), (True, "for a crash")]),
        (DISKLESS, cib(WAIT, REMOTE), (*NODES, "far"), [(False, "keeps running"), (True, "applies to far")]),
        (DISKLESS, cib("", REMOTE), (*NODES, "far"), [(False, "keeps running"), (False, "far may run sbd")]),
        (SbdFacts(), cib("", REMOTE), (), []),
        (DISK, cib("", FENCE_SBD), NODES, [(False, "still survives")]),
        (replace(DISK, settings=replace(DISK.settings, syncs_startup=False), file_is_newer=True), cib("", FENCE_SBD),
         NODES, [(False, "still survives")]),
        (DISK, cib(WAIT, FENCE_SBD), NODES, [(False, "does not count on sbd's watchdog"), (False, "still survives")]),
        (DISK, cib("no-quorum-policy=ignore", FENCE_SBD), NODES, [(False, "healthy: no-quorum-policy is ignore")]),
        (replace(DISK_ONLY, running=replace(DISK.running, follows_pacemaker=False)), cib("", FENCE_SBD), NODES,
         [(True, "watches corosync but not")]),
        (DISK_ONLY, cib("", FENCE_SBD), NODES, []),
        (SbdFacts(), cib("", FENCE_SBD), NODES, [(True, "disk cannot fence n1, n2, n3")]),
        (SbdFacts(error="unreadable"), cib(), NODES, [(True, "unreadable")] * 3),
    ],
    ids=lambda value: "cib" if isinstance(value, bytes) else None,
)  # fmt: skip
def test_what_blocks_an_adoption(facts, document, covered, expected):
    for finding, (stops, words) in zip(adoption_findings(everywhere(facts), document, covered), expected, strict=True):
        assert finding.blocks == stops and words in finding.text


@pytest.mark.parametrize(
    ("facts", "options", "covered", "expected"),
    [
        (SbdFacts(), "", (), []),
        (DISKLESS, WAIT, NODES, []),
        (DISK_ONLY, "", NODES, []),
        (DISK, "", NODES, []),
        (DISK, WAIT, NODES, []),
        (SELF_FENCING, WAIT, NODES[1:], [(True, "no fence device covers n1,")]),
        (SELF_FENCING, WAIT, NODES, [(True, "would exit")]),
        (SELF_FENCING, "", NODES, [(False, "not reset")]),
        (DISK_ONLY, WAIT, NODES, [(True, "still runs")]),
        (DISKLESS, "stonith-watchdog-timeout=4", NODES, [(True, "shorter")]),
        (replace(SELF_FENCING, driver=Driver(nowayout=True)), "", NODES, [(True, "nowayout")]),
        (replace(DISK_ONLY, settings=DISK.settings), "", NODES, [(True, "wait for sbd")]),
    ],
)
def test_what_blocks_a_hand_back(facts, options, covered, expected):
    found = hand_back_findings(everywhere(facts), cib(options), covered)
    for finding, (stops, words) in zip(found, expected, strict=True):
        assert finding.blocks == stops and words in finding.text


@pytest.mark.parametrize(
    ("facts", "options", "resources", "reason"),
    [
        (DISKLESS, "", REMOTE, "remote nodes (far)"),
        (DISKLESS, "no-quorum-policy=ignore", "", "no-quorum-policy"),
        (DISKLESS, "maintenance-mode=true", "", "maintenance-mode"),
        (DISKLESS, "stonith-enabled=false", "", "stonith-enabled"),
        (replace(DISKLESS, two_node=True), "", "", "quorum device"),
        (replace(DISKLESS, driver=Driver(nowayout=True)), "", "", "nowayout"),
        (replace(DISKLESS, driver=Driver(options=0)), "", "", "magic close"),
        (replace(DISKLESS, driver=Driver(max_timeout_ms=8_000)), "", "", "timeout of 9 s"),
        (DISK, "", "", "fence_sbd"),
    ],
)
def test_no_steps_are_printed_that_would_end_without_fencing(facts, options, resources, reason):
    found = adoption_findings(everywhere(facts), cib(f"{WAIT} {options}", resources), ())
    assert reason in found[0].remedy and found[0].blocks and not any(each.steps for each in found)


@pytest.mark.parametrize("findings", [adoption_findings, hand_back_findings])
@pytest.mark.parametrize(
    ("watched", "unreadable", "blocks"),
    [("a", "a", True), ("", "a", True), ("a", "b", False), ("ab", "c", False), ("ab", "bc", True)],
)
def test_no_move_begins_while_a_node_has_too_few_disks(findings, watched, unreadable, blocks):
    ailing = replace(DISK_ONLY, running=replace(DISK_ONLY.running, disks=tuple(watched)), unreadable=tuple(unreadable))
    found = findings(everywhere(DISK_ONLY) | {"n2": ailing}, cib(), NODES)
    (finding,) = (each for each in found if "cannot read" in each.text)
    assert finding.blocks == blocks and f"on n2 cannot read {', '.join(unreadable)}:" in finding.text


def test_a_disk_is_unreadable_without_a_watcher_or_without_a_header(tmp_path):
    root = node_with(tmp_path, 'SBD_DEVICE="/dev/good;/dev/hung;/dev/unwatched"')
    root.corosync_conf.parent.mkdir()
    root.corosync_conf.write_text(COROSYNC_CONF)
    program = root.path(PROGRAM)
    program.parent.mkdir(parents=True, exist_ok=True)
    program.write_text('#!/bin/sh\n[ "$2" != /dev/hung ] && printf "Timeout (%s) : 7\\n" watchdog loop msgwait\n')
    program.chmod(0o755)
    proc = tmp_path / "proc"
    proc.mkdir()
    watchers = [(pid, f"sbd: watcher: /dev/{disk} - slot: 0", "S 10") for pid, disk in ((11, "good"), (12, "hung"))]
    fill_proc(proc, [(10, "sbd: inquisitor", "S 1"), (13, "sbd: watcher: Pacemaker", "S 10"), *watchers])
    (proc / "10/fd").mkdir()
    facts = msgspec.json.decode(msgspec.json.encode(read_sbd_facts(root, proc)), type=SbdFacts)
    assert facts.unreadable == ("/dev/hung", "/dev/unwatched")
    setup, layer = facts.lease_basis
    assert (setup.watchdog_s, layer.deadtime_ms) == (7, 11_000)


def test_the_steps_from_diskless_sbd_to_self_fencing():
    (diskless,) = adoption_findings(everywhere(DISKLESS), cib(WAIT), ())
    one, every = "on one node", "on every node"
    assert list(diskless.steps) == [
        (one, "crm_attribute --name stop-all-resources --update true"),
        (one, "crm_attribute --name stonith-watchdog-timeout --update 23s"),
        (one, "crm_resource --wait"),
        ("on every node, one at a time", "systemctl stop pacemaker"),
        (every, "systemctl stop corosync"),
        (every, "systemctl disable sbd"),
        (every, r"printf '%s\n' '' 'watchdog_device /dev/watchdog' 'watchdog_timeout_ms 9000' >>/etc/ha.d/apphbd.cf"),
        (every, "ha commands switch"),
        (every, "systemctl start corosync"),
        (every, "systemctl start pacemaker"),
        (every, "until crmadmin --status $(crm_node --name) | grep -E 'S_IDLE|S_NOT_DC'; do sleep 2; done"),
        (one, "ha fencing status"),
        (one, "crm_attribute --name stop-all-resources --delete"),
    ]


def test_the_outage_fits_the_cluster():
    facts = everywhere(replace(DISKLESS, device_wait_ms=30_000))
    (finding,) = adoption_findings(facts, cib("fencing-watchdog-timeout=70 stop-all-resources=true"), ())
    for words in ("fencing-watchdog-timeout --update 83s", "watchdog_timeout_ms 39000", "corosync-qdevice"):
        assert words in commands(finding)
    assert "stop-all-resources" not in commands(finding)


def test_each_node_keeps_its_own_watchdog(tmp_path):
    facts = everywhere(DISKLESS) | {"n2": replace(DISKLESS, running=replace(FOLLOWING, watchdog="/dev/watchdog1"))}
    (finding,) = adoption_findings(facts, cib(WAIT), ())
    root = node_with(tmp_path, "", "watchdog_timeout_ms 3000\n# no newline")
    subprocess.run(dict(finding.steps)["on n2"].replace(">>/", ">>"), shell=True, cwd=tmp_path, check=True)
    settings = read_settings(root)
    assert (settings.watchdog_device, settings.watchdog_timeout_ms) == ("/dev/watchdog1", 9_000)


def test_the_facts_show_the_running_daemon_beside_its_file(tmp_path):
    root = node_with(tmp_path, "SBD_PACEMAKER=no\nSBD_WATCHDOG_TIMEOUT=15\n", "watchdog_device /dev/watchdog77\n")
    root.corosync_conf.parent.mkdir()
    root.corosync_conf.write_text(COROSYNC_CONF)
    proc = tmp_path / "proc"
    proc.mkdir()
    fill_proc(proc, [(10, "sbd: inquisitor", "S 1"), (11, "sbd: watcher: Pacemaker", "S 10")])
    (proc / "10/fd").mkdir()
    (proc / "10/fd/4").symlink_to("/dev/watchdog77")
    facts = msgspec.json.decode(msgspec.json.encode(read_sbd_facts(root, proc)), type=SbdFacts)
    assert (facts.error, facts.deadtime_ms, facts.settings.timeout) == ("", 11_000, "15")
    assert facts.running.follows_pacemaker and not facts.settings.follows_pacemaker
    assert facts.is_diskless and facts.shares_watchdog and facts.file_is_newer and not facts.is_enabled
    os.utime(facts.settings.source, (0, 0))
    assert not read_sbd_facts(root, proc).file_is_newer


def test_an_invalid_file_is_a_fact(tmp_path):
    assert "invalid SBD_OPTS" in read_sbd_facts(node_with(tmp_path, "SBD_OPTS=-x"), tmp_path).error


@pytest.mark.parametrize(
    ("options", "is_lost"), [(WAIT, True), ("fencing-watchdog-timeout=-1", True), ("stonith-watchdog-timeout=0", False)]
)
def test_the_conversion_reports_diskless_sbd_as_lost(options, is_lost):
    remarks = older_cib.convert(("cib.xml", cib(options))).remarks
    assert [each.weight for each in remarks if "diskless sbd" in each.what] == ["lost"] * is_lost


@pytest.mark.parametrize(
    ("options", "resources", "apphbd_cf", "is_error"),
    [
        (WAIT, "", "", True),
        ("fencing-watchdog-timeout=-1", FENCE_WATCHDOG, "", True),
        (WAIT, "", "watchdog_device /dev/watchdog", False),
        (WAIT, FENCE_SBD.replace("sbd", "apc"), "", False),
        (f"{WAIT} stonith-enabled=false", "", "", False),
    ],
)
def test_a_node_that_was_left_with_diskless_sbd_has_an_error(tmp_path, options, resources, apphbd_cf, is_error):
    found = sbd_findings(node_with(tmp_path, "", apphbd_cf), cib(options, resources))
    assert [each.severity for each in found] == ["error"] * is_error


def test_the_facts_can_be_sent_if_the_path_of_a_disk_is_not_utf_8(tmp_path):
    root = node_with(tmp_path, "")
    root.corosync_conf.parent.mkdir()
    root.corosync_conf.write_text(COROSYNC_CONF)
    fill_proc(tmp_path, [(10, "sbd: inquisitor", "S 1"), (11, "sbd: watcher: /dev/\udce9 - slot: 0", "S 10")])
    (tmp_path / "10/fd").mkdir()
    facts = msgspec.json.decode(msgspec.json.encode(read_sbd_facts(root, tmp_path)), type=SbdFacts)
    assert facts.disks == (r"/dev/\xe9",)
