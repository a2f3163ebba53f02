# SPDX-License-Identifier: GPL-2.0-or-later
"""Recognises a virtual machine or a cloud instance from the kernel's files. It never uses the network."""

from __future__ import annotations

import re
from pathlib import Path

from ha.lib import proc

DMI_FILES = ("sys_vendor", "product_name", "bios_vendor", "chassis_asset_tag")
AZURE_ASSET_TAG = "7783-7084-3265-9085-8269-3286-77"
PLATFORMS = {
    "amazon ec2": "Amazon EC2", "google compute engine": "Google Compute Engine", AZURE_ASSET_TAG: "Azure",
    "oraclecloud": "Oracle Cloud", "alibaba cloud": "Alibaba Cloud", "digitalocean": "DigitalOcean",
    "openstack": "OpenStack", "vmware": "VMware", "virtualbox": "VirtualBox", "parallels": "Parallels",
    "virtual machine": "Hyper-V", "hvm domu": "Xen", "bhyve": "bhyve", "qemu": "QEMU/KVM", "kvm": "QEMU/KVM",
}  # fmt: skip
"""Platform names by a word in the DMI tables. Clouds come first, because their tables may also name the hypervisor."""
UNKNOWN = "a hypervisor"
MAX_BYTES = 16_384
"""Enough for the first processor in /proc/cpuinfo."""


def virtual_platform(system: Path = Path("/")) -> str:
    """Return the name of the cloud or hypervisor that the system runs on, or "" on real hardware."""
    if "control_d" in _read(system / "proc/xen/capabilities"):
        return ""  # Xen's dom0 is never paused or migrated
    dmi = "\n".join(_read(system / "sys/class/dmi/id" / name) for name in DMI_FILES).lower()
    for word, platform in PLATFORMS.items():
        if word in dmi:
            return platform
    if _read(system / "sys/hypervisor/type").strip() == "xen":
        return "Xen"
    has_flag = re.search(r"^flags\s*:.*\bhypervisor\b", _read(system / "proc/cpuinfo"), re.MULTILINE)
    tree = system / "proc/device-tree"
    in_device_tree = _read(tree / "hypervisor/compatible") or "dummy-virt" in _read(tree / "compatible")
    is_s390_guest = "VM00 Control Program" in _read(system / "proc/sysinfo")
    return UNKNOWN if has_flag or in_device_tree or is_s390_guest else ""


def _read(path: Path) -> str:
    """Return "" for a file that this architecture or user does not have."""
    try:
        return proc.read_text(path, MAX_BYTES)
    except OSError:
        return ""
