# SPDX-License-Identifier: GPL-2.0-or-later
"""The Ansible role with the rpm, on machines with RHEL's layout: n1 has dnf and firewalld, and n2 has zypper.

These programs are Debian's builds. The repository has empty stand-ins for the packages that the role asks for.
"""

import json
import shutil

from tests.documents import REPOSITORY
from tests.lab.machines import images, rpms
from tests.machines.cluster import booted
from tests.machines.test_ansible import PLAY, PLAY_TIMEOUT_S, changes

NEEDED = {"n1": "resource-agents fence-agents-all iproute", "n2": "resource-agents fence-agents iproute2"}
REPOSITORY_OF_STAND_INS = f"""
for name in {" ".join(dict.fromkeys(" ".join(NEEDED.values()).split()))}; do
    printf '%s\\n' "Name: $name" Version:1 Release:1 Summary:Stand-in License:MIT %description %files >/tmp/spec
    rpmbuild -bb --target noarch --define '_rpmdir /srv/repository' /tmp/spec
done
createrepo_c /srv/repository
for folder in /etc/yum.repos.d /etc/zypp/repos.d; do
    mkdir -p $folder && printf '%s\\n' [lab] name=lab baseurl=file:///srv/repository gpgcheck=0 >$folder/lab.repo
done
mkdir -p /etc/dnf/vars && echo 9 >/etc/dnf/vars/releasever
"""
INVENTORY = (
    "[heartbeat]\nn1 ansible_host=192.0.2.1\nn2 ansible_host=192.0.2.2\n[heartbeat:vars]\nansible_pipelining=true\n"
)
VARIABLES = {
    "heartbeat_ha_cluster_name": "demo", "heartbeat_ha_profile": "vm", "heartbeat_ha_package": "heartbeat-ha.rpm",
    "heartbeat_ha_config": "cluster.yaml", "heartbeat_ha_manage_firewall": True,
}  # fmt: skip
PLAYBOOK = [{"hosts": "heartbeat", "gather_facts": False, "roles": [{"role": "heartbeat_ha", "vars": VARIABLES}]}]
CLUSTER = "options: {stonith-enabled: false}\nresources: {app: {agent: Dummy}}\n"
WORKER = "pgrep -f '^ha-crmd'"


def image():
    tools = images.with_packages(images.debian(), "dnf", "zypper", "createrepo-c", "cpio", "firewalld", "ansible-core")
    return rpms.with_layout(tools, "rhel-installers").extended(
        f"rhel-repository{tools.debian}", REPOSITORY_OF_STAND_INS
    )


def play(cluster, package, options=""):
    shutil.copy(package, cluster["n3"].path("/root/heartbeat-ha.rpm"))
    return cluster.run("n3", f"{PLAY} {options}", PLAY_TIMEOUT_S)


def test_the_role_installs_and_upgrades_the_rpm_with_dnf_and_with_zypper():
    with booted(image()) as cluster:
        cluster.nodes.remove("n3")
        cluster.run("n1", "rm /usr/bin/zypper && systemctl start firewalld")
        cluster.run("n2", "rm /usr/bin/dnf && systemctl stop firewalld")
        shutil.copytree(REPOSITORY / "init/ansible", cluster["n3"].path("/root/roles"))
        for name, text in {
            "inventory.ini": INVENTORY,
            "site.yml": json.dumps(PLAYBOOK),
            "cluster.yaml": CLUSTER,
        }.items():
            cluster["n3"].write(f"/root/{name}", text)

        assert "+ resource app" in play(cluster, rpms.package(), "--check")
        cluster.run_on_all("! rpm --query heartbeat-ha")

        play(cluster, rpms.package())
        for name, packages in NEEDED.items():
            cluster.run(name, f"rpm --query heartbeat-ha {packages} && systemctl is-enabled heartbeat")
        cluster.run(
            "n1", "for kind in --quiet --permanent; do firewall-cmd $kind --query-service=heartbeat-ha || exit; done"
        )
        assert changes(play(cluster, rpms.package())) == [0, 0]

        before = cluster.run_on_all(WORKER)
        play(cluster, rpms.package(2))
        assert cluster.run_on_all("rpm --query --queryformat %{RELEASE} heartbeat-ha | cut -c 1") == ["2\n"] * 2
        assert all(old != new for old, new in zip(before, cluster.run_on_all(WORKER), strict=True))
        cluster.run("n1", "ha status --check")

        assert "the role never downgrades" in play(cluster, rpms.package(), "; [ $? = 2 ]")
