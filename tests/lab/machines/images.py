# SPDX-License-Identifier: GPL-2.0-or-later
"""The images that machines boot from, and the product's packages, which are built in an image too.

`python -m tests.lab.machines.images` builds those that the gate needs, and with `--release` most of the others.
A test builds a missing one on first use.
"""

from __future__ import annotations

import argparse
import functools
import io
import os
import shutil
import subprocess
import tarfile
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from tests.documents import REPOSITORY
from tests.lab.hosts import SPINNING_CPU, LabError
from tests.lab.machines.layers import Image, cached, run_logged

CODE_NAMES = {"12": "bookworm", "13": "trixie"}
DEBIAN = os.environ.get("HA_DEBIAN", "12")
"""The version of Debian for the tests that name none."""
POSTGRESQL_VERSIONS = {"12": "15", "13": "17"}
"""The PostgreSQL of each version of Debian."""
RELEASES = {"0.1.0": "47458961", "0.2.0": "a562895f", "0.3.0": "2e44638e", "0.4.0": "29b58712", "0.5.0": "ebf94453"}
"""The commit of each release. What any of them has stored must open."""
*_, LAST_RELEASE = RELEASES
"""The only release beside which the working tree must run."""
CURRENT = "current"
"""In place of a release: the working tree."""
SPARE_PACKAGES = "/srv/packages"
"""Holds Debian packages that are downloaded but not installed, because machines reach no mirror."""

INSTALL = "apt-get install --yes"
CLEAN = "apt-get clean && rm -r /var/lib/apt/lists/*"
"""Without the package lists, apt-get starts seconds sooner on a machine."""
SYSTEM = f"""
echo 'APT::Install-Recommends "false";' >/etc/apt/apt.conf.d/90lab
echo force-unsafe-io >/etc/dpkg/dpkg.cfg.d/lab
apt-get update
{INSTALL} systemd systemd-sysv dbus libpam-systemd openssh-server python3 iproute2 procps curl inetutils-telnet \\
    init-system-helpers resource-agents FENCE_AGENTS nginx-light
# Debian 13 has fence_sbd in a package of its own. It is only unpacked, because it depends on the real sbd.
[ -e /usr/sbin/fence_sbd ] || (cd /tmp && apt-get download fence-agents-sbd && dpkg --extract fence-agents-sbd_*.deb /)
mkdir -p {SPARE_PACKAGES} /var/log/journal /root/.ssh
(cd {SPARE_PACKAGES} && apt-get download corosync supervisor)
{CLEAN}
systemctl mask apt-daily.timer apt-daily-upgrade.timer dpkg-db-backup.timer e2scrub_all.timer e2scrub_reap.service \\
    fstrim.timer getty.target
ssh-keygen -q -t ed25519 -N '' -f /root/.ssh/id_ed25519
cp /root/.ssh/id_ed25519.pub /root/.ssh/authorized_keys
echo "* $(cat /etc/ssh/ssh_host_ed25519_key.pub)" >/root/.ssh/known_hosts
# The lab configures eth0. As with a network manager, the link goes down at its place in the order of a shutdown.
cat >/etc/systemd/system/lab-network.service <<END
[Unit]
DefaultDependencies=no
Wants=network.target
Before=network.target shutdown.target
Conflicts=shutdown.target
[Service]
Type=oneshot
RemainAfterExit=yes
ExecStart=ip link set lo up
ExecStop=ip link set eth0 down
[Install]
WantedBy=multi-user.target
END
systemctl enable lab-network
echo 'd /run/probe' >/etc/tmpfiles.d/lab.conf
"""
UNPACK = "mkdir /tmp/source && cd /tmp/source && tar -xf /lab/source.tar"
OMIT_SITE = """{ [ ! -d init/site ] || echo 'mkdir "$1"' >init/site/build; }"""
"""Leaves the manual's site empty, which halves the time of `make deb`."""
FORBID_EXECUTION = "mount -o remount,noexec /tmp"
LONG_TMPDIR = "export TMPDIR=/srv/a-folder-with-a-long-name/for-temporary-files && mkdir -p $TMPDIR"
"""The lab builds the working tree's packages as on hardened machines, with or without TMPDIR."""
SOURCE = "/srv/source"
MAKE_INSTALL = f"PIP_NO_INDEX=1 PIP_FIND_LINKS=/srv/wheels make -C {SOURCE} install"
"""Installs the working tree on a machine that has booted from `with_source`."""


