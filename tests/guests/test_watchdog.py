# SPDX-License-Identifier: GPL-2.0-or-later
"""The kernel's watchdog resets a machine if, and only if, its rmd and apphbd stop working.

The guest is an appliance as well: rmd and apphbd alone, no ha.cf, a read-only root, and a program of its own.
"""

from __future__ import annotations

import sys
from pathlib import Path

import pytest

from tests.real.support.guest import machine

REPOSITORY = Path(__file__).parents[2]
TIMEOUT_S = 30
"""Long, because the guest is slow: a new rmd takes ten seconds to load, and must reopen the device in time."""
REST_S = 40
NOTICED_S = 2
"""The allowed delay from the watchdog timeout to the end of QEMU's output. Measured: 0.1 s.

The guest's clocks follow the host's, however slowly it runs. But softdog resets through the guest's own code, and a
killed apphbd pets once more when its device is closed.
"""

APPLIANCE = """\
export PYTHONPATH={repository}
node=/run/node
mkdir -p $node/etc/ha.d/supervisor.d
echo 'guest' >$node/etc/ha.d/nodeinfo
cp {repository}/supervisor.d/010-apphbd.conf $node/etc/ha.d/supervisor.d
printf '[program:clock]\\ncommand=/bin/sleep 1000\\n' >$node/etc/ha.d/supervisor.d/500-clock.conf
printf 'watchdog_device /dev/watchdog\\nwatchdog_interval_ms 500\\nwatchdog_timeout_ms {timeout_ms}\\n' \\
    >$node/etc/ha.d/apphbd.cf
rmd() {{ {python} -m ha.rmd --root $node "$@"; }}
start() {{ rmd >/dev/ttyS0 2>&1 || give_up "rmd failed"; await '[ -n "$(titled "sleep 1000")$(pidof sleep)" ]'; }}
"""

WHOLE_LIFE = """\
start
say started
rmd --stop; say stopped
sleep {rest}
say "up after an orderly stop"
start
say "started again"
old=$(titled 'ha-rmd guest')
kill -STOP $old; say "rmd frozen"
await 'new=$(titled "ha-rmd guest"); [ -n "$new" ] && [ "$new" != "$old" ]'
say "rmd replaced"
sleep {rest}
say "up after rmd was replaced"
{end}
sleep 90
say "up in spite of it"
"""

FREEZE = "kill -STOP $(titled 'ha-rmd guest') $(titled 'ha-apphbd guest'); say 'the pair is down'"
KILL = "kill -KILL $(titled 'ha-rmd guest') $(titled 'ha-apphbd guest'); say 'the pair is down'"


@pytest.mark.parametrize(("driver", "end"), [("i6300esb", FREEZE), ("softdog", KILL)])
def test_a_dead_or_frozen_pair_causes_a_reset_and_a_clean_stop_does_not(tmp_path: Path, driver: str, end: str) -> None:
    head = APPLIANCE.format(repository=REPOSITORY, python=sys.executable, timeout_ms=TIMEOUT_S * 1000)
    outcome = machine.run(tmp_path, head + WHOLE_LIFE.format(rest=REST_S, end=end), machine.Plan((driver,)))
    for mark in ("up after an orderly stop", "up after rmd was replaced"):
        outcome.at(mark)
    assert not outcome.said("up in spite of it"), outcome.console[-20:]
    took_s = outcome.ended_at - outcome.at("the pair is down")
    print(f"\n{driver}: reset {took_s:.1f} s after the pair went down (timeout {TIMEOUT_S} s)")
    assert took_s < TIMEOUT_S + NOTICED_S
