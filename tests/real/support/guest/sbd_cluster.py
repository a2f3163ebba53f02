# SPDX-License-Identifier: GPL-2.0-or-later
"""Guests with systemd, sbd and a watchdog.

`on_corosync` runs Pacemaker or Heartbeat in them. Their only service prefers the last node. After a reset a guest boots
again, but does not start the cluster.
"""

from __future__ import annotations

import contextlib
import shutil
from collections.abc import Iterable, Iterator
from dataclasses import dataclass, replace
from pathlib import Path

from ha.admin.adoption.sbd.steps import EVERY_NODE, IN_TURN, ONE_NODE
from tests.real.support.guest import group, machine, shared_disk

NODES = ("n1", "n2", "n3")
"""The fewest that keep quorum without one."""
DISK_IMAGE, SAVED = "shared", "saved"
"""Names in the guests' folder: the file of the shared disk, and the folder of `save`."""
STOP_HANGS, STOP_FAILS = "/run/stop-hangs", "/run/stop-fails"
"""While one of these files exists, the service cannot be stopped."""

_HOSTS = "".join(f"{group.ADDRESSES[node]} {node}\n" for node in NODES)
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
stop)
    [ ! -e {STOP_FAILS} ] || exit 1
    while [ -e {STOP_HANGS} ]; do sleep 1; done; echo 'MARK stop' >/dev/ttyS0; rm -f /run/shop ;;
monitor) [ -e /run/shop ] || exit 7 ;;
meta-data) echo '<resource-agent name="shop"><version>1</version><parameters/><actions/></resource-agent>' ;;
*) exit 3 ;;
esac
END
chmod +x /usr/lib/ocf/resource.d/lab/shop
"""
"""Names the guests, and installs the agent ocf:lab:shop, whose starts and stops `history` returns."""
START = "{ systemd-tmpfiles --create; systemctl start ssh pacemaker; }"
"""A guest boots only to basic.target."""
SWITCH = "systemctl service-watchdogs no && ha commands switch"
"""On a busy host, an emulated rmd needs longer for a reload than the WatchdogSec of its unit."""
SBD_LOG = "journalctl --no-pager --identifier sbd"
SHOW_LOGS = "journalctl --no-pager -n 60; tail -n 60 /var/log/heartbeat/ha-log | tr -d '\\0'"


@dataclass(frozen=True, slots=True)
class Setup:
    """A cluster on corosync. The default runs Pacemaker, with diskless sbd as its only fencing.

    The times are longer than the defaults, because an emulated guest stalls for seconds on a busy host.
    """

    nodes: tuple[str, ...] = NODES
    token_ms: int = 5_000
    watchdog_s: int = 15
    agent: str = ""
    """That of the fence device. With fence_sbd, sbd has the shared disk."""
    settings: tuple[str, ...] = ()
    """Further lines for sbd's file."""
    clock: tuple[str, ...] = machine.SLOW_CLOCK
    is_switched: bool = False
    """Heartbeat runs from the start, as on adopted nodes after a reboot. That takes minutes less than an adoption."""
    domain: str = ""
    """Makes the host names, and so sbd's names, longer than the nodes' names."""

    @property
    def has_disk(self) -> bool:
        return self.agent == "fence_sbd"


@contextlib.contextmanager
def on_corosync(folder: Path, system: machine.System, setup: Setup) -> Iterator[group.Group]:
    """Yield the guests once the service runs."""
    with booted(folder, system, setup.nodes, _qemu_arguments(setup)) as guests:
        if setup.has_disk:
            guests.run("n1", f"sbd -d {shared_disk.PATH} -1 {setup.watchdog_s} -4 {2 * setup.watchdog_s} create")
        guests.run_on_all(_write_files(setup))
        guests.run_on_all(f"{SWITCH} && {START}" if setup.is_switched else START)
        guests.run("n1", _configure(setup))
        guests.guests[setup.nodes[-1]].await_mark("start")
        yield guests


def save(guests: group.Group, folder: Path) -> None:
    """Save the guests of `on_corosync` in their folder, so that many tests can each break the same cluster."""
    (folder / SAVED).mkdir()
    guests.save(folder / SAVED)
    shutil.copy(folder / DISK_IMAGE, folder / SAVED)


