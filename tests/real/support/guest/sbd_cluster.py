# SPDX-License-Identifier: GPL-2.0-or-later
"""Guests with systemd, sbd and a watchdog.

`under_pacemaker` runs corosync and Pacemaker in three of them, the fewest that keep quorum without one. Their only
service prefers n3, and they boot again after a reset.
"""

from __future__ import annotations

import contextlib
from collections.abc import Iterable, Iterator
from pathlib import Path

from ha.admin.adoption.sbd.steps import EVERY_NODE, IN_TURN, ONE_NODE
from tests.real.support.guest import group, machine

NODES = ("n1", "n2", "n3")
TOKEN_MS = 5_000
SBD_TIMEOUT_S = 15
"""These are long, because an emulated guest stalls for seconds on a busy host."""
STOP_HANGS = "/run/stop-hangs"
"""While this file exists, the service cannot be stopped."""

_HOSTS = "".join(f"{group.ADDRESSES[node]} {node}\n" for node in NODES)
_NODE_LIST = "".join(
    f"node {{\nname: {node}\nnodeid: {number}\nring0_addr: {group.ADDRESSES[node]}\n}}\n"
    for number, node in enumerate(NODES, 1)
)
PREPARE_HOST = f"""\
set -e
printf '127.0.0.1 localhost\n{_HOSTS}' >/etc/hosts
echo 'pair_deadline_ms 5000' >/etc/ha.d/rmd.cf
echo 'UsePAM no' >/etc/ssh/sshd_config.d/lab.conf
mkdir /usr/lib/ocf/resource.d/lab
cat >/usr/lib/ocf/resource.d/lab/shop <<'END'
#!/bin/sh
case $1 in
start) echo 'MARK start' >/dev/ttyS0; touch /run/shop ;;
stop) while [ -e {STOP_HANGS} ]; do sleep 1; done; echo 'MARK stop' >/dev/ttyS0; rm -f /run/shop ;;
monitor) [ -e /run/shop ] || exit 7 ;;
meta-data) echo '<resource-agent name="shop"><version>1</version><parameters/><actions/></resource-agent>' ;;
*) exit 3 ;;
esac
END
chmod +x /usr/lib/ocf/resource.d/lab/shop
"""
"""Names the guests, and installs the agent ocf:lab:shop, whose starts and stops `history` returns."""
PREPARE_PACEMAKER = f"""\
set -e
cat >/etc/corosync/corosync.conf <<END
totem {{\nversion: 2\ncluster_name: shop\ntoken: {TOKEN_MS}\n}}
nodelist {{\n{_NODE_LIST}}}
quorum {{\nprovider: corosync_votequorum\n}}
END
sed -i 's/^SBD_WATCHDOG_TIMEOUT=.*/SBD_WATCHDOG_TIMEOUT={SBD_TIMEOUT_S}/' /etc/default/sbd
"""
START = "systemd-tmpfiles --create; systemctl start ssh pacemaker"
"""A guest boots only to basic.target."""
CONFIGURE = f"""\
set -e
until [ "$(cibadmin --query | grep -c 'join="member"')" = {len(NODES)} ]; do sleep 2; done
crm_attribute --name stonith-watchdog-timeout --update {2 * SBD_TIMEOUT_S}
cibadmin --modify --scope configuration --xml-text '<configuration>
<resources><primitive id="shop" class="ocf" provider="lab" type="shop">
<operations><op id="shop-stop" name="stop" interval="0" timeout="300s"/></operations></primitive></resources>
<constraints><rsc_location id="there" rsc="shop" node="n3" score="100"/></constraints></configuration>'
crm_resource --wait
"""
SHOW_LOGS = "journalctl --no-pager -n 60; tail -n 60 /var/log/heartbeat/ha-log; true"


@contextlib.contextmanager
def under_pacemaker(folder: Path, system: machine.System) -> Iterator[group.Group]:
    """Yield the guests once the service runs, with diskless sbd as the only fencing."""
    with booted(folder, system, NODES, "-action", "reboot=reset") as guests:
        guests.run_on_all(PREPARE_PACEMAKER)
        guests.run_on_all(START)
        guests.run("n1", CONFIGURE)
        guests.guests["n3"].await_mark("start")
        yield guests


@contextlib.contextmanager
def booted(folder: Path, system: machine.System, nodes: tuple[str, ...], *qemu_arguments: str) -> Iterator[group.Group]:
    """Yield guests with a watchdog and without a cluster. /dev/vda is shared and empty."""
    disk = folder / "shared"
    disk.write_bytes(bytes(8 << 20))
    plan = machine.Plan(
        drivers=("softdog",), systemd=True, memory_mb=1024, system=system,
        qemu_arguments=(*qemu_arguments, *machine.SLOW_CLOCK),
    )  # fmt: skip
    with group.running(folder, nodes, disk, plan) as guests:
        try:
            guests.run_on_all(PREPARE_HOST)
            yield guests
        except AssertionError as error:
            for node in (node for node, guest in guests.guests.items() if not guest.ended_at):
                error.add_note(f"{node}:\n{guests.run(node, SHOW_LOGS)}")
            raise


def follow(guests: group.Group, steps: Iterable[tuple[str, str]]) -> None:
    """Run the steps of a finding as an operator would."""
    for where, command in steps:
        if where == EVERY_NODE:
            guests.run_on_all(command)
            continue
        for node in {ONE_NODE: NODES[:1], EVERY_NODE + IN_TURN: NODES}.get(where, [where.removeprefix("on ")]):
            guests.run(node, command)


def history(guests: group.Group) -> list[str]:
    """Return the service's starts and stops and the guests' resets in their order, such as "n3 start"."""
    events = []
    for node, guest in guests.guests.items():
        events += [(at, f"{node} {mark}") for at, mark in guest.marks if mark in ("start", "stop")]
        events += [(at, f"{node} reboot") for at, mark in guest.marks if mark == "ready"][1:]
    return [text for _, text in sorted(events)]
