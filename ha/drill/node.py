# SPDX-License-Identifier: GPL-2.0-or-later
"""Collects the facts about this node that belong to no running service. Sources: fstab(5), systemd.mount(5)."""

from __future__ import annotations

import os
import socket
import time
from collections import defaultdict
from collections.abc import Iterator, Sequence
from pathlib import Path

from msgspec.structs import replace

from ha.corosync.io import conf
from ha.corosync.model.conf import CorosyncConfError
from ha.corosync.model.keys import crypto_of
from ha.drill.keys import Keys, key_id
from ha.drill.model import Interface, NodeFacts, Subject
from ha.drill.places import Places, device_tag, real_mount
from ha.drill.starts import Starts
from ha.heartbeat.io import config
from ha.heartbeat.model.ha_cf import HaCfError
from ha.lib import proc
from ha.lib.network_interfaces import interface_entries
from ha.root import Root, layer_in_use

FSTAB = Path("/etc/fstab")
_INTERFACES = Path("/sys/class/net")
_ETHERNET = "1"
_SOFTWARE_TYPES = ("bridge", "vlan", "bond", "vxlan", "macvlan", "ipvlan", "openvswitch", "geneve", "gretap")


def read_node(root: Root, keys: Keys | None) -> NodeFacts:
    memory = proc.parse_status(proc.read(proc.PROC / "meminfo"))
    total, available, swap = (int(memory[name].split()[0]) for name in ("MemTotal", "MemAvailable", "SwapFree"))
    facts = NodeFacts(
        host_name=proc.as_text(socket.gethostname()),
        clock_s=int(time.time()),
        available_kib=min(total, available) + swap,
        interfaces=_interfaces(),
    )
    if keys is None:
        return facts
    try:
        file, values, needed = _of_corosync(root) if layer_in_use(root) == "corosync" else _of_heartbeat(root)
    except (HaCfError, CorosyncConfError):  # the node's configuration check reports that
        return facts
    return replace(
        facts,
        layer_file=str(file),
        layer_settings={
            name: keys.digest(f"{name} {value}".encode(errors="replace")) for name, value in values.items()
        },
        absent_interfaces=tuple(sorted(each for each in needed if not _exists(each))),
        key_file=keys.file,
        accepted_keys=tuple(map(key_id, keys.accepted)),
    )


def _of_heartbeat(root: Root) -> tuple[Path, dict[str, object], set[str]]:
    """Return the file, the settings that all nodes must share, and the interfaces that it will need."""
    ha_cf = config.load(root)
    links = [each for each in ha_cf.media if each.kind not in ("ping", "serial")]
    has_one_port = all(each.port in (0, ha_cf.udpport) and each.bind_port in (0, ha_cf.udpport) for each in links)
    values: dict[str, object] = {"cluster": ha_cf.cluster, **({"udpport": ha_cf.udpport} if has_one_port else {})}
    return root.ha_cf, values, set() if _is_loaded(root) else {each.interface for each in links}


def _is_loaded(root: Root) -> bool:
    """Return True if heartbeat has started with ha.cf as it is now. The status then shows a link that is down."""
    try:
        return root.ha_cf.stat().st_ctime < root.socket("heartbeat").stat().st_mtime
    except FileNotFoundError:  # heartbeat is being restarted, and reads the file
        return True


def _of_corosync(root: Root) -> tuple[Path, dict[str, object], set[str]]:
    keys = conf.keys(root)
    values: dict[str, object] = dict(zip(("crypto_cipher", "crypto_hash"), crypto_of(keys), strict=True))
    values |= {"cluster_name": keys.get("totem.cluster_name", ""), "transport": keys.get("totem.transport", "knet")}
    return root.corosync_conf, values, set()


def _exists(interface: str) -> bool:
    """Return True if the kernel knows the name, also as an alternative one."""
    try:
        return socket.if_nametoindex(interface) > 0
    except OSError:
        return False


def _interfaces() -> dict[str, Interface]:
    found: dict[str, list[str]] = defaultdict(list)
    for each in interface_entries():
        is_routed = each.address is not None and not (each.address.is_loopback or each.address.is_link_local)
        found[each.name] += [f"{each.address}/{each.prefix_length}"] if is_routed else []
    return {name: Interface(tuple(addresses), _is_software(name)) for name, addresses in found.items()}


def _is_software(name: str) -> bool:
    """Return True for a tunnel, a bridge and the like. A veth stands for a cable, as in a container."""
    folder = _INTERFACES / name
    try:
        kind, events, link = (proc.read_text(folder / each) for each in ("type", "uevent", "iflink"))
        is_alone = link == proc.read_text(folder / "ifindex")
    except OSError:  # it has just been removed
        return True
    if (folder / "device").exists():
        return False
    return kind != _ETHERNET or is_alone or any(f"DEVTYPE={each}" in events.split() for each in _SOFTWARE_TYPES)


def fstab_lines(subjects: Sequence[Subject], places: Places) -> dict[str, int]:
    """Return the line of fstab by which this node itself mounts a subject's file system, for each that has one."""
    if not subjects or not FSTAB.exists():
        return {}

    def disk_of(source: str) -> str:
        """Return one name for all names of a disk, or "" for any other source, such as tmpfs."""
        name = device_tag(source) or (source if source.startswith("/dev/") else "")
        return name and (places.examine(name, (), Starts(), ()).real or name)

    entries = list(automatic_mounts(FSTAB.read_bytes()))
    found = {}
    for subject in subjects:
        disk, point = disk_of(subject.parameters.get("device", "")), real_mount(subject.own_mount)
        same = (n for n, source, target in entries if real_mount(target) == point or (disk and disk_of(source) == disk))
        found[subject.resource.id] = next(same, 0)
    return found


def automatic_mounts(fstab: bytes) -> Iterator[tuple[int, str, str]]:
    """Yield the line's number, the source and the mount point of what is mounted at boot or at the first access."""
    for number, line in enumerate(fstab.split(b"\n"), 1):
        fields = line.split()
        if len(fields) < 2 or fields[0].startswith(b"#") or not fields[1].startswith(b"/"):
            continue
        options = fields[3].split(b",") if len(fields) > 3 else []
        if b"noauto" not in options or b"x-systemd.automount" in options:
            yield number, proc.unescaped(fields[0]), os.path.normpath(proc.unescaped(fields[1]))
