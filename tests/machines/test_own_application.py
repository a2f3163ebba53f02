# SPDX-License-Identifier: GPL-2.0-or-later
"""A new user's first hour on three machines: the README's commands, and then those of howto/own-application.md."""

import re

from tests.documents import REPOSITORY, blocks, blocks_below
from tests.lab.machines import images
from tests.machines import page, services
from tests.machines.cluster import booted, deliver_package
from tests.machines.reader import DEBIAN_12, true_output, with_logrotate
from tests.real.support.false_alarms import assert_no_false_alarm

README = REPOSITORY / "README.md"
PAGE = REPOSITORY / "docs/howto/own-application.md"
SHOP = ("192.0.2.101", 8080)
RECORDING = services.RECORDING.replace("%N", "%n")
"""The witness sees the unit by its full name, because it takes `shop` for a member of the lab's own group."""
HOSTS = {"every node": ("n1", "n2", "n3"), "the others": ("n1", "n3")}


def follow(cluster, typed, serving="n2"):
    """Type the blocks, with the names `serving` and n2 swapped. Assert that they print what they show."""

    def swapped(text):
        return re.sub(r"\bn\d\b", lambda found: {"n2": serving, serving: "n2"}.get(found[0], found[0]), text)

    for block in typed:
        if block.file == "shop.service":
            for machine in cluster.machines:
                machine.write("/etc/systemd/system/shop.service", f"{block.text}\n{RECORDING}")
                machine.run("systemctl daemon-reload")
        elif block.file:
            cluster["n1"].write(f"/root/{block.file}", block.text)
        else:
            for name in HOSTS.get(block.target, (block.target,)):
                for command, shown in block.session:
                    for old, new in DEBIAN_12.items() if images.DEBIAN == "12" else ():
                        command = command.replace(old, new)
                    assert true_output(cluster[swapped(name)], swapped(command), shown, any_node=True) == shown


def check_missing_agent(cluster):
    """Assert that the commands which need a fence agent name its package if it is missing."""
    package = "fence-agents" if images.DEBIAN == "12" else "fence-agents-ipmilan"
    cluster.run("n1", "rm /usr/sbin/fence_idrac && sed s/fence_apc/fence_idrac/ cluster.yaml >other.yaml")
    for command in ("ha apply other.yaml", "ha fencing add board fence_idrac", "stonith_admin -M -a fence_idrac"):
        assert re.search(rf"package {package}[ )]", cluster.run("n1", f"! {command}"))


def test_from_the_readme_to_the_next_version_of_an_application():
    with booted(with_logrotate(images.debian()), 3) as cluster:
        for machine in cluster.machines:
            deliver_package(machine)
        follow(cluster, [block for block in blocks(README) if block.target or block.file])
        assert "Welcome to nginx" in cluster.run("n3", "curl -s http://192.0.2.100/")
        check_missing_agent(cluster)
        taken = cluster.run("n1", "sed s/192.0.2.100/192.0.2.1/ cluster.yaml >other.yaml && ha plan --file other.yaml")
        assert "192.0.2.1 is the address of a cluster node" in taken

        follow(cluster, blocks_below(PAGE, "Install the application") + blocks_below(PAGE, "Add it to the cluster"))
        (first,) = cluster.hosts_of("shop.service")
        assert len(cluster.hosts_of("nginx")) == 1

        with cluster.disturbing(*cluster.nodes):
            boots = cluster[first].boots
            cluster.to_be_fenced.append(first)
            follow(cluster, blocks_below(PAGE, "Fail over"), first)
            (second,) = cluster.hosts_of("shop.service")
            cluster[first].power_on()
            cluster[first].await_boot(after=boots)
        assert cluster.hosts_of("shop.service") == [second] != [first]

        # A version that cannot start leaves the old one in service.
        with cluster.disturbing(*cluster.nodes):
            failed = cluster.run(first, f"ln -sfn missing /opt/shop/current && ! ha resource move shop {first}")
            cluster.run(first, "ln -sfn 1 /opt/shop/current && ha resource cleanup shop")
        assert f"start of shop-server failed on {first}" in failed
        (fallback,) = cluster.hosts_of("shop.service")
        assert fallback != first

        with page.fetching(cluster, *SHOP) as client, cluster.disturbing(fallback):
            follow(cluster, blocks_below(PAGE, "Deploy the next version"), first)
        assert client.servers() == [f"shop 1 on {fallback}", f"shop 2 on {first}"]
        assert len(client.gaps()) <= 1
        assert_no_false_alarm(cluster[first])
