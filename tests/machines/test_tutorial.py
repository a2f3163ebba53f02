# SPDX-License-Identifier: GPL-2.0-or-later
"""Follows docs/tutorial.md on three machines, from the package, and compares the output that the page shows.

A fourth machine plays the libvirt host. The stock fence_virsh logs in to it, and its `virsh` works the power switch.
HA_UPDATE_GOLDEN=1 writes output that differs into the page.
"""

from __future__ import annotations

import json
import os
import shlex
from concurrent.futures import ThreadPoolExecutor
from itertools import repeat

import pytest

from tests.documents import REPOSITORY, blocks, rewrite
from tests.lab.hosts import wait_until
from tests.lab.machines import images, power_switch, ubuntu
from tests.machines import services
from tests.machines.cases import LAYERS
from tests.machines.cluster import TIMEOUT_S, booted, deliver_package
from tests.machines.reader import DEBIAN_12, true_output, with_logrotate
from tests.real.support.false_alarms import assert_no_false_alarm

PAGE = REPOSITORY / "docs" / "tutorial.md"
HOSTS = {"every node": ("n1", "n2", "n3"), "the libvirt host": ("n4",)}
MOVING = ("virsh start", "ha node ")
"""The commands after which the page expects resources to move."""
ON_COROSYNC = {"init demo": "init demo --layer corosync"}
VIRSH = f"""#!/bin/bash
switch() {{
    exec 3<>/dev/tcp/{power_switch.ADDRESS}/{power_switch.PORT}
    printf '%s\\n' {power_switch.USER} {power_switch.PASSWORD} "$*" >&3
    for _ in 1 2; do read -r -d '>' -u 3 output; done
}}
case $1 in
list) echo " Id Name State"; for name in n1 n2 n3; do echo " - $name $("$0" domstate $name)"; done ;;
domstate) switch olStatus all; [[ $output = *"Outlet ${{2#n}}: On"* ]] && echo running || echo "shut off" ;;
destroy) switch olOff "${{2#n}}" ;;
start) switch olOn "${{2#n}}" ;;
*) exit 1 ;;
esac
"""


def follow(cluster, block, changes):
    """Type a block's commands with these changes, and return each with its true output."""
    machines = [cluster[name] for name in HOSTS.get(block.target, (block.target,))]
    session = []
    for command, shown in block.session:
        typed = command
        for old, new in changes.items():
            typed = typed.replace(old, new)
        with ThreadPoolExecutor() as pool:
            outputs = list(pool.map(true_output, machines, repeat(typed), repeat(shown)))
        session.append((command, next((output for output in outputs if output != shown), shown)))
        if command.startswith(MOVING):
            cluster.settle()
        cluster.witness.check_stops(allowed_on=cluster.nodes if command.startswith(MOVING) else ())
    return session


def check_power_off_detection(cluster):
    """Assert that fence_virsh is not asked. With a power switch, "off" ends the wait, and "on" gets no node fenced."""
    detect = "crm_resource --meta --set-parameter detect-power-off --parameter-value true --resource"
    assert "reports a suspended machine as off" in cluster.run("n1", f"{detect} power && ha config check")
    parameters = shlex.join(f"{name}={value}" for name, value in services.DEVICE.items())
    cluster.run("n1", f"ha fencing add switch fence_apc {parameters} && {detect} switch")
    assert "Power-off detection is active for n1, n2, n3" in cluster.run("n1", "ha fencing drill")

    with cluster.disturbing(*cluster.nodes):
        boots = cluster["n1"].boots
        cluster.to_be_fenced.append("n1")
        cluster.run("n4", "virsh destroy n1")
        cluster["n1"].await_boot(after=boots)
    incidents = json.loads(cluster["n2"].run("ha timeline --output-as json").stdout)["incidents"]
    ((answer, dead, *later),) = (each["events"] for each in incidents if each["events"][0]["what"] == "power-status")
    assert "n1 is off" in answer["detail"] and "off according to fence device switch" in dead["detail"]
    assert [each["what"] for each in later if each["what"] in ("fenced", "started")][:2] == ["fenced", "started"]

    def has_answered():
        search = "grep -q 'reports that n3 is on' /var/log/heartbeat/ha-log"
        return any(cluster[name].run(search, check=False).returncode == 0 for name in ("n1", "n2"))

    with cluster.disturbing():
        cluster.machines.link("n3", False)
        wait_until(has_answered, TIMEOUT_S, every=0.3, what="the answer about n3")
        cluster.machines.link("n3", True)


IMAGES = {
    "heartbeat": lambda: with_logrotate(images.debian()),
    "corosync": lambda: with_logrotate(images.corosync()),
    "ubuntu": lambda: ubuntu.with_ubuntus_names(with_logrotate(images.debian("12"))),
}
CHANGES = {
    "heartbeat": DEBIAN_12 if images.DEBIAN == "12" else {},
    "corosync": ON_COROSYNC | (DEBIAN_12 if images.DEBIAN == "12" else {}),
    "ubuntu": {"resource-agents fence-agents-virsh": " ".join(ubuntu.PACKAGES)},
}


@pytest.mark.gate("heartbeat")
@pytest.mark.parametrize("variant", [*LAYERS, "ubuntu"])
def test_from_the_package_to_a_failover(variant):
    outdated, served = [], []
    with booted(IMAGES[variant](), 4) as cluster:
        cluster.nodes.remove("n4")
        cluster.to_be_fenced.append("n1")
        cluster["n4"].write("/usr/bin/virsh", VIRSH, 0o755)
        for name in cluster.nodes:
            deliver_package(cluster[name])
        for block in blocks(PAGE):
            if block.file:
                cluster["n1"].write(f"/root/{block.file}", block.text.replace("username:", "ipport: 22, username:"))
                continue
            session = follow(cluster, block, CHANGES[variant])
            served += [output.strip() for command, output in session if command.startswith("curl ")]
            if session != block.session:
                outdated.append((block, session))
        assert [name for name in cluster.nodes if cluster[name].processes("nginx")] == ["n1"]
        assert_no_false_alarm(cluster["n2"])
        if variant == "heartbeat":
            check_power_off_detection(cluster)
    assert [name == "n1" for name in served] == [True, False, True, False, True] and {*served} <= {"n1", "n2", "n3"}
    if os.environ.get("HA_UPDATE_GOLDEN") and variant == "heartbeat":
        for block, session in reversed(outdated):
            rewrite(block, session)
    else:
        assert not outdated, [str(block) for block, _ in outdated]
