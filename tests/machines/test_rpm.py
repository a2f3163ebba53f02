# SPDX-License-Identifier: GPL-2.0-or-later
"""The rpm on hosts with RHEL's layout, beside stand-ins for Pacemaker's rpms, under running services."""

import os
import re
import shutil
import subprocess
from functools import partial

import pytest

from tests.documents import REPOSITORY
from tests.lab.machines import rpms
from tests.machines.cluster import booted

needs_rpm = pytest.mark.skipif(not shutil.which("rpmlint"), reason="needs rpmlint")
NAMES = ("/usr/sbin/crm_mon", "/usr/sbin/pacemakerd", "/usr/libexec/pacemaker/pacemaker-schedulerd")
OPEN_FIREWALL = "firewall-cmd --permanent --add-service=heartbeat-ha && firewall-cmd --reload"
MAIN_PIDS = "systemctl show --property MainPID heartbeat pacemaker"
LEFTOVERS = (
    "find /usr/sbin /usr/lib /usr/libexec /usr/share/man -maxdepth 2 -name ha -o -name 'ha-*' -o -name '*before-ha*'"
)
IS_AS_PACKAGED = """from ha.admin.node_copy.packaged_settings import is_as_packaged
from ha.root import Root
for text in (b"PCMK_logfacility=daemon\\n", b"PCMK_logfacility=none\\n"):
    print(is_as_packaged(Root(""), "/etc/sysconfig/pacemaker", text))"""


def pacemaker(release):
    return f"{rpms.PACEMAKER}/{release}/*.rpm"


def rpm(cluster, name, arguments):
    """Run rpm, which only warns about most scriptlets that fail."""
    printed = cluster.run(name, f"rpm {arguments}")
    assert not re.search(r"scriptlet failed|Traceback", printed)
    return printed


def deliver(cluster, package):
    """Put the package where all machines see it, and return that path."""
    shutil.copy(package, cluster.machines.shared)
    return f"/lab/{package.name}"


def lint(*arguments):
    settings = [
        "--config",
        rpms.STAND_INS / "rpmlint.toml",
        "--rpmlintrc",
        REPOSITORY / "init/rpm/heartbeat-ha.rpmlintrc",
    ]
    in_memory = os.environ | {"TMPDIR": "/dev/shm"}
    done = subprocess.run(
        ["rpmlint", "--strict", *settings, *arguments], env=in_memory, capture_output=True, text=True, check=False
    )
    assert done.returncode == 0, done.stdout + done.stderr


@needs_rpm
def test_rpmlint_finds_nothing():
    lint("--ignore-unused-rpmlintrc", *rpms.package().parent.glob("*.rpm"))  # One filter is for the site.


@needs_rpm
def test_the_package_declares_its_libraries_and_provides_none_of_them():
    def query(option):
        return subprocess.check_output(["rpm", "--query", "--package", option, rpms.package()], text=True).splitlines()

    provided = {line.partition(" = ")[0] for line in query("--provides") if "heartbeat-ha" not in line}
    assert {"bundled(python3dist(posix-ipc))", "bundled(openssl)"} <= provided
    assert all(name.startswith(("bundled(", "user(", "group(")) for name in provided)
    in_etc = {path for path in query("--list") if not path.startswith("/usr/")}
    assert in_etc == set(query("--configfiles")) and "/etc/sysconfig/heartbeat" in in_etc
    assert "/etc/init.d/heartbeat" not in in_etc and query("--licensefiles")


def check_switch(cluster, name):
    """Assert that the names are Heartbeat's, and that rpm has left its unit alone."""
    assert all(each.startswith("/usr/lib/ha/") for each in cluster.run(name, f"readlink -m {' '.join(NAMES)}").split())
    unit = cluster.run(name, "systemctl show -p ActiveState -p RefuseManualStop -p Markers pacemaker")
    assert set(unit.split()) == {"ActiveState=active", "RefuseManualStop=no", "Markers="}


