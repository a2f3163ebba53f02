# SPDX-License-Identifier: GPL-2.0-or-later
"""The distribution's package that has a fence agent, for the message about an agent that is not installed.

Source: the lists of files of Debian 13's packages, whose names follow the rpm spec file of fence-agents.
"""

from __future__ import annotations

import platform
from collections.abc import Mapping

_WITH_OWN_PACKAGE = """
ack_manual aliyun alom amt apc apc_snmp aws azure_arm bladecenter brocade cdu cisco_mds cisco_ucs compute crosslink
cyberpower_ssh docker drac drac5 dummy eaton_snmp eaton_ssh ecloud emerson eps gce hds_cb heuristics_ping hpblade
ibm_powervs ibm_vpc ibmblade ibmz ifmib ilo2 ilo_moonshot ilo_mp ilo_ssh intelmodular ipdu ipmilan ironic kdump kubevirt
ldom lpar mpath netio nutanix_ahv openstack ovh ovm powerman pve raritan raritan_px3 rcd_serial redfish rhevm rsa rsb
sanbox2 sbd scsi skalar vbox virsh vmware vmware_rest vmware_soap vmware_vcloud wti xenapi zvm
"""
_IN_OTHER_PACKAGE = {
    "apc-snmp": ("tripplite_snmp",),
    "compute": ("evacuate",),
    "eps": ("epsr2",),
    "ilo-ssh": ("ilo3_ssh", "ilo4_ssh", "ilo5_ssh"),
    "ilo2": ("ilo",),
    "ipmilan": ("idrac", "ilo3", "ilo4", "ilo5", "imm", "ipmilanplus"),
    "lindy-pdu": ("lindypdu",),
    "zvm": ("zvmip",),
}
SUFFIXES = {
    **{f"fence_{name}": name.replace("_", "-") for name in _WITH_OWN_PACKAGE.split()},
    **{f"fence_{name}": suffix for suffix, names in _IN_OTHER_PACKAGE.items() for name in names},
}
"""For each stock agent, the end of its package's name on a system that splits fence-agents."""
FIRST_SPLIT_RELEASE = {"debian": 13, "suse": 16}


def package_of(agent: str, os_release: Mapping[str, str]) -> str:
    """Return the package with a stock fence agent on this system, or "" for any other name, such as a mistyped one."""
    if agent in ("fence_virt", "fence_xvm"):
        return "fence-virt"
    if agent not in SUFFIXES:
        return ""
    families = f"{os_release.get('ID', '')} {os_release.get('ID_LIKE', '')}".split()
    if "ubuntu" in families:
        return "fence-agents-base or fence-agents-extra"
    first_split = next((FIRST_SPLIT_RELEASE[each] for each in families if each in FIRST_SPLIT_RELEASE), 0)
    major = os_release.get("VERSION_ID", "").partition(".")[0]
    if major.isdecimal() and int(major) < first_split:
        return "fence-agents"
    return f"fence-agents-{SUFFIXES[agent]}"


def _local_package(agent: str) -> str:
    """Return the package with a stock fence agent on this machine's system, or ""."""
    try:
        os_release = platform.freedesktop_os_release()
    except OSError:
        os_release = {}  # A system without that file gets the names of the agents' own spec file.
    return package_of(agent, os_release)


def install_remedy(agent: str) -> str:
    """Return the remedy for a missing agent if it is a stock fence agent, or else ""."""
    package = _local_package(agent)
    return f"install the package {package} on every node" if package else ""


def with_package(message: str, agent: str) -> str:
    """Return the message about a missing agent, followed by its package if it is a stock fence agent."""
    package = _local_package(agent)
    return f"{message} (package {package})" if package else message
