# SPDX-License-Identifier: GPL-2.0-or-later
"""A real rmd and apphbd with unsuitable or unusual watchdog devices. Real drivers run only in QEMU guests."""

from __future__ import annotations

import os
import socket
import sys

import pytest

from ha.apphbd.msg import LEASE_MS
from ha.config.watchdog_findings import watchdog_concerns
from ha.rmd.msg import LeaseKept, RenewLease, WatchdogArmed
from tests.real.supervision.test_watchdog_lease import crmd_of, node_with_a_watchdog, now
from tests.real.support.guest import machine
from tests.real.support.lrm_node import WorkerLink
from tests.real.support.rmd_node import REPOSITORY, Node

pytestmark = pytest.mark.real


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


# Guests --------------------------------------------------------------------------------------------------------------

TIMEOUT_S = 30
APPLIANCE = """\
exec >/dev/ttyS0 2>&1
export PYTHONPATH={repository}
node=/run/node
mkdir -p $node/etc/ha.d/supervisor.d
cp {repository}/supervisor.d/010-apphbd.conf $node/etc/ha.d/supervisor.d
printf 'watchdog_device /dev/watchdog\\nwatchdog_timeout_ms {timeout_s}000\\n' >$node/etc/ha.d/apphbd.cf
printf 'pair_deadline_ms 15000\\npair_interval_ms 5000\\n' >$node/etc/ha.d/rmd.cf
rmd() {{ {python} -m ha.rmd --root $node "$@"; }}
"""

NOWAYOUT = """\
{python} -c "from ha.config.watchdog_findings import *; print(watchdog_concerns(Root('$node')))"
say "checked: $(cat /sys/class/watchdog/watchdog0/state)"
rmd || give_up "rmd failed"
rmd --stop || give_up "the stop failed"
sed -i 's/_ms .*/_ms {short_s}000/' $node/etc/ha.d/apphbd.cf
rmd || give_up "rmd failed"
sleep {rest_s}; say "up after a stop and a start"
rmd --stop && say stopped
sleep 90; say "up after the stop"
"""

REJECTED = """\
rmd || give_up "rmd failed"
cat $node/var/log/heartbeat/apphbd*
sleep {rest_s}; say "up after the driver's timeout"
rmd --stop && say stopped
sleep 90; say "up after the stop"
"""


def run_guest(folder, script, driver, timeout_s):
    text = (APPLIANCE + script).format(
        repository=REPOSITORY, python=sys.executable, timeout_s=timeout_s, short_s=TIMEOUT_S, rest_s=TIMEOUT_S + 5
    )
    return machine.run(folder, text, machine.Plan((driver,), module_options=(f"{driver}.nowayout=1",), timeout_s=600))


def assert_reset_after_the_stop(guest):
    assert TIMEOUT_S / 2 < guest.ended_at - guest.at("stopped") < TIMEOUT_S + 2, guest.last_words()
    assert not guest.powered_off()


@pytest.mark.slow
def test_softdog_with_nowayout_resets_after_an_announced_stop_only(tmp_path):
    """The first timeout is long, because an emulated guest may need minutes to start the node again."""
    guest = run_guest(tmp_path, NOWAYOUT, "softdog", 300)
    guest.at("checked: inactive")
    guest.at("up after a stop and a start")
    console = "\n".join(guest.console)
    assert "stopping this node resets the machine" in console
    for timeout_s in (300, TIMEOUT_S):
        assert f"cannot be stopped (nowayout): this machine will be reset in {timeout_s} s" in console
    assert_reset_after_the_stop(guest)


@pytest.mark.slow
def test_a_timeout_that_ib700wdt_rejects_resets_nothing(tmp_path):
    """This driver accepts at most 30 s and has no entry in sysfs, so only opening it shows the limit."""
    guest = run_guest(tmp_path, REJECTED, "ib700wdt", 60)
    guest.at("up after the driver's timeout")
    console = "\n".join(guest.console)
    assert "rejects a timeout of 60000 ms and runs with 30000 ms" in console
    assert "if it was loaded with nowayout, this machine will be reset in 30 s" in console
    assert_reset_after_the_stop(guest)
