# SPDX-License-Identifier: GPL-2.0-or-later
"""Two QEMU guests on corosync mount one GFS2 file system, as in docs/howto/gfs2.md, and survive a partition."""

from __future__ import annotations

import compileall
import re
import shutil
import subprocess
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest
from lxml import etree

from tests.real.support.guest import group, machine

REPOSITORY = Path(__file__).parents[2]
COMMANDS = Path(sys.executable).parent
NEEDED = {
    "corosync": "corosync",
    "dlm_controld": "dlm-controld",
    "mkfs.gfs2": "gfs2-utils",
    "killall": "psmisc",
    "/usr/lib/ocf/resource.d/pacemaker/controld": "pacemaker",
    "/usr/lib/ocf/resource.d/heartbeat/Filesystem": "resource-agents",
}
"""Each program with its Debian package."""
TOKEN_MS = 20_000
"""Long, because an emulated guest stalls for seconds on a busy host."""

# A guest has no udev, which would make the links in /dev/misc. The host's own configuration and state are hidden.
PREPARE = f"""\
set -e
for folder in /etc/ha.d /etc/corosync /etc/dlm /var/lib/heartbeat /var/lib/pacemaker /var/lib/corosync \
        /var/log/heartbeat /dev/misc /srv/shared; do
    mkdir -p $folder
    mount -t tmpfs -o mode=755 empty $folder
done
umount /srv/shared
ln -s /dev/dlm-control /dev/dlm-monitor /dev/dlm_plock /dev/misc/
printf 'protocol=tcp\\nfence_all {REPOSITORY}/resource.d/lib/dlm-fence\\n' >/etc/dlm/dlm.conf
cat >/etc/corosync/corosync.conf <<END
totem {{
    version: 2
    cluster_name: shop
    token: {TOKEN_MS}
}}
nodelist {{
    node {{
        name: n1
        nodeid: 1
        ring0_addr: {group.ADDRESSES["n1"]}
    }}
    node {{
        name: n2
        nodeid: 2
        ring0_addr: {group.ADDRESSES["n2"]}
    }}
}}
quorum {{
    provider: corosync_votequorum
    two_node: 1
}}
system {{
    sched_rr: no
}}
logging {{
    to_logfile: yes
    logfile: /run/corosync.log
}}
END
corosync
"""
START = f"cd {REPOSITORY}; {sys.executable} -m tests.real.support.guest.patient_rmd --foreground >/run/rmd.log 2>&1 &"
FENCING = f"""
fencing:
  devices:
    power:
      agent: {group.FENCE_AGENT}
      params: {{pcmk_host_list: n1 n2, pcmk_delay_base: "n1:45s;n2:15s"}}
"""
"""n1 wins a fence race. The delay for n2 gives DLM the time to run its fence program before the fencing."""
SHOW_LOGS = "tail -n 100 /run/rmd.log /run/corosync.log /var/log/heartbeat/ha-log; dlm_tool dump; true"
HA = f"{COMMANDS}/ha"


@contextmanager
def guests_on_corosync(folder: Path) -> Iterator[group.Group]:
    if missing := [package for program, package in NEEDED.items() if shutil.which(program) is None]:
        pytest.skip(f"packages not installed: {', '.join(missing)}")
    disk = folder / "disk"
    with disk.open("wb") as image:
        image.truncate(256 << 20)
    subprocess.run(
        ["mkfs.gfs2", "-O", "-q", "-p", "lock_dlm", "-t", "shop:shared", "-j", "2", "-J", "8", disk], check=True
    )
    compileall.compile_dir(REPOSITORY / "ha", quiet=1)  # a guest would need minutes for it
    plan = machine.Plan(drivers=("crc32c_generic", "dlm", "gfs2"), writable=True, memory_mb=1024)
    with group.running(folder, ("n1", "n2"), disk, plan) as guests:
        guests.run_on_all(PREPARE)
        try:
            yield guests
        except AssertionError as error:
            for node in (node for node, guest in guests.guests.items() if not guest.ended_at):
                error.add_note(f"{node}:\n{guests.run(node, SHOW_LOGS)}")
            raise


def mount_on_both(guests: group.Group) -> None:
    example = (REPOSITORY / "docs/examples/gfs2.yaml").read_text().replace("/dev/disk/by-label/shop:shared", "/dev/vda")
    guests.run_on_all(START)
    guests.run_on_all("until [ -S /run/heartbeat/crmd.sock ]; do sleep 2; done")
    guests.run("n1", f'until [ "$({COMMANDS}/crm_node -q)" = 1 ]; do sleep 5; done')
    guests.run("n1", f"cat >/run/gfs2.yaml <<'END'\n{example}{FENCING}END")
    guests.run("n1", f"{HA} apply /run/gfs2.yaml")
    guests.run_on_all("until grep -q '/srv/shared gfs2' /proc/mounts; do sleep 1; done")


def append(line: str) -> str:
    return f"echo {line} | dd of=/srv/shared/file oflag=append conv=notrunc,fsync status=none"


def test_the_survivor_of_a_partition_writes_on_after_one_fencing(tmp_path: Path) -> None:
    with guests_on_corosync(tmp_path) as guests:
        mount_on_both(guests)
        guests.run("n1", append("first"))
        guests.run("n2", append("second"))  # n2 now holds the file's lock
        assert guests.fencings == []

        guests.cut_off = "n2"
        guests.run("n1", append("third"))
        assert guests.fencings == [("n1", "n2")]
        assert guests.guests["n2"].ended_at
        assert guests.run("n1", "cat /srv/shared/file").split() == ["first", "second", "third"]
        assert re.search(r"fence result 2 pid \d+ result 0 ", guests.run("n1", "dlm_tool dump"))
        history = etree.fromstring(guests.run("n1", f"{COMMANDS}/stonith_admin -H '*' --output-as xml").encode())
        events = [(each.get("target"), each.get("client"), each.get("status")) for each in history.iter("fence_event")]
        assert events == [("n2", "crmd", "success")]

        guests.run("n1", f"{HA} resource stop dlm")
        guests.run("n1", "! grep /srv/shared /proc/mounts && ! killall -0 dlm_controld")
        assert guests.fencings == [("n1", "n2")]
