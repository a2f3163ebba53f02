# SPDX-License-Identifier: GPL-2.0-or-later
"""A real rmd and apphbd with unsuitable or unusual watchdog devices. Real drivers run only in QEMU guests."""

from __future__ import annotations

import os
import socket

import pytest

from ha.apphbd.msg import LEASE_MS
from ha.config.watchdog_findings import watchdog_concerns
from ha.rmd.msg import LeaseKept, RenewLease, WatchdogArmed
from tests.real.supervision.test_watchdog_lease import crmd_of, node_with_a_watchdog, now
from tests.real.support.lrm_node import WorkerLink
from tests.real.support.rmd_node import Node

pytestmark = pytest.mark.heavy


def test_a_plain_file_is_refused_at_the_start_and_by_the_check(tmp_path):
    device = tmp_path / "watchdog"
    device.write_text("V\n")
    with Node({}, files={"apphbd.cf": f"watchdog_device {device}\n"}) as node:
        for arguments, status in (((), 1), (("--check",), 78)):
            done = node.run(*arguments)
            assert done.returncode == status and f"watchdog {device} is a plain file" in done.stderr
    assert device.read_text() == "V\n"


def test_a_watchdog_that_sbd_claims_is_refused_at_the_start():
    with Node({}, files={"apphbd.cf": "watchdog_device /dev/shared-with-sbd\n"}) as node:
        node.root.path("/etc/default").mkdir()
        node.root.path("/etc/default/sbd").write_text("SBD_DEVICE=/dev/disk\nSBD_WATCHDOG_DEV=/dev/shared-with-sbd\n")
        done = node.run()
        assert done.returncode == 78 and "claimed twice" in done.stderr


def test_the_crmd_and_the_check_learn_that_a_driver_lacks_magic_close(monkeypatch):
    monkeypatch.setenv("HA_WATCHDOG", os.devnull)
    with Node({"apphbd": {"command": "tests.real.support.workers:apphbd_without_magic_close"}}).start() as node:
        assert WorkerLink(node.root, "rmd", "crmd").receive(WatchdogArmed).stops_on_close
        (concern,) = watchdog_concerns(node.root)
        assert "lacks magic close" in concern.what


def test_a_stop_that_leaves_the_watchdog_running_is_announced_everywhere():
    with node_with_a_watchdog() as (node, _), socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as syslog:
        node.root.path("/dev").mkdir()
        syslog.bind(str(node.root.path("/dev/log")))
        crmd = crmd_of(node)
        crmd.send(RenewLease(until=now() + LEASE_MS))
        crmd.receive(LeaseKept)
        done = node.run("--stop")
        assert done.returncode == 0
        emergency = syslog.recv(1000, socket.MSG_DONTWAIT).decode()
        assert emergency.startswith("<24>rmd: ")
        for text in (done.stderr, node.log(), emergency):
            assert "this machine will be reset in 60 s" in text
