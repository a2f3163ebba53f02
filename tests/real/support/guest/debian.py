# SPDX-License-Identifier: GPL-2.0-or-later
"""Makes a system for guests from the lab's images: Debian with the product's package, and with sbd or DRBD."""

from __future__ import annotations

import shutil
import subprocess
from collections.abc import Callable
from pathlib import Path

import pytest

from tests.lab.machines import images
from tests.lab.machines.layers import Image
from tests.real.support.guest import machine

DISK_SIZE = "3G"
MAKE_DISK = 'mount -t overlay -o "ro,lowerdir=$1,redirect_dir=on" image "$2" && mke2fs -q -t ext4 -d "$2" "$3" "$4"'


def with_sbd(folder: Path) -> machine.System:
    return _build(folder, images.pacemaker, "sbd")


def with_drbd(folder: Path) -> machine.System:
    return _build(folder, images.debian, "drbd-utils", "kmod", "psmisc", "vsftpd")


def _build(folder: Path, base: Callable[[str], Image], *packages: str) -> machine.System:
    """Build the system's disk in `folder`. Skip the test if it cannot be built or booted here."""
    if reason := images.why_not():
        pytest.skip(reason)
    if missing := [program for program in (machine.QEMU, "mke2fs") if shutil.which(program) is None]:
        pytest.skip(f"not installed: {', '.join(missing)}")
    image = images.with_product(images.with_packages(base(machine.DEBIAN), *packages))
    mount_point, disk = folder / "image", folder / "system.ext4"
    mount_point.mkdir()
    arguments = (image.lower_dirs, mount_point, disk, DISK_SIZE)
    subprocess.run(["unshare", "--mount", "sh", "-c", MAKE_DISK, "sh", *arguments], check=True)
    return machine.System(disk, machine.debian_boot_files())