def test_installed_upgraded_and_removed_beside_pacemaker():
    """On n1, pacemaker.service runs the node, as after an adoption. On n2, heartbeat.service does."""
    with booted(rpms.rhel_layout(), 2) as cluster:
        n1, n2 = partial(cluster.run, "n1"), partial(cluster.run, "n2")
        first, second = (deliver(cluster, rpms.package(release)) for release in (1, 2))
        rpm(cluster, "n1", f"--install {pacemaker(1)}")
        assert "ha cluster adopt --check" in rpm(cluster, "n1", f"--install {first}")
        assert n1("crm_mon") == "Pacemaker 1\n"
        n2("userdel hacluster && groupdel haclient")  # Debian's cluster-glue has made them.
        rpm(cluster, "n2", f"--install {first}")
        cluster.run_on_all("! systemctl is-enabled heartbeat && ! systemctl is-active heartbeat")
        assert n2("id --user hacluster && id --group hacluster").split() == ["189", "189"]
        assert "694/udp" in n2("firewall-offline-cmd --info-service=heartbeat-ha")

        assert n1(f"/usr/lib/ha/bin/python -c '{IS_AS_PACKAGED}'") == "True\nFalse\n"

        cluster.create("corosync")
        n1("sudo ha commands switch && systemctl enable --now pacemaker")
        n2("systemctl enable --now heartbeat")
        cluster.add_services()
        cluster.check_services()
        before = cluster.run_on_all(MAIN_PIDS)

        with cluster.disturbing():
            rpm(cluster, "n2", f"--install {pacemaker(2)}")
            check_switch(cluster, "n2")

            rpm(cluster, "n1", "--erase pacemaker pacemaker-cli")
            assert n1("systemctl is-enabled --quiet pacemaker && find /usr/sbin /usr/libexec -name '*before-ha'") == ""
            rpm(cluster, "n1", f"--install {pacemaker(1)}")
            check_switch(cluster, "n1")

            n1("echo SITE=north >>/etc/sysconfig/heartbeat")
            assert "rmd --reload" in rpm(cluster, "n1", f"--upgrade {second} {pacemaker(2)}")
            check_switch(cluster, "n1")
            assert cluster.run_on_all(MAIN_PIDS) == before
            n1("systemctl is-enabled pacemaker")
        assert n1("rpm --verify heartbeat-ha || :").split()[1:] == ["c", "/etc/sysconfig/heartbeat"]

        with cluster.disturbing("n2", without=["n2"]):
            rpm(cluster, "n2", "--erase heartbeat-ha")
        cluster.check_services(without=["n2"])
        assert not cluster["n2"].processes("ha-*") and n2(LEFTOVERS) == ""
        assert n2("rpm --verify pacemaker pacemaker-cli && test -e /etc/ha.d/ha.cf && crm_mon") == "Pacemaker 2\n"


@needs_rpm
def test_the_source_rpm_builds_without_a_network():
    whole = rpms.package_from_source(release=2)
    lint(*whole.parent.glob("*.rpm"))
    with booted(rpms.rhel_layout(), 2) as cluster:
        first, second = deliver(cluster, rpms.package()), deliver(cluster, whole)
        cluster.run_on_all(f"systemctl enable --now firewalld && rpm --install {first}")
        connect = "! bash -c ': </dev/tcp/192.0.2.1/5560'"
        assert "No route to host" in cluster.run("n2", connect)
        cluster.run_on_all(OPEN_FIREWALL)
        assert "Connection refused" in cluster.run("n2", connect)
        cluster.create("heartbeat")
        cluster.start("heartbeat")
        cluster.add_services()
        for name in cluster.nodes:
            with cluster.disturbing():
                rpm(cluster, name, f"--upgrade {second}")
                cluster.run(name, "systemctl reload heartbeat && rpm --verify heartbeat-ha")
        with cluster.disturbing("n1"):
            cluster.cut_power("n1")
        cluster.check_services()
        cluster.run("n1", "test -s /usr/share/doc/heartbeat-ha/html/index.html")
