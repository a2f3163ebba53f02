# SPDX-License-Identifier: GPL-2.0-or-later
"""The Debian package on a lab host: beside Pacemaker, switched, upgraded and removed under a running resource."""

from __future__ import annotations

import json
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from tests.lab.hosts import Lab
from tests.lab.stacks import Pacemaker
from tests.real.support import package
from tests.real.support.waiting import wait_for

WHY_NOT = package.why_not("pacemakerd", "pcs", "crm")
pytestmark = [pytest.mark.real, pytest.mark.lab, pytest.mark.skipif(bool(WHY_NOT), reason=WHY_NOT or "-")]

TIMEOUT_S = 120
INSTALL = "dpkg --install /root/heartbeat-ha_*.deb"
HANDLER = "env -i PATH=/sbin:/usr/sbin:/bin:/usr/bin"
"""How the kernel runs DRBD's fence handler."""
SYSTEM_FILES = (
    "find /usr/sbin /usr/lib/pacemaker /usr/share/man/man8 -maxdepth 1 ! -type d -printf '%p %s %m %l\\n' | sort; "
    "dpkg-divert --list | sort"
)
AGENT = """#!/bin/sh
case $1 in
start) attrd_updater --name by-path --update 1 && python3 -c 'import sys; print(sys.prefix)' >/run/new &&
    mv /run/new /run/prefix ;;
stop) rm -f /run/prefix ;;
monitor) [ -e /run/prefix ] || exit 7 ;;
meta-data) echo '<resource-agent name="caller"><version>1</version><parameters/><actions/></resource-agent>' ;;
*) exit 3 ;;
esac
"""
RESOURCES = """<resources><primitive id="caller" class="ocf" provider="lab" type="caller"/>
<primitive id="page" class="ocf" provider="lab" type="probe"/></resources>"""
PACEMAKERS_PACKAGE = """Package: pacemaker-cli-utils
Version: 99
Architecture: all
Maintainer: Test <root@localhost>
Description: a later release
"""


@pytest.fixture
def host() -> Iterator[Any]:
    with Lab(1) as lab:
        package.deliver(lab[1])
        yield lab[1]


def run(host: Any, command: str) -> str:
    return str(host.run(command, timeout=package.INSTALL_TIMEOUT_S).stdout)


def is_ours(host: Any, path: str) -> bool:
    return run(host, f"readlink -f {path}").startswith("/usr/lib/ha/")


def start_with_resources(host: Any) -> None:
    host.write("/usr/lib/ocf/resource.d/lab/caller", AGENT, 0o755)
    run(host, "service heartbeat start")
    tools = "/usr/lib/ha/bin"
    no_fencing = f"{tools}/crm_attribute --name stonith-enabled --update false"
    wait_for(lambda: host.run(no_fencing, check=False).returncode == 0, "the CIB takes writes", TIMEOUT_S)
    host.run([f"{tools}/cibadmin", "--modify", "--allow-create", "--scope", "resources", "--xml-text", RESOURCES])
    wait_for(lambda: host.lab.running("page") and host.path("/run/prefix").exists(), "the resources run", TIMEOUT_S)


def test_beside_pacemaker_switched_upgraded_and_removed(host: Any) -> None:
    pacemaker = Pacemaker(host.lab)
    pacemaker.start_all()
    wait_for(lambda: host.processes("pacemaker-controld"), "Pacemaker runs", TIMEOUT_S)
    before = run(host, SYSTEM_FILES).splitlines()
    run(host, INSTALL)
    installed = run(host, SYSTEM_FILES).splitlines()
    assert set(before) <= set(installed)
    assert {Path(line.split()[0]).name for line in {*installed} - {*before}} == {"ha", "rmd", "ha.8.gz", "rmd.8.gz"}
    assert run(host, "find /etc/rc?.d /etc/systemd -name '*heartbeat*'") == "" and not host.processes("ha-rmd n1")

    run(host, f"ha cluster init one --node n1={host.address} --directive 'deadtime 10'")
    for command in ("service heartbeat start", "ha commands switch"):
        refused = host.run(command, check=False)
        assert refused.returncode and "Pacemaker is running" in refused.stderr
    run(host, "kill -KILL " + run(host, "pidof pacemakerd corosync " + " ".join(pacemaker.daemons[2:])))
    start_with_resources(host)
    assert host.read("/run/prefix") == "/usr\n", "agents get the system's Python"
    assert 'value="1"' in run(host, "/usr/lib/ha/bin/attrd_updater --name by-path --query")
    events = host.lab.events()

    run(host, "ha commands switch && ha commands switch")
    assert "page" in run(host, "pcs resource status") and "page" in run(host, "crm status")
    assert "stonith-enabled" in run(host, "pcs property config --all")
    assert 'id="page"' in run(host, f"{HANDLER} cibadmin -Ql")
    assert "Heartbeat" in run(host, "zcat /usr/share/man/man8/crm_mon.8.gz | head -n 1")

    host.write("/root/later/DEBIAN/control", PACEMAKERS_PACKAGE)
    host.write("/root/later/usr/sbin/crm_mon", "#!/bin/sh\necho later\n", 0o755)
    run(host, f"dpkg-deb --build /root/later && dpkg --install /root/later.deb && {INSTALL}")
    (rmd,) = host.processes("ha-rmd n1")
    (crmd,) = host.processes("ha-crmd n1")
    run(host, "service heartbeat reload")
    wait_for(lambda: not crmd.alive() and host.processes("ha-crmd n1"), "the workers are replaced", TIMEOUT_S)
    wait_for(lambda: "Started n1" in host.run("crm_mon -1", check=False).stdout, "the node is back", TIMEOUT_S)
    assert json.loads(run(host, "ha commands status --output-as json"))["switched"]
    assert rmd.alive() and host.lab.events() == events

    run(host, f"ha commands restore && ha commands restore && {INSTALL}")
    assert run(host, "crm_mon") == "later\n" and not is_ours(host, "/usr/sbin/crm_node")

    run(host, "ha commands switch && dpkg --purge heartbeat-ha")
    assert not rmd.alive() and host.lab.running("page") == []
    assert run(host, "crm_mon") == "later\n" and "heartbeat-ha" not in run(host, "dpkg-divert --list")
    assert run(host, "find /usr/lib /usr/sbin -maxdepth 2 -name ha -o -name 'ha-commands' -o -name '*before-ha'") == ""
    assert host.path("/etc/ha.d/authkeys").exists()


def test_the_tool_names_are_installed_without_pacemaker(host: Any) -> None:
    run(host, "dpkg --purge --force-depends pacemaker pacemaker-cli-utils")
    before = run(host, SYSTEM_FILES.replace("/usr/lib/pacemaker", ""))
    for _ in range(2):  # the second time after a removal that left the configuration files
        run(host, INSTALL)
        assert is_ours(host, "/usr/sbin/crm_mon") and is_ours(host, "/usr/lib/pacemaker/pacemaker-based")
        assert run(host, "dpkg --verify heartbeat-ha") == ""
        assert host.path("/usr/share/doc/heartbeat-ha/docs/tutorial.md").exists()
        run(host, "dpkg --remove heartbeat-ha")
        assert run(host, SYSTEM_FILES.replace("/usr/lib/pacemaker", "")) == before