def why_not() -> str:
    """Return why the images cannot be built here, or "" if they can."""
    if DEBIAN not in CODE_NAMES:
        raise LabError(f"invalid HA_DEBIAN '{DEBIAN}': expected {' or '.join(CODE_NAMES)}")
    if os.geteuid() != 0:
        return "needs root for hosts in namespaces"
    missing = [tool for tool in ("debootstrap", "apt-get", "git") if shutil.which(tool) is None]
    if missing:
        return f"needs {', '.join(missing)}"
    return "" if mirror() else "needs a Debian mirror among the sources of apt, and apt-get update"


@functools.cache
def mirror() -> str:
    """Return the address of the Debian mirror that this machine uses, or ""."""
    query = ["apt-get", "indextargets", "--format", "$(REPO_URI)", "Label: Debian"]
    return next(iter(subprocess.check_output(query, text=True).split()), "")


@functools.cache
def minimal(version: str = DEBIAN) -> Image:
    """Return Debian with only apt and the essential packages. It has no init, and cannot boot."""

    def bootstrap(layer: Path) -> None:
        namespaces = ["unshare", "--mount", "--pid", "--fork", "--kill-child"]
        run_logged(
            [*namespaces, "debootstrap", "--variant=minbase", CODE_NAMES[version], layer / "disk", mirror()], layer
        )

    return Image((cached(f"debian{version}", [mirror().encode()], bootstrap),), version)


def with_package_lists(version: str) -> Image:
    """Return the minimal Debian after `apt-get update`, on which apt can simulate installations."""
    return minimal(version).extended(f"lists{version}", "apt-get update")


@functools.cache
def debian(version: str = DEBIAN) -> Image:
    """Return a minimal Debian with systemd, ssh, nginx, and the resource and fence agents. nginx starts at boot.

    The fence agents of Debian 13 bring 900 MB of libraries, so it has only fence_apc unless HA_DEBIAN selects it.
    """
    agents = "fence-agents" if version in ("12", DEBIAN) else "fence-agents-apc"
    return minimal(version).extended(f"system{version}", SYSTEM.replace("FENCE_AGENTS", agents))


def with_packages(image: Image, *packages: str) -> Image:
    """Return the image with these packages of Debian installed, and their services enabled as Debian does it."""
    script = f"apt-get update && {INSTALL} {' '.join(packages)} && {CLEAN}"
    return image.extended(f"{packages[0]}{image.debian}", script)


@functools.cache
def corosync(version: str = DEBIAN) -> Image:
    return with_packages(debian(version), "corosync")


@functools.cache
def pacemaker(version: str = DEBIAN) -> Image:
    """Return Debian with corosync, Pacemaker, pcs and crmsh, none of which starts at boot."""
    installed = with_packages(corosync(version), "pacemaker", "pacemaker-cli-utils", "pcs", "crmsh")
    return installed.extended(f"pacemaker-disabled{version}", "systemctl disable corosync pacemaker pcsd pcsd-ruby")


@functools.cache
def postgresql(version: str = DEBIAN) -> Image:
    """Return Debian with its PostgreSQL and with pgBackRest."""
    return with_packages(debian(version), "postgresql", "pgbackrest")


@functools.cache
def mariadb(version: str = DEBIAN) -> Image:
    """Return Debian with its MariaDB, which starts at boot, as after its installation."""
    return with_packages(debian(version), "mariadb-server", "mariadb-backup")


