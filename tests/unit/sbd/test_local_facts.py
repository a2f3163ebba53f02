# SPDX-License-Identifier: GPL-2.0-or-later
"""sbd's settings as the program, the systemd generator and the checks read them; and its processes."""

from __future__ import annotations

import subprocess
import threading
from pathlib import Path

import pytest

from ha.client.check.sbd import sbd_findings
from ha.config.convert import older_cib
from ha.lib.saved_text import ConfigError
from ha.lib.sbd import watchers
from ha.lib.sbd.header import read_timeouts_s
from ha.lib.sbd.model import Daemon
from ha.lib.sbd.settings import read_sbd_settings, refuse_shared_watchdog
from ha.lib.sbd.watchers import find_daemon
from ha.root import Root

GENERATOR = Path(__file__).parents[3] / "init/heartbeat-sbd-generator"
GOOD = "SBD_DEVICE=/dev/a\nSBD_PACEMAKER=no\nSBD_SYNC_RESOURCE_STARTUP=no\n"
CIB = b"""<cib validate-with="pacemaker-3.9" epoch="1" num_updates="0" admin_epoch="0"><configuration><crm_config/>
<nodes><node id="1" uname="n1"/><node id="2" uname="n2"/></nodes>
<resources><primitive id="disk" class="stonith" type="fence_sbd"/></resources><constraints/>
</configuration><status/></cib>"""
EITHER = "on disks or cluster"
INQUISITOR = (10, "sbd: inquisitor", "S 1")
WATCHER = (11, "sbd: watcher: /dev/a - slot: 0", "S 10")


def fill_proc(proc, processes):
    """Create an entry for each (pid, title, "STATE PARENT")."""
    for pid, title, stat in processes:
        (proc / str(pid)).mkdir()
        files = {"comm": "sbd\n", "cmdline": f"{title}\0", "stat": f"{pid} (sbd) {stat}{' 0' * 48}"}
        for name, content in files.items():
            (proc / str(pid) / name).write_text(content, errors="surrogateescape")


def node_with(folder, settings, apphbd_cf=""):
    for name, text in {"etc/default/sbd": settings, "etc/ha.d/apphbd.cf": apphbd_cf, "usr/sbin/sbd": ""}.items():
        (folder / name).parent.mkdir(parents=True)
        (folder / name).write_bytes(text.encode())
    (folder / "usr/sbin/sbd").chmod(0o755)
    return Root(str(folder))


@pytest.mark.parametrize(
    ("text", "disks"),
    [
        ('#SBD_DEVICE="/dev/a"\nSBD_OPTS=\n', None),
        ('SBD_DEVICE=""\r\n', None),
        ("SBD_DEVICE=/dev/a\nSBD_DEVICE=\n", None),
        ('SBD_DEVICE="/dev/a; /dev/b;"\r\n', ("/dev/a", "/dev/b")),
        ("  SBD_DEVICE = '/dev/a'", ("/dev/a",)),
        ("SBD_DEVICE=\\\n/dev/a\n", ("/dev/a",)),
        ('SBD_OPTS="-n my-db -d /dev/c"\n', ("/dev/c",)),
        ('SBD_OPTS="-n my-db"\n', None),
    ],
)
def test_the_unit_requires_sbd_exactly_where_it_has_a_disk(tmp_path, text, disks):
    settings = read_sbd_settings(node_with(tmp_path, text))
    assert (settings and settings.disks) == disks
    subprocess.run([GENERATOR, tmp_path], env={"HA_ROOT": str(tmp_path), "PATH": "/usr/bin:/bin"}, check=True)
    drop_in = tmp_path / "heartbeat.service.d/sbd.conf"
    assert (drop_in.exists() and "Requires=sbd.service\nAfter=sbd.service" in drop_in.read_text()) == bool(disks)


@pytest.mark.parametrize(
    ("settings", "watchdog", "error"),
    [
        (GOOD, "", ""),
        (GOOD, "/dev/watchdog1", ""),
        ("SBD_WATCHDOG_DEV=/dev/watchdog\n", "/dev/watchdog", ""),
        (GOOD, "/dev/watchdog", "claimed twice"),
        (GOOD, "/dev/watchdog0", "claimed twice"),
        (GOOD + "SBD_OPTS=-w /dev/watchdog1", "/dev/watchdog1", "claimed twice"),
        (GOOD + "SBD_WATCHDOG_DEV=/dev/null", "", "without a watchdog"),
        (GOOD + "SBD_OPTS=-W -W", "", "without a watchdog"),
        ("SBD_DEVICE=/dev/a\n", "", ""),
        (GOOD + "SBD_OPTS=-P", "", ""),
        (GOOD + "SBD_OPTS=-P -z", "", "remove -z"),
        (GOOD + "SBD_OPTS=-c", "", "follows corosync alone"),
        (GOOD + "SBD_SYNC_RESOURCE_STARTUP=yes", "", "SBD_SYNC_RESOURCE_STARTUP=no"),
        (GOOD + "SBD_OPTS=-x", "", "invalid SBD_OPTS"),
    ],
)
def test_the_check_reports_unsafe_sbd_settings(tmp_path, settings, watchdog, error):
    root = node_with(tmp_path, settings, f"watchdog_device {watchdog}\n" if watchdog else "")
    found = [(each.severity, error in each.text + each.remedy) for each in sbd_findings(root, None)]
    assert found == ([("error", True)] if error else [])