@contextlib.contextmanager
def resumed(folder: Path, system: machine.System, setup: Setup, saved_in: Path) -> Iterator[group.Group]:
    """Yield a copy of saved guests. That takes seconds, where a node needs minutes to boot and join after a reset."""
    disk = shutil.copy(saved_in / SAVED / DISK_IMAGE, folder)
    plan = replace(_plan(system, _qemu_arguments(setup)), saved=saved_in / SAVED)
    with group.running(folder, setup.nodes, Path(disk), plan) as guests, _logs_on_failure(guests):
        yield guests


def _qemu_arguments(setup: Setup) -> tuple[str, ...]:
    return "-action", "reboot=reset", *setup.clock


def _write_files(setup: Setup) -> str:
    nodes = "".join(
        f"node {{\nname: {node}\nnodeid: {number}\nring0_addr: {group.ADDRESSES[node]}\n}}\n"
        for number, node in enumerate(setup.nodes, 1)
    )
    disk = [f"SBD_DEVICE={shared_disk.PATH}"] if setup.has_disk else []
    rename = f"hostname >/etc/ha.d/nodeinfo; hostname $(hostname).{setup.domain}" if setup.domain else ""
    return f"""\
set -e
{rename}
cat >/etc/corosync/corosync.conf <<END
totem {{\nversion: 2\ncluster_name: shop\ntoken: {setup.token_ms}\n}}
nodelist {{\n{nodes}}}
quorum {{\nprovider: corosync_votequorum\ntwo_node: {int(len(setup.nodes) == 2)}\n}}
END
printf '%s\\n' SBD_WATCHDOG_TIMEOUT={setup.watchdog_s} {" ".join([*disk, *setup.settings])} >>/etc/default/sbd
"""


def _configure(setup: Setup) -> str:
    if setup.agent:
        name, value = ("devices", shared_disk.PATH) if setup.has_disk else ("pcmk_host_list", " ".join(setup.nodes))
        slots = ";".join(f"{node}:{node}.{setup.domain}" for node in setup.nodes)
        mapping = f'<nvpair id="fence-2" name="pcmk_host_map" value="{slots}"/>' if setup.domain else ""
        fencing = f"""<resources><primitive id="fence" class="stonith" type="{setup.agent}">
<instance_attributes id="fence-a"><nvpair id="fence-1" name="{name}" value="{value}"/>{mapping}</instance_attributes>
</primitive>"""
    else:
        fencing = f"""<crm_config><cluster_property_set id="cib-bootstrap-options">
<nvpair id="wait" name="stonith-watchdog-timeout" value="{2 * setup.watchdog_s}"/></cluster_property_set></crm_config>
<resources>"""
    return f"""\
set -e
until [ "$(cibadmin --query | grep -c 'join="member"')" = {len(setup.nodes)} ]; do sleep 2; done
cibadmin --modify --scope configuration --xml-text '<configuration>{fencing}
<primitive id="shop" class="ocf" provider="lab" type="shop">
<operations><op id="shop-stop" name="stop" interval="0" timeout="300s"/></operations></primitive></resources>
<constraints><rsc_location id="there" rsc="shop" node="{setup.nodes[-1]}" score="100"/></constraints></configuration>'
crm_resource --wait
"""


@contextlib.contextmanager
def booted(
    folder: Path, system: machine.System, nodes: tuple[str, ...], qemu_arguments: tuple[str, ...] = machine.SLOW_CLOCK
) -> Iterator[group.Group]:
    """Yield guests with a watchdog and without a cluster. /dev/vda is shared and empty."""
    disk = folder / DISK_IMAGE
    disk.write_bytes(bytes(8 << 20))
    with group.running(folder, nodes, disk, _plan(system, qemu_arguments)) as guests, _logs_on_failure(guests):
        guests.run_on_all(PREPARE_HOST)
        yield guests


def _plan(system: machine.System, qemu_arguments: tuple[str, ...]) -> machine.Plan:
    return machine.Plan(
        drivers=("softdog",), systemd=True, memory_mb=1024, system=system, qemu_arguments=qemu_arguments
    )


@contextlib.contextmanager
def _logs_on_failure(guests: group.Group) -> Iterator[None]:
    try:
        yield
    except AssertionError as error:
        for node, guest in guests.guests.items():
            if not guest.ended_at:
                error.add_note(f"{node}:\n{_logs(guests, node)}")
        raise


def _logs(guests: group.Group, node: str) -> str:
    """Return a guest's last log lines. While it boots, only those of its console."""
    guest = guests.guests[node]
    last_boot = max((at for at, mark in guest.marks if mark == "ready"), default=0)
    is_booting = any(at > last_boot for at in guest.monitor.resets())
    return guest.last_words() if is_booting else guests.run(node, SHOW_LOGS)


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
