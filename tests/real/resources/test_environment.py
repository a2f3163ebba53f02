# SPDX-License-Identifier: GPL-2.0-or-later
"""The environment files on a real node: every kind of agent gets their variables, and no log does."""

from __future__ import annotations

import os
import signal
from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.real.support import cluster
from tests.real.support.cluster import TestCluster
from tests.real.support.waiting import wait_for

pytestmark = pytest.mark.heavy

PROXY = "http://user:swordfish@proxy.invalid"
METADATA = '<resource-agent name="a"><version>1.1</version><parameters/><actions/></resource-agent>'
AGENTS = {
    "usr/lib/ocf/resource.d/test/show": f"""case $1 in
        start) show resource ;;
        monitor) [ -s "$HA_ROOT/resource.env" ] || exit 7 ;;
        meta-data) echo '{METADATA}' ;;
        validate-all) show by-hand ;;
    esac""",
    "usr/sbin/fence_show": f"grep -q action=metadata && exec echo '{METADATA}'; show fence",
    "usr/lib/stonith/plugins/external/show": "case $1 in getconfignames) echo region ;; status) show plug-in ;; esac",
    "show-alert": "show alert",
}
SHOW = '#!/bin/sh\nshow() { env >"$HA_ROOT/$$.new" && mv "$HA_ROOT/$$.new" "$HA_ROOT/$1.env"; }\n'
CONFIGURATION = """<configuration><alerts><alert id="a" path="{root}/show-alert"/></alerts><resources>
<primitive id="shown" class="ocf" provider="test" type="show"/>
<primitive id="fence" class="stonith" type="fence_show"/>
<primitive id="plug" class="stonith" type="external/show">
<instance_attributes id="i"><nvpair id="i-1" name="region" value="of the device"/></instance_attributes>
</primitive></resources></configuration>"""


def write(path: Path, text: str, mode: int) -> None:
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(text)
    path.chmod(mode)


def seen_by(c: TestCluster, agent: str) -> dict[str, str]:
    path = c.layout.root("n1").path(f"/{agent}.env")
    wait_for(path.exists, f"the {agent} agent has run")
    return dict(line.partition("=")[::2] for line in path.read_text().splitlines())


def restart(c: TestCluster, worker: str) -> None:
    pid = c.pid_of("n1", worker)
    assert pid
    os.kill(pid, signal.SIGKILL)
    wait_for(lambda: c.pid_of("n1", worker) not in (0, pid), f"{worker} has restarted")


@pytest.fixture(scope="module")
def node() -> Iterator[TestCluster]:
    """A node that has restarted its workers after its files were written."""
    with cluster.running(1, "vm") as c:
        root = c.layout.root("n1")
        for name, script in AGENTS.items():
            write(root.path(f"/{name}"), f"{SHOW}{script}\n", 0o755)
        write(root.path("/etc/default/pacemaker"), f"https_proxy={PROXY}\n", 0o600)
        write(root.path("/etc/default/heartbeat"), f"region=west\nhttp-proxy={PROXY}\n", 0o600)
        for worker in ("lrmd", "stonithd"):
            restart(c, worker)
        c.settle()
        c.load(CONFIGURATION.format(root=root.prefix))
        c.settle()
        c.run("n1", "crm_resource", "--resource", "shown", "--validate")
        yield c


@pytest.mark.parametrize("agent", ["resource", "fence", "plug-in", "alert", "by-hand"])
def test_an_agent_gets_the_variables(node: TestCluster, agent: str) -> None:
    seen = seen_by(node, agent)
    assert (seen["https_proxy"], seen["region"]) == (PROXY, "of the device" if agent == "plug-in" else "west")


def test_an_alert_agent_gets_the_variables_of_pacemaker_2(node: TestCluster) -> None:
    seen = seen_by(node, "alert")
    assert (seen["CRM_alert_recipient"], seen["CRM_notify_timestamp"]) == ("", seen["CRM_alert_timestamp"])


def test_the_log_names_a_mistake_and_no_value(node: TestCluster) -> None:
    def logs() -> bytes:
        return b"".join(path.read_bytes() for path in node.layout.root("n1").log_dir.rglob("*") if path.is_file())

    wait_for(lambda: b"heartbeat:2: the line is ignored" in logs(), "the mistake is logged")
    assert b"swordfish" not in logs()
