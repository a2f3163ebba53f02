# SPDX-License-Identifier: GPL-2.0-or-later
"""Follows docs/howto/ansible.md: the role builds the tutorial's cluster on three empty machines.

The fourth machine is the tutorial's libvirt host and the control node. It takes the role from the package.
"""

import contextlib
import re

from tests.documents import REPOSITORY, blocks, is_shown_by
from tests.lab.machines import images, ubuntu
from tests.machines import test_tutorial as tutorial
from tests.machines.cluster import booted, deliver_package

PAGE = REPOSITORY / "docs" / "howto" / "ansible.md"
BUILDING, CHECKING = (block for block in blocks(PAGE) if block.kind == "console")
PLAY = "ansible-playbook -i inventory.ini site.yml"
PLAY_TIMEOUT_S = 600
PASSWORD = "planted-passphrase"
VARIABLES = """\
        heartbeat_ha_directives: ["debug 0\\nlog_badpack on\\n"]
        heartbeat_ha_node_name: "{{ inventory_hostname }}"
"""
STATE = "cibadmin --query --scope configuration; pgrep -f '^ha-crmd'; ls -l --full-time /etc/ha.d; ls /var/cache"


def prepare(cluster):
    """Save the pages' files, with a secret, short names and a directive of two lines. No node can log in to another."""
    control = cluster["n4"]
    control.write("/usr/bin/virsh", tutorial.VIRSH, 0o755)
    deliver_package(control)
    cluster.run("n4", "dpkg-deb --fsys-tarfile heartbeat-ha_*.deb | tar -C / -x ./usr/share/ansible")
    architecture = cluster.run("n4", "dpkg --print-architecture").strip()
    for block in (block for page in (tutorial.PAGE, PAGE) for block in blocks(page) if block.file):
        text = block.text.replace("username:", "ipport: 22, password: {file: /root/secret}, username:")
        text = text.replace("      vars:\n", f"      vars:\n{VARIABLES}")
        control.write(f"/root/{block.file}", text.replace("amd64", architecture))
    cluster.run_on_all(f"""echo {PASSWORD} >secret; sed -i 's/^/from="{control.address}" /' .ssh/authorized_keys""")


def follow(cluster, block, options=""):
    """Type a block's commands, with further options for Ansible, and return their output."""
    outputs = []
    for command, shown in block.session:
        outputs.append(cluster.run("n4", command.replace(PLAY, f"{PLAY} {options}"), PLAY_TIMEOUT_S))
        assert not shown or is_shown_by(shown, outputs[-1]), f"{block}: {command}"
    return "".join(outputs)


def changes(output):
    """Return the number of changed tasks of each host."""
    return [int(count) for count in re.findall(r"(?m)^n\d +: ok=\d+ +changed=(\d+)", output)]


def with_ansible(image):
    return images.with_packages(image, "ansible-core", "python3-apt")


@contextlib.contextmanager
def built_by_the_role(count, image=None):
    """Yield the cluster that the page's first run builds on `count` nodes. That run must show no secret."""
    with booted(image or with_ansible(images.debian()), 4) as cluster:
        del cluster.nodes[count:]
        prepare(cluster)
        cluster.run("n4", f"sed -i '/^n[{count + 1}-9] /d' inventory.ini")
        output = follow(cluster, BUILDING, "-vvv --diff")
        key = cluster["n1"].read("/etc/ha.d/authkeys").split()[-1]
        assert [secret for secret in (key, "ha-cluster-1.", PASSWORD) if secret in output] == []
        yield cluster


def test_the_role_builds_a_cluster_of_two_nodes():
    with built_by_the_role(2) as cluster:
        assert [name for name in cluster.nodes if cluster[name].processes("nginx")] == ["n1"]
        cluster.run_on_all("grep -x 'log_badpack on' /etc/ha.d/ha.cf")
        cluster.run_on_all("systemctl is-enabled heartbeat && ! ls -d /var/cache/heartbeat-ansible.*")


def test_the_role_builds_the_cluster_of_the_tutorial():
    with built_by_the_role(3) as cluster:
        before = cluster.run_on_all(STATE)
        assert changes(cluster.run("n4", PLAY, PLAY_TIMEOUT_S)) == [0, 0, 0]
        assert changes(follow(cluster, CHECKING)) == [1, 0, 0]
        assert cluster.run_on_all(STATE) == before

        with cluster.disturbing():
            cluster.cut_power("n3")
        assert [name for name in cluster.nodes if cluster[name].processes("nginx")] == ["n1"]


def test_the_role_installs_the_agents_by_ubuntus_names():
    with built_by_the_role(2, ubuntu.with_ubuntus_names(with_ansible(images.debian("12")))) as cluster:
        cluster.run_on_all(f"dpkg --status {' '.join(ubuntu.PACKAGES)} >/dev/null")
        assert changes(cluster.run("n4", PLAY, PLAY_TIMEOUT_S)) == [0, 0]
