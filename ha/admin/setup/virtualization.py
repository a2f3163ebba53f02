# SPDX-License-Identifier: GPL-2.0-or-later
"""Recognises a virtual machine or a cloud instance from the kernel's files. It never uses the network."""

from __future__ import annotations

import re
from pathlib import Path
from typing import Literal, TypeAlias

from ha.lib import proc
from ha.root import Root

MachineKind: TypeAlias = Literal["physical", "virtual", "cloud"]
"""In the order of the pauses that are normal for them, from none to the longest."""

DMI_FILES = ("sys_vendor", "product_name", "bios_vendor", "bios_version", "chassis_asset_tag")
AZURE_ASSET_TAG = "7783-7084-3265-9085-8269-3286-77"
CLOUDS = (
    "amazon", "google compute engine", AZURE_ASSET_TAG, "oraclecloud", "alibaba cloud", "digitalocean", "openstack",
    "hetzner", "linode", "akamai", "vultr", "scaleway", "tencent cloud", "huaweicloud", "upcloud", "exoscale",
)  # fmt: skip
"""Words in the DMI tables of cloud instances. Those tables may also name the hypervisor."""
HYPERVISORS = ("vmware", "virtualbox", "parallels", "virtual machine", "hvm domu", "bhyve", "qemu", "kvm")
MAX_BYTES = 16_384
"""Enough for the first processor in /proc/cpuinfo."""


def machine_kind(root: Root) -> MachineKind:
    """Return the kind of this machine. If the root directory has its own /sys, that one is examined."""
    system = root.path("/") if root.path("/sys").is_dir() else Path("/")
    if "control_d" in _read(system / "proc/xen/capabilities"):
        return "physical"  # Xen's dom0 is never paused or migrated
    dmi = "\n".join(_read(system / "sys/class/dmi/id" / name) for name in DMI_FILES).lower()
    if any(word in dmi for word in CLOUDS):
        return "cloud"
    if any(word in dmi for word in HYPERVISORS) or _read(system / "sys/hypervisor/type").strip() == "xen":
        return "virtual"
    has_flag = re.search(r"^flags\s*:.*\bhypervisor\b", _read(system / "proc/cpuinfo"), re.MULTILINE)
    tree = system / "proc/device-tree"
    in_device_tree = _read(tree / "hypervisor/compatible") or "dummy-virt" in _read(tree / "compatible")
    is_s390_guest = "VM00 Control Program" in _read(system / "proc/sysinfo")
    return "virtual" if has_flag or in_device_tree or is_s390_guest else "physical"


def _read(path: Path) -> str:
    """Return "" for a file that this architecture or user does not have."""
    try:
        return proc.read_text(path, MAX_BYTES)
    except OSError:
        return ""
