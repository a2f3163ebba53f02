# SPDX-License-Identifier: GPL-2.0-or-later
"""Follows docs/howto/drbd.md in two QEMU guests, then breaks DRBD's connection, and then cuts the primary's power."""

from __future__ import annotations

import contextlib
from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.real.support.guest import debian, group, machine
from tests.real.support.guest.sbd_cluster import SHOW_LOGS
from tests.real.support.recipes import Reader, section

pytestmark = [pytest.mark.real, pytest.mark.slow]

PAGE, FAILURES = "drbd.md", "When a node or the link fails"
NODES = ("n1", "n2")
FILES = {"text": ">/etc/drbd.d/files.res", "vsftpd.conf": ">>/etc/vsftpd.conf", "yaml": ">drbd.yaml"}
IN_THE_GUESTS = {"192.0.2.": "10.0.3.", "modprobe drbd": "test -e /proc/drbd", "apt-get install -y": "dpkg-query -W"}
"""The initramfs has loaded the module, and the image has the packages."""
PREPARE = f"""\
set -e
printf '127.0.0.1 localhost\n{group.ADDRESSES["n1"]} n1\n{group.ADDRESSES["n2"]} n2\n' >/etc/hosts
echo 'pair_deadline_ms 5000' >/etc/ha.d/rmd.cf
echo 'UsePAM no' >/etc/ssh/sshd_config.d/lab.conf
systemd-tmpfiles --create
systemctl start ssh
"""
DROP_REPLICATION = "for end in sport dport; do ip rule {} ipproto tcp $end 7789 blackhole; done"
HAS_CONSTRAINT = "cibadmin --query --scope constraints | grep -q drbd-fence-by-handler"
FETCH = "curl -s --max-time 10 ftp://10.0.3.130/greeting"


@contextlib.contextmanager
def two_guests(folder: Path) -> Iterator[group.Group]:
    """Yield guests that each have an empty /dev/vdb of their own."""
    disk = folder / "empty"
    disk.write_bytes(bytes(16 << 20))
    own_disk = (
        "-drive", f"if=none,id=own,format=raw,snapshot=on,file.locking=off,file.filename={disk}",
        "-device", "virtio-blk-pci,drive=own",
    )  # fmt: skip
    plan = machine.Plan(
        drivers=("drbd",), systemd=True, memory_mb=1024, system=debian.with_drbd(folder),
        qemu_arguments=(*own_disk, *machine.SLOW_CLOCK),
    )  # fmt: skip
    with group.running(folder, NODES, disk, plan) as guests:
        try:
            yield guests
        except AssertionError as error:
            for node in (node for node, guest in guests.guests.items() if not guest.ended_at):
                error.add_note(f"{node}:\n{guests.run(node, SHOW_LOGS)}")
            raise


def start_cluster(guests: group.Group) -> None:
    guests.run_on_all(PREPARE)
    nodes = " ".join(f"--node {node}={group.ADDRESSES[node]}" for node in NODES)
    guests.run("n1", f"ha cluster init shop --profile vm {nodes}")
    guests.run("n2", "ha cluster join --from n1")
    guests.run_on_all("systemctl start heartbeat")
    guests.run("n1", """until [ "$(cibadmin --query | grep -c 'join="member"')" = 2 ]; do sleep 2; done""")
    guests.run("n1", f"ha fencing add power {group.FENCE_AGENT} pcmk_host_list='n1 n2'")


def interrupt_replication(guests: group.Group) -> None:
    """Write on the primary n2 while DRBD is disconnected. The handlers must add their constraint, and remove it."""
    guests.run("n1", DROP_REPLICATION.format("add"))
    guests.run("n2", f"echo again >>/srv/files/greeting && sync && {HAS_CONSTRAINT}")
    guests.run("n1", DROP_REPLICATION.format("delete"))
    guests.run("n2", f"while {HAS_CONSTRAINT}; do sleep 2; done")
    assert guests.run("n2", "drbdadm dstate files") == "UpToDate/UpToDate"


def test_a_file_survives_a_switchover_a_broken_link_and_the_loss_of_the_primary(tmp_path: Path) -> None:
    with two_guests(tmp_path) as guests:
        start_cluster(guests)
        reader = Reader(list(NODES), guests.run, FILES, IN_THE_GUESTS, group.COMMAND_TIMEOUT_S)
        reader.follow(
            [each for each in section("web-and-files.md", "Prepare the servers") if each.kind == "vsftpd.conf"]
        )
        reader.follow(section(PAGE, "Prepare the nodes", FAILURES))
        interrupt_replication(guests)
        assert guests.fencings == []

        guests.guests["n2"].cut_power()
        assert guests.run("n1", f"until {FETCH}; do sleep 2; done").split() == ["hello", "again"]
        assert guests.fencings == [("n1", "n2")]
        reader.follow(section(PAGE, FAILURES))
