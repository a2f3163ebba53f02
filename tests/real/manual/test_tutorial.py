# SPDX-License-Identifier: GPL-2.0-or-later
"""Follows docs/tutorial.md on three lab hosts, from the package, and compares the output that the page shows.

A fourth host plays the libvirt host: it has a real sshd for the stock fence_virsh, and a `virsh` that switches the
power of lab hosts. HA_UPDATE_GOLDEN=1 writes output that differs into the page.
"""

from __future__ import annotations

import os
import time
from concurrent.futures import ThreadPoolExecutor
from itertools import repeat
from typing import Any

import pytest

from tests.bench import lab_stack
from tests.documents import REPOSITORY, Block, blocks, is_shown_by, rewrite
from tests.lab.hosts import Lab
from tests.real.support import package
from tests.real.support.waiting import wait_for

PAGE = REPOSITORY / "docs" / "tutorial.md"
WHY_NOT = package.why_not("nginx", "sshd", "ssh", "curl", "fence_virsh")
needs_lab = pytest.mark.skipif(bool(WHY_NOT), reason=WHY_NOT or "-")

TIMEOUT_S = 90
REPEATED = ("curl ", "ha status")
"""Commands that only read. The reader repeats them until the cluster has converged."""
HOSTS = {"every node": ("n1", "n2", "n3"), "the others": ("n2", "n3"), "the libvirt host": ("n4",)}
VIRSH = """#!/bin/sh
case $1 in
list) echo " Id Name State"; for name in n1 n2 n3; do echo " - $name $("$0" domstate $name)"; done ;;
domstate) if [ -e "/lab/fence-done-$2" ]; then echo "shut off"; else echo running; fi ;;
destroy) echo "$2" >/lab/fence-requests; until [ -e "/lab/fence-done-$2" ]; do sleep 0.05; done ;;
start) rm "/lab/fence-done-$2"; touch "/lab/booting-$2" ;;
*) exit 1 ;;
esac
"""
SSHD = "HostKey /lab/host-key\nAuthorizedKeysFile /lab/key.pub\nStrictModes no\nUsePAM no\n"


def prepare(lab: Any) -> None:
    """Provide what the page lists before its first step."""
    lab_stack.FenceServer(lab).start()
    lab["n4"].write("/usr/bin/virsh", VIRSH, 0o755)
    lab["n4"].run("for key in key host-key; do ssh-keygen -q -t ed25519 -N '' -f /lab/$key; done")
    for host in lab:
        host.write("/root/.ssh/id_ed25519", (lab.shared / "key").read_text(), 0o600)
        host.write("/root/.ssh/known_hosts", "* " + (lab.shared / "host-key.pub").read_text())
        host.run(lab_stack.BOOT_ANEW)
        package.deliver(host)
    for name in ("n1", "n4"):
        lab[name].write("/etc/ssh/lab_config", SSHD)
        lab[name].run("usermod -p '*' root && mkdir -p /run/sshd && /usr/sbin/sshd -f /etc/ssh/lab_config")


def host_named(lab: Any, name: str) -> Any:
    """Return a host. One that is off boots now, once the fence agent has asked for that."""
    host = lab[name]
    if not host.is_on:
        wait_for((lab.shared / f"booting-{name}").exists, f"fencing reboots {name}", TIMEOUT_S)
        host.power_on()
        host.run(lab_stack.BOOT_ANEW)
    return host


def true_output(host: Any, command: str, shown: str) -> str:
    """Run the command. Return `shown` if it is empty or matches, else the actual output."""
    began = time.monotonic()

    def final_attempt() -> Any:
        done = host.run(f"cd /root; exec 2>&1; {command}", input="", check=False, timeout=package.INSTALL_TIMEOUT_S)
        may_repeat = command.startswith(REPEATED) and time.monotonic() - began < TIMEOUT_S
        return None if may_repeat and not is_shown_by(shown, done.stdout) else done

    done = wait_for(final_attempt, f"{command} ends", 2 * TIMEOUT_S)
    print(f"{host.name}# {command}  ({time.monotonic() - began:.1f} s)\n{done.stdout}", end="")
    assert done.returncode == 0, f"{host.name}: {command}\n{done.stdout}"
    return shown if not shown or is_shown_by(shown, done.stdout) else done.stdout


def follow(lab: Any, block: Block) -> list[tuple[str, str]]:
    where = block.reason.partition(", by ")[0].removeprefix("on ")
    hosts = [host_named(lab, name) for name in HOSTS.get(where, (where,))]
    session = []
    with ThreadPoolExecutor() as pool:
        for command, shown in block.session:
            outputs = list(pool.map(true_output, hosts, repeat(command), repeat(shown)))
            session.append((command, next((output for output in outputs if output != shown), shown)))
    return session


@pytest.mark.real
@pytest.mark.lab
@needs_lab
def test_from_the_package_to_a_failover() -> None:
    outdated, served = [], []
    with Lab(4, net="192.0.2") as lab:
        prepare(lab)
        for block in blocks(PAGE):
            if block.file:
                lab["n1"].write(f"/root/{block.file}", f"{block.text}\n")
                continue
            session = follow(lab, block)
            served += [output.strip() for command, output in session if command.startswith("curl ")]
            if session != block.session:
                outdated.append((block, session))
        assert [host.name for host in lab if host.processes("nginx")] == ["n1"]
    assert [name == "n1" for name in served] == [True, False, True, False, True] and {*served} <= {"n1", "n2", "n3"}
    if os.environ.get("HA_UPDATE_GOLDEN"):
        for block, session in reversed(outdated):
            rewrite(block, session)
    else:
        assert not outdated, [str(block) for block, _ in outdated]


def test_the_configuration_has_at_most_15_lines() -> None:
    (configuration,) = (block for block in blocks(PAGE) if block.file)
    assert len(configuration.text.splitlines()) <= 15
