# SPDX-License-Identifier: GPL-2.0-or-later
"""A node that waits for memory or for its disk keeps its service, but only until the stall timeout.

As in test_self_fencing.py, n3 is a guest and its peers run on this host. Here n3 has swap, a disk for /var and a power
switch, and no watchdog.
"""

from __future__ import annotations

import compileall
import socketserver
import subprocess
import sys
import threading
import time
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from ha.playground import control, layout
from ha.rmd.model import STALL_TIMEOUT_MS
from tests.guests import test_self_fencing as self_fencing
from tests.guests.test_self_fencing import GUEST, REPOSITORY, SERVICE, await_member, has, started_here
from tests.real.support.cluster import TestCluster, folder_for_nodes
from tests.real.support.guest import machine, shared_disk
from tests.real.support.guest.machine import Guest
from tests.real.support.waiting import wait_for

DEADTIME_S = 15
"""That of `profile vm`, because an emulated guest stalls for seconds on a busy host."""
STALL_S = 60
MEMORY_MB = 512
SWAP_READS_PER_S = 15
"""A disk that other guests keep busy."""

SCRIPT = """\
cd {repository}
export HA_ROOT={root}
exec </dev/ttyS0 >/dev/ttyS0 2>&1
mount /dev/vda $HA_ROOT/var && mkswap /dev/vdb && swapon /dev/vdb || give_up "no disks"
sysctl vm.swappiness=200
tail -n +1 -F $HA_ROOT/var/log/heartbeat/ha-log 2>/dev/null &
{python} -m tests.real.support.guest.patient_rmd --root $HA_ROOT --foreground &
until [ -S $HA_ROOT/run/heartbeat/crmd.sock ]; do sleep 2; done
say started
while read -r order; do eval "$order"; done
"""

HOG = f"""\
import mmap, time
memory = mmap.mmap(-1, {MEMORY_MB * 5 // 4} << 20, flags=mmap.MAP_PRIVATE)
end = None
while end is None or time.monotonic() < end:
    for offset in range(0, len(memory), mmap.PAGESIZE):
        memory[offset] = 1
        if end is not None and time.monotonic() >= end:
            break
    if end is None:
        print("MARK swapping", flush=True)
        end = time.monotonic() + {STALL_S}
print("MARK swapped", flush=True)
"""
"""Fills more than the guest's memory, and then goes on touching all of it for a minute."""

CONFIGURATION = """\
<configuration>
  <resources>{service}
    <primitive id="switch" class="stonith" type="fence_playground"><instance_attributes id="switch-a">
      <nvpair id="switch-socket" name="socket" value="{socket}"/>
      <nvpair id="switch-hosts" name="pcmk_host_list" value="{guest}"/>
    </instance_attributes></primitive>
  </resources>
  <constraints>
    <rsc_location id="there" rsc="{name}" node="{guest}" score="100"/>
    <rsc_location id="switch-here" rsc="switch" node="{guest}" score="-INFINITY" resource-discovery="never"/>
  </constraints>
</configuration>
"""


@contextmanager
def power_switch(path: Path, guest: Guest) -> Iterator[None]:
    """Serve fence_playground. A fenced guest stays off."""

    class Switch(socketserver.StreamRequestHandler):
        def handle(self) -> None:
            verb = self.rfile.readline().split()[0]
            if verb in (b"off", b"reboot"):
                guest.cut_power()
            answer = GUEST if verb == b"list" else "off" if guest.ended_at else "on"
            self.wfile.write(f"ok {answer}\n".encode())

    with socketserver.UnixStreamServer(str(path), Switch) as server:
        threading.Thread(target=server.serve_forever).start()
        try:
            yield
        finally:
            server.shutdown()


@contextmanager
def cluster_with_a_guest() -> Iterator[tuple[TestCluster, Guest]]:
    compileall.compile_dir(REPOSITORY / "ha", quiet=1)  # a guest would need minutes for it
    with folder_for_nodes() as folder:
        place = layout.create(folder / "p", 3, "default")
        for node in place.nodes:
            with place.root(node).ha_cf.open("a") as ha_cf:
                ha_cf.write(f"keepalive 1\nwarntime {DEADTIME_S // 2}\ndeadtime {DEADTIME_S}\n")
        self_fencing.move_into_the_guest(place)
        c = TestCluster(place, folder)
        root, var, swap = place.root(GUEST), folder / "var.ext4", folder / "swap"
        (root.config_dir / "apphbd.cf").unlink()
        (folder / "hog.py").write_text(HOG)
        root.state_dir.mkdir(parents=True, exist_ok=True)
        subprocess.run(["/sbin/mke2fs", "-q", "-t", "ext4", "-d", root.path("/var"), var, "32M"], check=True)
        with swap.open("wb") as image:
            image.truncate(3 * MEMORY_MB << 20)
        plan = machine.Plan(
            machine.DISK_MODULES,
            writable=True,
            ports=(place.ports[GUEST],),
            memory_mb=MEMORY_MB,
            timeout_s=1_800,
            qemu_arguments=(*shared_disk.qemu_arguments(var), *machine.own_disk(swap)),
        )
        script = SCRIPT.format(repository=REPOSITORY, python=sys.executable, root=root.prefix)
        with machine.running(folder, script, plan) as guest, power_switch(folder / "switch", guest):
            guest.await_condition(lambda: guest.said("started"), "the node starts", 3 * machine.TIMEOUT_S)
            control.start_hub(place)
            for node in ("n1", "n2"):
                c.order(f"on {node}")
            await_member(c, guest, GUEST)
            service = c.recorder(SERVICE, monitor="10s").replace('timeout="20s"', f'timeout="{5 * STALL_S}s"')
            c.load(CONFIGURATION.format(service=service, socket=folder / "switch", name=SERVICE, guest=GUEST))
            monitored = f"//node_state[@uname='{GUEST}']//lrm_rsc_op[@interval='10000'][@rc-code='0']"
            guest.await_condition(lambda: has(c, monitored), "the service runs in the guest")
            c.run("n1", "crm_resource", "--wait", timeout_s=machine.TIMEOUT_S)
            yield c, guest