@functools.cache
def quorum_device() -> Image:
    folder = "/etc/systemd/system/corosync.service.d"
    confine = f"mkdir -p {folder} && printf '[Service]\\nCPUAffinity={SPINNING_CPU}\\n' >{folder}/lab.conf"
    return with_packages(corosync(), "corosync-qdevice", "corosync-qnetd").extended(f"confined{DEBIAN}", confine)


@functools.cache
def pacemaker_remote(version: str = DEBIAN) -> Image:
    return with_packages(debian(version), "pacemaker-remote")


@functools.cache
def pacemaker_and_remote(version: str = DEBIAN) -> Image:
    """Return the image with Pacemaker and also its daemon for remote hosts, whose packages exclude each other."""
    script = f"""apt-get update && cd /tmp && apt-get download pacemaker-remote && {CLEAN}
    dpkg-deb --fsys-tarfile pacemaker-remote_*.deb | tar -C / -x --keep-directory-symlink --skip-old-files"""
    return pacemaker(version).extended(f"pacemaker-and-remote{version}", script)


@functools.cache
def fips_provider() -> Image:
    """Return Debian 13 with corosync and OpenSSL's FIPS provider, which is not active yet."""
    return with_packages(corosync("13"), "openssl-provider-fips", "openssl")


@functools.cache
def compiler(version: str = DEBIAN) -> Image:
    """Return Debian with what the manual lists for `make deb` and `make install`."""
    return with_packages(debian(version), "gcc", "libc6-dev", "make", "python3-venv")


@functools.cache
def source(release: str = CURRENT) -> bytes:
    """Return a tar archive of a release, or of the working tree without its tests. Equal files give equal bytes."""
    git = ["git", "-C", str(REPOSITORY)]
    if release != CURRENT:
        return subprocess.check_output([*git, "archive", RELEASES[release]])
    names = subprocess.check_output(
        [*git, "ls-files", "-co", "--exclude-standard", "-z", ":!tests", ":!.ci"], text=True
    )
    archive = io.BytesIO()
    with tarfile.open(fileobj=archive, mode="w") as tar:
        for name in sorted(name for name in names.split("\0") if (REPOSITORY / name).is_file()):
            content, entry = (REPOSITORY / name).read_bytes(), tarfile.TarInfo(name)
            entry.size, entry.mode = len(content), 0o755 if os.access(REPOSITORY / name, os.X_OK) else 0o644
            entry.mtime = 1_700_000_000  # A wheel cannot hold a file from before 1980.
            tar.addfile(entry, io.BytesIO(content))
    return archive.getvalue()


@functools.cache
def package(release: str = CURRENT, version: str = DEBIAN) -> Path:
    """Return the package that `make deb` builds from a release for a version of Debian.

    Only the working tree's package for HA_DEBIAN has the manual's site. HA_DEB may name a file to take in its place.
    """
    is_complete = (release, version) == (CURRENT, DEBIAN)
    if is_complete and (given := os.environ.get("HA_DEB")):
        return Path(given)
    steps = [UNPACK, LONG_TMPDIR if is_complete else OMIT_SITE]
    if release == CURRENT:
        steps.append(FORBID_EXECUTION)
    script = " && ".join([*steps, "make deb DIST=/lab"])
    name = f"deb-{release.replace('.', '')}-{version}"
    built = compiler(version).extended(name, script, {"source.tar": source(release)})
    (file,) = built.results.glob("*.deb")
    return file


@functools.cache
def with_product(image: Image, release: str = CURRENT) -> Image:
    """Return the image with the package of a release installed."""
    name = f"{image.layers[0].stem}-with-{release.replace('.', '')}"
    return image.extended(name, f"{INSTALL} /lab/ha.deb", {"ha.deb": package(release, image.debian).read_bytes()})


def beside_pacemaker_3() -> Image:
    """Return Debian 13 with the package, Pacemaker 3, its remote daemon, pcs and crmsh."""
    return with_product(pacemaker_and_remote("13"))


