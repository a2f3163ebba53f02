# SPDX-License-Identifier: GPL-2.0-or-later
"""The commands of pcs that need systemd, in a guest with Debian's corosync, pcsd and Pacemaker.

The guest gets this tree's units and commands by links and copies, because `make install` takes minutes there.
test_systemd.py covers the installation.
"""

from __future__ import annotations

import itertools
import sys
from pathlib import Path

import pytest

from tests.real.support.guest import machine, patient_rmd
from tests.real.support.waiting import wait_for

NEEDED = {
    "/lib/systemd/systemd": "systemd", "/usr/sbin/corosync": "corosync", "/usr/sbin/pcsd": "pcs",
    "/usr/lib/pacemaker/pacemaker-execd": "pacemaker",
}  # fmt: skip
MISSING = [package for path, package in NEEDED.items() if not Path(path).exists()]
pytestmark = [
    pytest.mark.real,
    pytest.mark.slow,
    pytest.mark.skipif(bool(MISSING), reason=f"Debian's packages are not installed: {' '.join(MISSING)}"),
]

INIT = Path(__file__).parents[3] / "init"
COMMAND_TIMEOUT_S = 900
SCRIPT = f"""\
exec >/dev/ttyS0 2>&1 </dev/null
stty -F /dev/ttyS0 -echo
units=/etc/systemd/system
hostname alpha
echo '127.0.0.1 localhost alpha' >/etc/hosts
# Debian's sbd is enabled as soon as it is installed, and the guest has no watchdog for it.
rm -f /etc/corosync/corosync.conf /var/lib/pacemaker/cib/* $units/*.requires/sbd.service
ln -sf {sys.prefix}/bin/ha {sys.prefix}/bin/rmd /usr/sbin
mkdir -p {sys.prefix}/share $units/service.d $units/corosync.service.d
sh {INIT}/pacemaker-unit |
    sed 's|^ExecStart=/usr/sbin/rmd|ExecStart={sys.executable} {patient_rmd.__file__}|; /^WatchdogSec/d' \\
    >{sys.prefix}/share/pacemaker.service
cp -R {INIT}/heartbeat-resources.service {INIT}/pacemaker.service.d $units
printf '[Service]\\nTimeoutStartSec=600s\\n' >$units/service.d/patience.conf
# A real-time corosync can starve the only processor, and pcsd may need minutes for a request here.
printf '[Service]\\nRestrictRealtime=yes\\n' >$units/corosync.service.d/patience.conf
echo 'default_request_timeout = 900' >>/usr/lib/python3/dist-packages/pcs/settings.py
mkdir -p /etc/ha.d && echo 'pair_deadline_ms 8000' >/etc/ha.d/rmd.cf
echo hacluster:for-this-guest | chpasswd
systemctl daemon-reload
say ready
while read -r number command </dev/ttyS0; do
    (eval "$command")
    status=$?
    echo
    say "$number $status"
done
"""
SETUP = "pcs cluster setup one alpha addr=127.0.0.1 totem token=10000"
START = "pcs cluster start --wait=400"


class Console:
    """Runs shell commands in the guest, one at a time."""

    def __init__(self, guest: machine.Guest) -> None:
        self.guest, self.numbers = guest, itertools.count()

    def __call__(self, command: str) -> str:
        """Return the output of a command, which must succeed."""
        guest, number, first = self.guest, f"{next(self.numbers)} ", len(self.guest.console)
        guest.order(number + command)
        wait_for(lambda: guest.ended_at or guest.marks[-1][1].startswith(number), command, COMMAND_TIMEOUT_S)
        output = "\n".join(guest.console[first:-1]).strip()
        print(f"{guest.marks[-1][0] - guest.at('ready'):.0f} s # {command}\n{output}", flush=True)
        assert guest.marks[-1][1] == f"{number}0", f"{command} failed:\n{guest.last_words()}"
        return output


def set_up_and_operate(run: Console) -> None:
    run("ha commands switch && systemctl start pcsd")
    run("pcs host auth alpha -u hacluster -p for-this-guest --request-timeout 300")
    run(SETUP)
    run(START)
    run("rmd --status && pcs cluster enable")
    assert run("systemctl is-enabled corosync pacemaker").split() == ["enabled", "enabled"]
    run("pcs property set stonith-enabled=false && pcs resource create toy ocf:pacemaker:Dummy")
    run("pcs constraint location toy prefers alpha")
    run("await 'crm_resource --resource toy --locate | grep -q \"on: alpha\"'")
    status = run("pcs status")
    assert "Stack: corosync" in status and "heartbeat" in status and "pacemaker: active/enabled" in status
    assert "Online: [ alpha ]" in run("pcs cluster status --request-timeout 300")
    assert "Quorate:          Yes" in run("pcs quorum status")


def swap_with_pacemaker(run: Console) -> None:
    query = "attrd_updater --name master-toy --query"
    run("attrd_updater --name master-toy --update 7 && crm_attribute --name maintenance-mode --update true")
    run("! ha commands restore")
    run("systemctl stop pacemaker && ha commands restore && systemctl start pacemaker")
    run("await 'crm_resource --resource toy --locate | grep -q \"on: alpha\"'")
    assert 'value="7"' in run(f"! rmd --status && systemctl is-enabled pacemaker && {query}")
    run("attrd_updater --name master-toy --update 8")
    run("systemctl stop pacemaker && ha commands switch && systemctl start pacemaker")
    run(f"rmd --status && await '{query} | grep -q 8'")
    run("crm_attribute --name maintenance-mode --delete && crm_resource --wait")


def stop_and_destroy(run: Console) -> None:
    state = "$(find /run -name Dummy-toy.state)"
    run(f'[ -n "{state}" ] && pcs cluster stop --force && [ -z "{state}" ] && ! rmd --status')
    assert run("! systemctl is-active corosync pacemaker").split() == ["inactive", "inactive"]
    run("pcs cluster destroy --force")
    run(SETUP)
    run(START)
    assert "toy" not in run("cibadmin --query --scope resources")
    run("grep -rq toy /var/lib/heartbeat/crm/destroyed-*")
    run("systemctl stop corosync && ! rmd --status")


def test_pcs_sets_up_operates_and_destroys_a_cluster(short_path: Path) -> None:
    plan = machine.Plan(writable=True, systemd=True, memory_mb=1536, timeout_s=3600)
    with machine.running(short_path, SCRIPT, plan) as guest:
        guest.await_mark("ready")
        run = Console(guest)
        set_up_and_operate(run)
        swap_with_pacemaker(run)
        stop_and_destroy(run)