def assert_undisturbed(c: TestCluster, guest: Guest, stall: str) -> None:
    """Give the peers the time to act, and assert that the service has only ever started once, in the guest."""
    guest.order(f'sleep {2 * DEADTIME_S}; say "after {stall}: $(cut -d " " -f 4 {c.agent_log} | grep ^st | xargs)"')
    guest.await_condition(lambda: any(mark.startswith(f"after {stall}") for _, mark in guest.marks), "it has waited")
    assert guest.said(f"after {stall}: start started"), guest.last_words()
    assert not started_here(c)
    await_member(c, guest, GUEST)


def lines_with(guest: Guest, text: str) -> list[str]:
    return [line for line in guest.console if text in line]


def test_a_node_that_swaps_for_a_minute_keeps_its_service() -> None:
    with cluster_with_a_guest() as (c, guest):
        unlimited = dict.fromkeys(("bps", "bps_rd", "bps_wr", "iops", "iops_rd", "iops_wr"), 0)
        guest.order(f"{sys.executable} -I -S {c.folder}/hog.py")
        guest.await_mark("swapping")
        guest.monitor.execute("block_set_io_throttle", device="own", **unlimited | {"iops_rd": SWAP_READS_PER_S})
        guest.await_mark("swapped")
        guest.monitor.execute("block_set_io_throttle", device="own", **unlimited)
        assert_undisturbed(c, guest, "swapping")
        waits = lines_with(guest, "it is waiting for a disk or for memory")
        print("", *waits, sep="\n")
        assert waits, f"the pressure has made no process late:\n{guest.last_words()}"
        assert not lines_with(guest, "is hung")


def test_a_node_keeps_its_service_while_var_is_frozen_and_loses_it_when_the_disk_never_returns() -> None:
    with cluster_with_a_guest() as (c, guest):
        guest.order('fsfreeze --freeze $HA_ROOT/var && say frozen; kill -KILL $(titled "ha-attrd n3")')
        guest.await_mark("frozen")
        guest.order(f'sleep {STALL_S}; [ -n "$(titled "ha-attrd n3")" ] && say replaced')
        guest.order("fsfreeze --unfreeze $HA_ROOT/var && say thawed")
        guest.await_mark("thawed")
        assert guest.said("replaced"), guest.last_words()
        assert_undisturbed(c, guest, "the freeze")

        shared_disk.hang(guest.monitor)
        began_s = time.monotonic()
        timeout_s = STALL_TIMEOUT_MS / 1000
        started = wait_for(lambda: started_here(c), "the service starts elsewhere", 3 * timeout_s)[0]
        assert guest.ended_at, f"split brain: the service runs twice\n{guest.last_words()}"
        fenced_s, started_s = guest.ended_at - began_s, started.at_s - time.time() + time.monotonic() - began_s
        print(f"\ndead disk: fenced after {fenced_s:.0f} s, its service starts elsewhere after {started_s:.0f} s")
        assert timeout_s < fenced_s < started_s
        assert lines_with(guest, "(stall_timeout_ms)"), guest.last_words()


def test_a_node_with_a_watchdog_that_is_stalled_and_partitioned_is_reset_before_its_service_starts_elsewhere() -> None:
    """apphbd waits for rmd and keeps running, so only the end of the lease stops the feeding."""
    with self_fencing.cluster_with_a_guest("i6300esb", stop_delay_s=0) as (c, guest):
        guest.order("mkdir /run/f && mount -t cgroup -o freezer none /run/f && mkdir /run/f/stalled")
        guest.order('for who in rmd ccm cib crmd lrmd; do titled "ha-$who n3" >/run/f/stalled/cgroup.procs; done')
        guest.order("echo FROZEN >/run/f/stalled/freezer.state && say stalled")
        began_s = guest.await_mark("stalled")
        for peer in ("n1", "n2"):
            c.order(f"cut {GUEST} {peer}")
        self_fencing.assert_reset_before_the_peers_start(c, guest, began_s, "i6300esb, stalled and partitioned")
        assert lines_with(guest, "it is waiting for a disk or for memory"), guest.last_words()
