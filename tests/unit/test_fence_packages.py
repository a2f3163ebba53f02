# SPDX-License-Identifier: GPL-2.0-or-later
"""A message about a missing fence agent names the package that has it."""

import platform

import pytest

from ha.lib.fence_packages import package_of, with_package

DEBIAN_13 = {"ID": "debian", "VERSION_ID": "13"}


@pytest.mark.parametrize(
    ("agent", "os_release", "package"),
    [
        ("fence_virsh", DEBIAN_13, "fence-agents-virsh"),
        ("fence_vmware_rest", DEBIAN_13, "fence-agents-vmware-rest"),
        ("fence_idrac", DEBIAN_13, "fence-agents-ipmilan"),
        ("fence_xvm", DEBIAN_13, "fence-virt"),
        ("fence_ipmi", DEBIAN_13, ""),
        ("IPaddr2", DEBIAN_13, ""),
        ("fence_virsh", {"ID": "debian", "VERSION_ID": "12"}, "fence-agents"),
        ("fence_virsh", {"ID": "debian"}, "fence-agents-virsh"),
        ("fence_virsh", {"ID": "ubuntu", "ID_LIKE": "debian"}, "fence-agents-base or fence-agents-extra"),
        ("fence_ilo5", {"ID": "rocky", "ID_LIKE": "rhel fedora", "VERSION_ID": "9.4"}, "fence-agents-ipmilan"),
        ("fence_apc", {"ID": "sles", "ID_LIKE": "suse", "VERSION_ID": "15.6"}, "fence-agents"),
    ],
)
def test_the_package_depends_on_the_agent_and_the_system(agent, os_release, package):
    assert package_of(agent, os_release) == package


def test_only_a_stock_fence_agent_gets_a_package(monkeypatch):
    monkeypatch.setattr(platform, "freedesktop_os_release", lambda: DEBIAN_13)
    assert with_package("missing", "fence_apc") == "missing (package fence-agents-apc)"
    assert with_package("missing", "fence_mine") == "missing"
