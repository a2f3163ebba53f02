# SPDX-License-Identifier: GPL-2.0-or-later
"""What apt installs and removes with the package, simulated on a minimal Debian with the real lists of packages."""

import re
import subprocess

import pytest

from tests.documents import REPOSITORY, blocks
from tests.lab.machines import images
from tests.machines.reader import DEBIAN_12

MAX_PACKAGES = 150
PAGES = ("README.md", "docs/tutorial.md", "docs/installation.md")
UPGRADED = r"""
apt-get --simulate install /lab/old.deb | sed -n 's/^Inst \([^ ]*\) .*/\1/p' | grep -vx heartbeat-ha >/tmp/names
installed() { sed 's/^Package: .*/&\nStatus: install ok installed/'; }
apt-cache --no-all-versions show $(cat /tmp/names) | installed >>/var/lib/dpkg/status
dpkg-deb --field /lab/ha.deb | installed >>/var/lib/dpkg/status
apt-mark auto $(cat /tmp/names) >/dev/null
apt-mark showauto
apt-get --simulate autoremove
apt-get --simulate -o APT::AutoRemove::SuggestsImportant=false autoremove
"""
"""Records the new package as installed, beside all that the old one has brought, and asks what apt would remove."""
EARLIER_RECOMMENDS = "Recommends: resource-agents, fence-agents"


def simulate(version, script):
    """Run the script beside /lab/ha.deb and /lab/old.deb, which have the package's relations and no files."""
    control = subprocess.check_output(["dpkg-deb", "--field", images.package(version=version)], text=True)
    earlier = re.sub(r"(?m)^Recommends: .*", EARLIER_RECOMMENDS, control)
    pack = """for name in ha old; do
        install -D -m 644 /lab/$name /tmp/$name/DEBIAN/control
        dpkg-deb --build /tmp/$name /lab/$name.deb
    done"""
    inputs = {"ha": control.encode(), "old": earlier.encode()}
    done = images.with_package_lists(version).extended(f"apt{version}", f"{pack}\nexec >/lab/output\n{script}", inputs)
    return (done.results / "output").read_text()


@pytest.mark.parametrize("version", images.CODE_NAMES)
def test_the_manuals_install_commands_bring_few_packages(version):
    every_command = [command for page in PAGES for block in blocks(REPOSITORY / page) for command in commands(block)]
    installing = [command for command in every_command if "./heartbeat-ha_*.deb" in command]
    assert len(installing) == len(PAGES)
    script = "\necho next\n".join(installing).replace("./heartbeat-ha_*.deb", "--simulate /lab/ha.deb")
    for old, new in DEBIAN_12.items() if version == "12" else ():
        script = script.replace(old, new)
    counts = [len(re.findall(r"(?m)^Inst ", output)) for output in simulate(version, script).split("\nnext\n")]
    print(f"Debian {version}: {dict(zip(PAGES, counts, strict=True))}")
    assert all(0 < count <= MAX_PACKAGES for count in counts)


def commands(block):
    return block.commands if block.kind == "console" else []


def test_the_recommended_packages_of_debian_13_lack_the_agents_for_clouds():
    installed = re.findall(r"(?m)^Inst fence-agents(\S*)", simulate("13", "apt-get --simulate install /lab/ha.deb"))
    assert sorted(installed) == ["-apc", "-common", "-ipmilan", "-virsh"]


@pytest.mark.parametrize(("version", "agents"), [("12", "fence-agents"), ("13", "fence-agents-redfish")])
def test_an_upgrade_makes_no_agent_removable(version, agents):
    output = simulate(version, UPGRADED)
    assert {agents, "resource-agents"} <= set(output.splitlines())
    assert re.findall(r"(?m)^Remv (\S+)", output) == []
