# SPDX-License-Identifier: GPL-2.0-or-later
"""The package as an administrator checks it: lintian, its files and libraries, and supervisorctl beside Debian's."""

import re
import subprocess

import pytest
from packaging.utils import canonicalize_name

from tests.documents import REPOSITORY
from tests.lab.hosts import wait_until
from tests.lab.machines import images, ubuntu
from tests.machines.cluster import INSTALL, TIMEOUT_S, booted, deliver_package, image_for

INSTALL_SUPERVISOR = f"apt-get install -y {images.SPARE_PACKAGES}/supervisor_*.deb"
FOREIGN = "[program:foreign]\ncommand=/bin/sleep infinity\n"


def test_lintian_finds_no_error():
    """It is the lintian of the machines' Debian. It exits with 2 after an error, and with 1 if it fails itself."""
    script = "lintian --allow-root /lab/ha.deb >/lab/report || [ $? = 2 ]"
    with_lintian = images.with_packages(images.debian(), "lintian")
    checked = with_lintian.extended(f"report{images.DEBIAN}", script, {"ha.deb": images.package().read_bytes()})
    assert re.findall(r"^E: .*", (checked.results / "report").read_text(), re.MULTILINE) == []


@pytest.mark.gate
def test_the_package_is_below_usr_and_outlives_the_default_python():
    listed = subprocess.check_output(["dpkg-deb", "--contents", images.package()], text=True)
    assert set(re.findall(r" \./(\w+)/", listed)) == {"etc", "usr"}
    depends = subprocess.check_output(["dpkg-deb", "--field", images.package(), "Depends"], text=True)
    (interpreter,) = set(re.findall(r"/bin/python[\d.]* -> /usr/bin/(.*)", listed))
    assert re.fullmatch(r"python3\.\d+", interpreter) and interpreter in depends.split(", ") and "<<" not in depends


@pytest.mark.gate
def test_the_folder_of_the_build_leaves_no_trace_in_the_commands():
    extract = f"dpkg-deb --fsys-tarfile {images.package()} | tar -xO ./usr/lib/ha/bin/crm_mon"
    first_line = subprocess.check_output(extract, shell=True, text=True).splitlines()[0]
    assert re.fullmatch(r"#!/usr/lib/ha/bin/toolsd-client /usr/lib/ha/bin/python[\d.]*", first_line)


@pytest.mark.gate
def test_the_package_recommends_the_agents_by_the_names_of_debian_and_of_ubuntu():
    field = subprocess.check_output(["dpkg-deb", "--field", images.package(), "Recommends"], text=True)
    choices = [each.replace("|", " ").split() for each in field.split(",") if "-agents" in each]
    assert {choice[-1] for choice in choices} == set(ubuntu.PACKAGES)
    assert [choice[-2] for choice in choices] == [choice[-1].rpartition("-")[0] for choice in choices]


@pytest.mark.gate
def test_the_listed_libraries_are_the_installed_and_the_locked_ones():
    with booted(image_for("heartbeat"), 1) as cluster:
        listed = cluster.run("n1", "cat /usr/share/doc/heartbeat-ha/libraries.txt").partition("\n\n")[2]
        folders = cluster.run("n1", "cd /usr/lib/ha/lib/*/site-packages && ls -d *.dist-info | grep -v ^ha-")
        assert "libraries.txt" in cluster.run("n1", "cat /usr/share/doc/heartbeat-ha/copyright")

    def found(pattern, text):
        return {(canonicalize_name(name), version) for name, version in re.findall(pattern, text, re.MULTILINE)}

    libraries = found(r"^(\S+) +(\S+) +\S", listed)
    assert libraries == found(r"^(.+)-(.+)\.dist-info", folders)
    assert libraries <= found(r"^(\S+)==(\S+)", (REPOSITORY / "init/libraries/runtime.txt").read_text())
    assert {"openssl", "libxml2"} <= {name for name, _ in found(r"^  (\S+) +(\d\S+) +\S", listed)}


def programs(cluster, command):
    """Return the names that `status` lists. It exits with 3 if a program is stopped, as connectd often is."""
    return {line.split()[0] for line in cluster.run("n1", f"{command} status || [ $? = 3 ]").splitlines()}


def install_supervisor(cluster):
    cluster["n1"].write("/etc/supervisor/conf.d/foreign.conf", FOREIGN)
    cluster.run("n1", f"{INSTALL_SUPERVISOR} && systemctl start supervisor")
    wait_until(cluster["n1"].path("/run/supervisor.sock").exists, TIMEOUT_S, what="supervisord listens")


def check_both_supervisors(cluster):
    assert cluster.run("n1", "command -v supervisorctl") == "/usr/bin/supervisorctl\n"
    assert programs(cluster, "supervisorctl") == {"foreign"}
    # Release 0.1.0 linked this path into /usr/local/sbin, ahead of Debian's command.
    assert programs(cluster, "/usr/lib/ha/bin/supervisorctl") == {"foreign"}
    assert "crmd" in programs(cluster, "ha supervisorctl")
    assert "crmd" in programs(cluster, "supervisorctl -c /run/heartbeat/supervisorctl.conf")


def test_supervisorctl_with_and_without_debians_supervisor():
    with booted(image_for("heartbeat"), 1) as cluster:
        assert "Heartbeat is not running" in cluster.run("n1", "supervisorctl status; [ $? = 4 ]")
        cluster.create("heartbeat")
        cluster.start("heartbeat")
        assert "crmd" in programs(cluster, "supervisorctl")

        install_supervisor(cluster)
        check_both_supervisors(cluster)

        cluster.run("n1", "apt-get remove -y heartbeat-ha")
        deliver_package(cluster["n1"])
        cluster.run("n1", INSTALL)
        assert "Heartbeat is not running" in cluster.run("n1", "ha supervisorctl stop all; [ $? = 4 ]")
        cluster.start("heartbeat")
        check_both_supervisors(cluster)

        cluster.run("n1", "apt-get remove -y supervisor")
        assert "crmd" in programs(cluster, "supervisorctl")
        cluster.run("n1", "apt-get remove -y heartbeat-ha && test ! -L /usr/sbin/supervisorctl")