@functools.cache
def last_release_from_source() -> Image:
    """Return Debian after the `make install` of the last release."""
    files = {"source.tar": source(LAST_RELEASE)}
    return compiler().extended(f"installed-last-{DEBIAN}", f"{UNPACK} && {OMIT_SITE} && make install", files)


def with_source(image: Image) -> Image:
    """Return the image with the working tree in SOURCE, and with the libraries that `make install` would download."""
    locks = {name: (REPOSITORY / "init/libraries" / name).read_bytes() for name in ("build.txt", "runtime.txt")}
    download = "python3 -m venv /tmp/v && /tmp/v/bin/pip download -d /srv/wheels -r /lab/build.txt -r /lab/runtime.txt"
    unpack = f"mkdir {SOURCE} && tar -C {SOURCE} -xf /lab/source.tar"
    with_wheels = image.extended(f"wheels{DEBIAN}", download, locks)
    return with_wheels.extended(f"source{DEBIAN}", unpack, {"source.tar": source()})


def ntfy() -> list[str]:
    """Return the command that runs Debian 13's ntfy on this machine, with that version's libraries. 12 has none."""
    script = f"""apt-get update && {INSTALL} libsqlite3-0 && cd /tmp && apt-get download ntfy && {CLEAN}
dpkg --extract ntfy_*.deb ntfy && cp ntfy/usr/bin/ntfy /lab
cp --dereference $(ldd /lab/ntfy | grep -o '/[^ ]*') /lab"""
    folder = debian("13").extended("ntfy13", script).results
    (loader,) = folder.glob("ld-*.so*")
    return [str(loader), "--library-path", str(folder), str(folder / "ntfy")]


def sudo(version: str = DEBIAN) -> Path:
    """Return a tar archive with the files of Debian's sudo, which any machine of that version can unpack."""
    script = f"""apt-get update && cd /tmp && apt-get download sudo && {CLEAN}
dpkg-deb --fsys-tarfile sudo_*.deb >/lab/sudo.tar"""
    return debian(version).extended(f"sudo{version}", script).results / "sudo.tar"


def builds_of_the_gate() -> list[Callable[[], object]]:
    """Return a function for each image that the gate needs. The slowest come first."""
    from tests.lab.machines import used_postgresql  # which imports this module

    return [
        lambda: with_product(debian()),
        beside_pacemaker_3,
        lambda: with_product(debian(), LAST_RELEASE),
        lambda: with_product(pacemaker()),
        lambda: with_packages(debian(), "logrotate"),
        lambda: with_product(corosync()),
        lambda: with_product(postgresql()),
        used_postgresql.history,
        lambda: with_product(mariadb()),
        sudo,
        lambda: sudo("13"),
    ]


def builds_of_the_release_check() -> list[Callable[[], object]]:
    """Return the same for the further images that would take longest while tests run beside them."""
    from tests.lab.machines import rpms  # which imports this module

    return [
        lambda: with_source(last_release_from_source()),
        lambda: with_packages(debian(), "lintian"),
        lambda: [with_package_lists(version) for version in CODE_NAMES],
        lambda: with_packages(debian(), "ansible-core", "python3-apt"),
        lambda: with_product(with_packages(debian(), "msmtp-mta")),
        lambda: with_product(with_packages(corosync(), "nftables")),
        lambda: with_product(quorum_device()),
        lambda: with_product(pacemaker_remote()),
        lambda: with_product(fips_provider()),
        lambda: [rpms.package(release) for release in (1, 2)],
        ntfy,
    ]


def main() -> None:
    parser = argparse.ArgumentParser("python -m tests.lab.machines.images", description="Fill the cache of images.")
    parser.add_argument("--release", action="store_true", help="also build the images of the release check")
    arguments = parser.parse_args()
    if reason := why_not():
        print(f"lab: no image is built: {reason}")
        return
    builds = builds_of_the_gate() + (builds_of_the_release_check() if arguments.release else [])
    with ThreadPoolExecutor(3) as pool:
        for build in [pool.submit(each) for each in builds]:
            build.result()


if __name__ == "__main__":
    main()
