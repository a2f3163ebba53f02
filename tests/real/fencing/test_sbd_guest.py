# SPDX-License-Identifier: GPL-2.0-or-later
"""The real sbd daemon resets a frozen node before its service starts elsewhere (docs/howto/sbd.md).

n3 is a QEMU guest, the only place where the daemon may run. n1 and n2 run on this host and only write to the disk.
"""

from __future__ import annotations

import os
import shutil
import subprocess
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest

from ha.playground import control, layout
from tests.real.fencing import test_self_fencing as guests
from tests.real.fencing.test_self_fencing import GUEST, SERVICE
from tests.real.support.cluster import TestCluster, folder_for_nodes
from tests.real.support.guest import machine

pytestmark = [pytest.mark.real, pytest.mark.slow]

WATCHDOG_S, MSGWAIT_S = 10, 20
DEADTIME_S = 15
"""Long, because the emulated guest stalls for seconds on a busy host."""
STARTED_IN_GUEST = f"//node_state[@uname='{GUEST}']//lrm_rsc_op[@operation='start'][@rc-code='0']"

SCRIPT = """\
ln -sfn /dev/vda {disk}
cd {repository}
exec </dev/ttyS0 >/dev/ttyS0 2>&1
{python} -m tests.real.support.guest.patient_rmd --root {root} --foreground &
tail -n +1 -F {root}/var/log/heartbeat/ha-log 2>/dev/null &
until [ -S {root}/run/heartbeat/crmd.sock ]; do sleep 2; done
say started
while read -r order; do eval "$order"; done
"""

CONFIGURATION = """\
<configuration>
  <crm_config><cluster_property_set id="o">
    <nvpair id="o-startup" name="startup-fencing" value="false"/>
  </cluster_property_set></crm_config>
  <resources>
    <primitive id="disk" class="stonith" type="fence_sbd"><instance_attributes id="disk-parameters">
      <nvpair id="disk-devices" name="devices" value="{disk}"/>
      <nvpair id="disk-hosts" name="pcmk_host_list" value="{guest}"/>
    </instance_attributes></primitive>
    {service}
  </resources>
  <constraints>
    <rsc_location id="there" rsc="{name}" node="{guest}" score="INFINITY"/>
    <rsc_location id="not-there" rsc="disk" node="{guest}" score="-INFINITY"/>
  </constraints>
</configuration>
"""


@contextmanager
def sbd_disk(image: Path) -> Iterator[str]:
    """Yield a loop device with a slot for the guest: fence_sbd accepts only block devices."""
    if missing := [program for program in ("sbd", "fence_sbd", "losetup") if shutil.which(program) is None]:
        pytest.skip(f"not installed: {', '.join(missing)}")
    if not os.access("/dev/loop-control", os.W_OK):
        pytest.skip("a loop device needs root")
    image.write_bytes(bytes(8 << 20))
    device = subprocess.check_output(["losetup", "--find", "--show", image], text=True).strip()
    try:
        for command in (["-1", str(WATCHDOG_S), "-4", str(MSGWAIT_S), "create"], ["allocate", GUEST]):
            subprocess.run(["sbd", "-d", device, *command], capture_output=True, check=True)
        yield device
    finally:
        subprocess.run(["losetup", "--detach", device], check=True)


def fencing_status(c: TestCluster) -> str:
    return c.run("n1", "ha", "fencing", "status", check=False).stdout


def test_sbd_resets_a_frozen_node_before_its_service_starts_elsewhere(tmp_path: Path) -> None:
    image = tmp_path / "image"
    with sbd_disk(image) as device, folder_for_nodes() as folder:
        disk = folder / "disk"
        disk.symlink_to(device)
        place = layout.create(folder / "p", 3, "default")
        for node in place.nodes:
            with place.root(node).ha_cf.open("a") as ha_cf:
                ha_cf.write(f"keepalive 1\nwarntime 10\ndeadtime {DEADTIME_S}\n")
        guests.move_into_the_guest(place)
        (place.root(GUEST).config_dir / "apphbd.cf").unlink()  # the watchdog belongs to sbd
        c = TestCluster(place, folder)
        script = SCRIPT.format(
            disk=disk, repository=guests.REPOSITORY, python=sys.executable, root=place.root(GUEST).prefix
        )
        plan = machine.Plan(
            drivers=("softdog", "virtio_blk"), writable=True, ports=(place.ports[GUEST],), memory_mb=1024,
            timeout_s=900, qemu_arguments=machine.shared_disk(image),
        )  # fmt: skip
        with machine.running(folder, script, plan) as guest:
            control.start_hub(place)
            for node in ("n1", "n2"):
                c.order(f"on {node}")
            guest.await_condition(lambda: guests.has(c, "/cib[@have-quorum='1'][@dc-uuid]"), "there is a DC")
            service = c.recorder(SERVICE, monitor="10s")
            c.load(CONFIGURATION.format(disk=disk, service=service, name=SERVICE, guest=GUEST))
            guest.await_mark("started")
            guests.await_the_guest(c, guest)
            guest.await_condition(lambda: f"no sbd daemon on {GUEST}" in fencing_status(c), "sbd is reported missing")
            assert guests.started_here(c) and not guests.has(c, STARTED_IN_GUEST)

            guest.order(f"SBD_PACEMAKER=no SBD_SYNC_RESOURCE_STARTUP=no sbd -d {disk} -n {GUEST} watch && say watching")
            guest.await_mark("watching")
            guest.await_condition(lambda: guests.has(c, STARTED_IN_GUEST), "the service moves to the guest")
            assert "sbd" not in fencing_status(c)

            guest.order('kill -STOP $(for who in rmd apphbd heartbeat; do titled "ha-$who n3"; done); say frozen')
            guests.assert_reset_before_the_peers_start(c, guest, guest.await_mark("frozen"), "sbd, frozen")
            assert "disk" in c.run("n1", "stonith_admin", "--history", GUEST).stdout
