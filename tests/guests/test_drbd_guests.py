# SPDX-License-Identifier: GPL-2.0-or-later
"""Creates the mirror of docs/howto/drbd.md in two QEMU guests, with Debian's DRBD. The guests run no cluster."""

from __future__ import annotations

from pathlib import Path

from tests.real.support.guest import debian, group, machine
from tests.real.support.recipes import Reader, section

NODES = ("n1", "n2")
IN_THE_GUESTS = {"192.0.2.": "10.0.3.", "modprobe drbd": "test -e /proc/drbd"}
"""The initramfs has loaded the module."""


def test_n2_mounts_the_file_system_that_n1_has_created(tmp_path: Path) -> None:
    disk = tmp_path / "empty"
    disk.write_bytes(bytes(16 << 20))
    own_disk = (
        "-drive", f"if=none,id=own,format=raw,snapshot=on,file.locking=off,file.filename={disk}",
        "-device", "virtio-blk-pci,drive=own",
    )  # fmt: skip
    plan = machine.Plan(
        drivers=("drbd",), memory_mb=1024, system=debian.with_drbd(tmp_path),
        qemu_arguments=(*own_disk, *machine.SLOW_CLOCK),
    )  # fmt: skip
    with group.running(tmp_path, NODES, disk, plan) as guests:
        guests.run_on_all("mkdir -p /run/lock")
        _installation, *examples = section("drbd.md", "Prepare the nodes", "Add the server to the cluster")
        Reader(list(NODES), guests.run, {"text": ">/etc/drbd.d/files.res"}, IN_THE_GUESTS).follow(examples)

        guests.run_on_all("drbdadm up files && drbdadm wait-connect files")
        assert guests.run("n2", "drbdadm primary files && mount /dev/drbd0 /mnt && ls /mnt") == "lost+found"
