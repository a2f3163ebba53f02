# SPDX-License-Identifier: GPL-2.0-or-later
"""Builds the guest's initramfs: busybox, modules, and a script that switches to the host's files.

Format: Linux Documentation/driver-api/early-userspace/buffer-format.rst ("newc").
"""

from __future__ import annotations

import shlex
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path

S_IFDIR, S_IFREG = 0o040000, 0o100000

FUNCTIONS = """\
export PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin LC_ALL=C.UTF-8
export PYTHONDONTWRITEBYTECODE=1 HA_TEST_SLOWNESS=10
say() { echo "MARK $1" >/dev/ttyS0; }
give_up() { say "$1"; echo o >/proc/sysrq-trigger; sleep 60; }
await() { for i in $(seq 600); do eval "$1" && return; sleep 0.2; done; give_up "in vain: $1"; }
titled() {
    for entry in /proc/[0-9]*; do
        case $(tr '\\0' ' ' <$entry/cmdline) in "$1 "*) echo ${entry#/proc/} ;; esac
    done 2>/dev/null
}
"""
"""Shell functions for every script: `say MARK` reports to the test, `await CONDITION`, `titled NAME` lists pids."""

INIT = """\
#!/bin/busybox sh
busybox mount -t proc proc /proc
busybox --install -s /bin
mount -t devtmpfs dev /dev
{load_modules}
mount {files} /host || poweroff -f
root=/host
if {writable}; then
    mount -t tmpfs layer /layer
    mkdir /layer/files /layer/work
    mount -t overlay -o lowerdir=/host,upperdir=/layer/files,workdir=/layer/work root /root || poweroff -f
    root=/root
fi
mount -t proc proc $root/proc
mount -t sysfs sys $root/sys
mount -t devtmpfs dev $root/dev
mkdir -p $root/dev/shm
mount -t tmpfs shm $root/dev/shm
mount -t tmpfs run $root/run
cp /script $root/run/script
ip link set lo up
{network}
{begin}
poweroff -f
"""

HOST_FILES = "-t 9p -o ro,trans=virtio,version=9p2000.L,msize=524288,cache=loose host"
OWN_DISK = "-t ext4 $(ls /dev/vd? | tail -n 1)"

PLAIN = "chroot $root /bin/sh /run/script"

SYSTEMD = """\
mkdir -p $root/run/systemd/system
cat >$root/run/systemd/system/script.service <<END
[Unit]
DefaultDependencies=no
Requires=basic.target dbus.socket
After=basic.target dbus.socket
[Service]
ExecStart=/bin/sh /run/script
ExecStopPost=/bin/systemctl poweroff --force --force
END
for unit in {masked}; do ln -s /dev/null $root/run/systemd/system/$unit.service; done
exec switch_root $root /lib/systemd/systemd --unit=script.service --show-status=no
"""
WHOLE_BOOT = """\
units=$root/run/systemd/system
mkdir -p $units/multi-user.target.wants $units/systemd-udev-trigger.service.d
printf '[Service]\\nExecStart=/bin/sh /run/script\\n' >$units/script.service
ln -s ../script.service $units/multi-user.target.wants
printf '[Service]\\nExecStart=\\nExecStart=udevadm trigger --action=add --subsystem-match=block\\n' \\
    >$units/systemd-udev-trigger.service.d/disks.conf
for unit in {masked}; do ln -s /dev/null $units/$unit.service; done
exec switch_root $root /lib/systemd/systemd --unit=multi-user.target --show-status=no
"""
MASKED = (
    "systemd-udev-settle", "systemd-hwdb-update", "systemd-timesyncd", "systemd-journal-catalog-update",
    "systemd-random-seed", "systemd-pstore", "ldconfig",
)  # fmt: skip
"""Units that are slow or irrelevant in a guest."""
ONLY_IN_WHOLE_BOOT = ("systemd-udevd", "systemd-udev-trigger", "systemd-tmpfiles-setup", "systemd-journal-flush")

NETWORK = """\
ip addr add {address}/24 dev eth{card}
ip link set eth{card} up
"""


@dataclass(frozen=True, slots=True)
class Start:
    """Describes what the kernel starts.

    Only /run and /dev/shm are writable, unless `writable` adds an overlay in the guest's memory. `network` holds setup
    commands. With `systemd`, systemd is pid 1 and runs the script as a unit.
    """

    writable: bool = False
    systemd: bool = False
    whole_boot: bool = False
    """systemd also starts udev and the enabled services, and can reboot the guest."""
    network: str = ""
    own_disk: bool = False
    """The root is the last virtio disk instead of the host's files."""
    module_options: tuple[str, ...] = ()
    """Each as `MODULE.OPTION=VALUE`."""


def write(path: Path, busybox: Path, modules: Sequence[Path], script: str, start: Start) -> None:
    """Write the initramfs. The host's /bin/sh runs `script`, with FUNCTIONS defined."""
    files: dict[str, bytes | None] = dict.fromkeys(("bin", "dev", "proc", "host", "layer", "root", "modules"))
    files["bin/busybox"] = busybox.read_bytes()
    files["script"] = (FUNCTIONS + script).encode()
    files["init"] = INIT.format(
        load_modules="\n".join(_load_command(module, start.module_options) for module in modules),
        writable="true" if start.writable else "false",
        files=OWN_DISK if start.own_disk else HOST_FILES,
        network=start.network,
        begin=_begin(start),
    ).encode()
    files |= {f"modules/{module.name}": module.read_bytes() for module in modules}
    path.write_bytes(_archive(files))


def _begin(start: Start) -> str:
    if start.whole_boot:
        return WHOLE_BOOT.format(masked=" ".join(MASKED))
    return SYSTEMD.format(masked=" ".join(MASKED + ONLY_IN_WHOLE_BOOT)) if start.systemd else PLAIN


def _load_command(module: Path, options: Sequence[str]) -> str:
    prefix = f"{module.stem}."
    own = [option.removeprefix(prefix) for option in options if option.startswith(prefix)]
    return f'insmod {shlex.join([f"/modules/{module.name}", *own])} || echo "guest: no {module.name}"'


def _archive(files: Mapping[str, bytes | None]) -> bytes:
    """Build the archive. A content of None marks a directory."""
    entries = [_entry(i, name, data) for i, (name, data) in enumerate(files.items(), 1)]
    return b"".join([*entries, _entry(0, "TRAILER!!!", b"")])


def _entry(inode: int, name: str, data: bytes | None) -> bytes:
    mode = S_IFDIR | 0o755 if data is None else S_IFREG | 0o755
    content = data or b""
    fields = (inode, mode, 0, 0, 1, 0, len(content), 0, 0, 0, 0, len(name) + 1, 0)
    head = b"070701" + b"".join(b"%08X" % value for value in fields) + name.encode() + b"\0"
    return _padded(head) + _padded(content)


def _padded(data: bytes) -> bytes:
    return data + b"\0" * (-len(data) % 4)
