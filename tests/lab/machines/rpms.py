# SPDX-License-Identifier: GPL-2.0-or-later
"""The product's rpm, and an image with RHEL's layout to install it on.

The image is still Debian, without SELinux and dnf. The folder `rhel` has the stand-ins for RHEL's macros and packages.
"""

from __future__ import annotations

import functools
from pathlib import Path

from tests.lab.machines import images
from tests.lab.machines.layers import Image

STAND_INS = Path(__file__).with_name("rhel")
PACEMAKER = f"{images.SPARE_PACKAGES}/pacemaker"
"""Has the folders 1 and 2, each with a release of the stand-ins for the packages pacemaker and pacemaker-cli."""
LAYOUT = f"""
mkdir -p /etc/rpm /etc/sysconfig /etc/systemd/system-preset && cp /lab/macros /etc/rpm
rpmbuild -bb --define '_rpmdir /tmp' /lab/system.spec && rpm --install /tmp/noarch/system-*.rpm
for number in 1 2; do
    rpmbuild -bb --define "number $number" --define '_rpmdir /tmp' /lab/pacemaker.spec
    mkdir -p {PACEMAKER}/$number && mv /tmp/noarch/pacemaker-*.rpm {PACEMAKER}/$number
done
echo 'disable *' >/etc/systemd/system-preset/99-default.preset
rm -r /var/lib/dpkg /etc/init.d /etc/rc?.d /usr/bin/apt*
"""
SECURE_PATH = "/sbin:/bin:/usr/sbin:/usr/bin"
MAKE = "make RPM_PYTHON=/usr/bin/python3 DIST=/lab"
FROM_THE_DEB = """
dpkg-deb --fsys-tarfile /lab/ha.deb | tar -C /tmp -x ./usr/lib/ha
(cd /tmp/usr/lib/ha && rm -r commands share/man && find share -maxdepth 1 -type f -delete)
echo 'mv /tmp/usr/lib/ha "$1"' >init/environment
export MAGIC=/lab/magic
echo : >init/libraries/download
printf '%s\\n' '%_binary_payload w1.zstdio' '%_smp_build_ncpus 1' >~/.rpmmacros
"""
"""Takes the virtual environment from the Debian package, for which the same script has built it."""


def with_layout(image: Image, name: str) -> Image:
    """Give an image that has rpm RHEL's layout. It can then install no package of Debian."""
    files = {file: (STAND_INS / file).read_bytes() for file in ("macros", "pacemaker.spec", "system.spec")}
    return image.extended(f"{name}{image.debian}", LAYOUT, files)


@functools.cache
def rhel_layout() -> Image:
    """Return an image with rpm, /etc/sysconfig, dbus-broker, corosync, firewalld and sudo, and no apt or /etc/init.d.

    As on RHEL, a new unit is disabled, and sudo does not search /usr/local. corosync and firewalld are not enabled.
    """
    installed = images.with_packages(images.corosync(), "firewalld", "dbus-broker", "make", "rpm", "sudo")
    script = f"""systemctl disable corosync firewalld && rm /etc/corosync/corosync.conf
sed -i 's|secure_path=.*|secure_path={SECURE_PATH}|' /etc/sudoers"""
    return with_layout(installed.extended(f"rhel-services{installed.debian}", script), "rhel")


@functools.cache
def package(release: int = 1) -> Path:
    """Return the rpm that `make rpm` builds from the working tree, with the deb's environment and without the site."""
    script = f"{images.UNPACK} && {images.OMIT_SITE} && {images.FORBID_EXECUTION}\n"
    script += f"{FROM_THE_DEB}{MAKE} rpm RPM_RELEASE={release}"
    inputs = {
        "source.tar": images.source(),
        "ha.deb": images.package().read_bytes(),
        "magic": (STAND_INS / "magic").read_bytes(),
    }
    return _binary(rhel_layout().extended(f"rpm-{release}-{images.DEBIAN}", script, inputs))


@functools.cache
def package_from_source(release: int) -> Path:
    """Return the rpm that its source rpm gives without a network. The source rpm is in the same folder."""
    script = f"""{images.UNPACK} && {MAKE} srpm RPM_RELEASE={release} && cd / && rm -r /tmp/source
unshare --net rpmbuild --define '_topdir /tmp/top' --rebuild /lab/*.src.rpm && mv /tmp/top/RPMS/*/*.rpm /lab"""
    builder = with_layout(images.with_packages(images.compiler(), "rpm"), "rhel-compiler")
    return _binary(builder.extended(f"rpm-whole-{images.DEBIAN}", script, {"source.tar": images.source()}))


def _binary(built: Image) -> Path:
    (file,) = (each for each in built.results.glob("*.rpm") if not each.name.endswith(".src.rpm"))
    return file
