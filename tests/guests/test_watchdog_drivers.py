# SPDX-License-Identifier: GPL-2.0-or-later
"""A real rmd and apphbd with the kernel's watchdog drivers, in unusual settings."""

import sys

from tests.real.support.guest import machine
from tests.real.support.rmd_node import REPOSITORY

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


def test_a_timeout_that_ib700wdt_rejects_resets_nothing(tmp_path):
    """This driver accepts at most 30 s and has no entry in sysfs, so only opening it shows the limit."""
    guest = run_guest(tmp_path, REJECTED, "ib700wdt", 60)
    guest.at("up after the driver's timeout")
    console = "\n".join(guest.console)
    assert "rejects a timeout of 60000 ms and runs with 30000 ms" in console
    assert "if it was loaded with nowayout, this machine will be reset in 30 s" in console
    assert_reset_after_the_stop(guest)
