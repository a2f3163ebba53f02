# SPDX-License-Identifier: GPL-2.0-or-later
"""Makes a system for guests from the lab's images: Debian with the product's package, and with sbd or NFS and DRBD."""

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
NEW_PACKAGE = f"{images.SPARE_PACKAGES}/heartbeat-ha.deb"
MAKE_DISK = 'mount -t overlay -o "ro,lowerdir=$1,redirect_dir=on" image "$2" && mke2fs -q -t ext4 -d "$2" "$3" "$4"'
NFS_PACKAGES = ("nfs-kernel-server", "drbd-utils", "kmod", "psmisc", "udev")
NFS_MODULES = ("nfsd", "nfsv4", "drbd")
INSTALL_MODULES = "mkdir -p /lib/modules/{release} && cp /lab/*.ko /lib/modules/{release} && depmod {release}"
LIGHTEN = """\
systemctl mask nginx systemd-logind logd
mkdir /etc/systemd/system-generators
cd /lib/systemd/system-generators
for name in systemd-*; do ln -s /dev/null /etc/systemd/system-generators/$name; done
"""
"""The generators make each reload of systemd slow under emulation. Those of NFS and of the product stay."""


def with_sbd(folder: Path) -> machine.System:
    return _build(folder, lambda: images.with_product(_beside_sbd()))


def with_sbd_and_release(folder: Path, release: str) -> machine.System:
    """Return a system with an earlier release installed, and with the working tree's package as NEW_PACKAGE."""

    def image() -> Image:
        files = {"new.deb": images.package(images.CURRENT, machine.DEBIAN).read_bytes()}
        installed = images.with_product(_beside_sbd(), release)
        return installed.extended(
            f"sbd-before-upgrade-{release}-{machine.DEBIAN}", f"cp /lab/new.deb {NEW_PACKAGE}", files
        )

    return _build(folder, image)


def _beside_sbd() -> Image:
    installed = images.with_packages(images.pacemaker(machine.DEBIAN), "sbd")
    return installed.extended(f"sbd-lightened{machine.DEBIAN}", LIGHTEN)


def with_nfs(folder: Path) -> machine.System:
    """Return a system with NFS and DRBD, whose kernel modules are loaded on demand as on any Debian."""

    def image() -> Image:
        (modules,) = (machine.debian_boot_files() / "lib/modules").iterdir()
        files = {path.name: path.read_bytes() for path in machine.with_dependencies(modules, NFS_MODULES)}
        script = f"{INSTALL_MODULES.format(release=modules.name)}\n{LIGHTEN}"
        installed = images.with_packages(images.debian(machine.DEBIAN), *NFS_PACKAGES)
        return images.with_product(installed.extended(f"nfs-modules{machine.DEBIAN}", script, files))

    return _build(folder, image)


def _build(folder: Path, make_image: Callable[[], Image]) -> machine.System:
    """Build the system's disk in `folder`. Skip the test if it cannot be built or booted here."""
    if reason := images.why_not():
        pytest.skip(reason)
    if missing := [program for program in (machine.QEMU, "mke2fs") if shutil.which(program) is None]:
        pytest.skip(f"not installed: {', '.join(missing)}")
    image = make_image()
    mount_point, disk = folder / "image", folder / "system.ext4"
    mount_point.mkdir()
    arguments = (image.lower_dirs, mount_point, disk, DISK_SIZE)
    subprocess.run(["unshare", "--mount", "sh", "-c", MAKE_DISK, "sh", *arguments], check=True)
    return machine.System(disk, machine.debian_boot_files())