def test_a_shared_watchdog_is_refused(tmp_path):
    with pytest.raises(ConfigError, match="remove watchdog_device"):
        refuse_shared_watchdog(node_with(tmp_path, GOOD), "/dev/watchdog")


def test_the_conversion_names_the_nodes_and_the_settings():
    (remark,) = [remark for remark in older_cib.convert(("cib.xml", CIB)).remarks if "sbd" in remark.what]
    assert "n1, n2" in remark.what and "SBD_DEVICE=" in remark.advice


@pytest.mark.parametrize(
    ("title", "state", "parent", "found"),
    [
        ("sbd: watcher: {disk} - slot: 0 - uuid: 7c1e", "S", 10, True),
        ("sbd: watcher: {disk} - slot: 0", "T", 10, False),
        ("sbd: watcher: {disk} - slot: 0", "D", 10, False),
        ("sbd: watcher: {disk} - slot: 0", "S", 1, False),
        ("sbd: watcher: {disk}2 - slot: 0", "S", 10, False),
        ("sbd: watcher: Pacemaker", "S", 10, False),
        ("sbd\0-d\0{disk}\0list", "S", 10, False),
    ],
)
def test_only_an_active_watcher_of_the_disk_counts(tmp_path, monkeypatch, title, state, parent, found):
    monkeypatch.setattr(watchers, "HANG_S", 0.1)
    disk, link = tmp_path / "disk", tmp_path / "by-id"
    link.symlink_to(disk)
    fill_proc(tmp_path, [INQUISITOR, (11, title.format(disk=disk), f"{state} {parent}")])
    (tmp_path / "12").mkdir()  # a process that has just ended
    assert find_daemon([str(link)], tmp_path).watched == ({str(link)} if found else set())


@pytest.mark.parametrize(
    ("processes", "expected"),
    [
        ([], Daemon()),
        ([INQUISITOR], Daemon(10, feeding="on disks")),
        ([INQUISITOR, WATCHER], Daemon(10, watchers=1, feeding="on disks", slots=frozenset({("/dev/a", 0)}))),
        pytest.param([INQUISITOR, (9, "sbd: inquisitor", "S 10")], Daemon(10, feeding="on disks"), id="new watcher"),
        pytest.param([(9, "sbd\0watch", "S 1"), (10, "sbd: inquisitor", "S 9")], Daemon(10), id="starting"),
        ([INQUISITOR, (11, "sbd: watcher: Pacemaker", "S 10")], Daemon(10, feeding=EITHER, follows_pacemaker=True)),
        ([INQUISITOR, (11, "sbd: watcher: Cluster", "S 10")], Daemon(10, feeding=EITHER)),
        ([(10, "sbd: inquisitor", "T 1"), WATCHER], Daemon(10, feeding="ceased")),
        ([(10, "sbd: inquisitor", "Z 1"), WATCHER], Daemon(feeding="ceased")),
    ],
)
def test_the_processes_show_when_sbd_feeds_the_watchdog(tmp_path, processes, expected):
    fill_proc(tmp_path, processes)
    assert find_daemon([], tmp_path) == expected


def test_a_watcher_that_waits_for_a_moment_has_its_disk(tmp_path, monkeypatch):
    monkeypatch.setattr(watchers, "HANG_S", 60)
    fill_proc(tmp_path, [INQUISITOR, (11, WATCHER[1], "D 10")])
    stat, later = tmp_path / "11/stat", tmp_path / "later"
    later.write_text(stat.read_text().replace(" D ", " S "))
    threading.Timer(0.2, later.replace, [stat]).start()
    assert find_daemon(["/dev/a"], tmp_path).watched == {"/dev/a"}


@pytest.mark.parametrize("title", [WATCHER[1], "/usr/sbin/sbd\0-d\0/dev/a\0dump"], ids=["watcher", "earlier reading"])
def test_no_process_is_started_for_a_disk_on_which_one_hangs(tmp_path, monkeypatch, title):
    monkeypatch.setattr(watchers, "HANG_S", 0.1)
    root = node_with(tmp_path, GOOD)
    root.path("/usr/sbin/sbd").write_text(f'#!/bin/sh\necho $2 >>{tmp_path}/read; echo "Timeout (msgwait) : 7"\n')
    fill_proc(tmp_path, [INQUISITOR, (11, title, "D 10")])
    with pytest.raises(OSError, match="the disk /dev/a hangs"):
        read_timeouts_s(root, ["/dev/a"], "msgwait", proc=tmp_path)
    assert read_timeouts_s(root, ["/dev/a", "/dev/b"], "msgwait", proc=tmp_path) == [7]
    assert (tmp_path / "read").read_text() == "/dev/b\n"
