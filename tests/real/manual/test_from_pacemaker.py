# SPDX-License-Identifier: GPL-2.0-or-later
"""Follows docs/howto/from-pacemaker.md: three nodes of Pacemaker move to Heartbeat, and back, on each
cluster layer.

The page's commands run verbatim. The test fakes only `make install` (with links to this tree's commands, because lab
hosts reach no package index), `systemctl` (they have no systemd, so the test runs the commands of the unit's drop-in)
and ssh.
"""

from __future__ import annotations

import re
import shlex
import shutil
import signal
from typing import Any

import pytest

from ha.client.command_names import ANCHOR
from tests.bench import lab_stack
from tests.documents import REPOSITORY, steps
from tests.lab.hosts import Lab
from tests.lab.stacks import Pacemaker
from tests.real.support.legacy_lab import why_no_lab
from tests.real.support.waiting import wait_for

PAGE = REPOSITORY / "docs" / "howto" / "from-pacemaker.md"
DROP_IN = REPOSITORY / "init" / "pacemaker.service.d" / "heartbeat.conf"
WHY_NOT = why_no_lab() or (
    "" if shutil.which("pacemakerd", path="/usr/sbin") else "Debian's pacemaker is not installed"
)
pytestmark = [pytest.mark.real, pytest.mark.lab, pytest.mark.skipif(bool(WHY_NOT), reason=WHY_NOT or "-")]

PATIENCE_S = 120  # the machine may be busy
ALPHA = "n1"
DATABASE = """#!/bin/sh
# Like a database's agent: its promotion score comes from the recurring monitor alone.
state=/run/database
log() { echo "$(date +%s.%N) $(uname -n) $1 database" >>/lab/events; }
case $1 in
start) log start; echo 0 >$state ;;
stop) [ ! -e $state ] || log stop; rm -f $state ;;
promote) log promote; echo 8 >$state ;;
demote) log demote; echo 0 >$state ;;
monitor)
    [ -e $state ] || exit 7
    role=$(cat $state)
    [ "$OCF_RESKEY_CRM_meta_interval" = 0 ] || "${HA_SBIN_DIR:-/usr/sbin}/crm_master" -l reboot -v "$((5 + role))"
    exit "$role" ;;
notify) ;;
meta-data) echo '<resource-agent name="database"><version>1</version><parameters/><actions>
<action name="start" timeout="20s"/><action name="stop" timeout="20s"/><action name="monitor" timeout="20s"/>
<action name="promote" timeout="20s"/><action name="demote" timeout="20s"/><action name="notify" timeout="20s"/>
<action name="meta-data" timeout="5s"/></actions></resource-agent>' ;;
*) exit 3 ;;
esac
"""
CONFIGURATION = """<configuration>
<crm_config><cluster_property_set id="cib-bootstrap-options">
<nvpair id="cib-bootstrap-options-stonith-enabled" name="stonith-enabled" value="true"/></cluster_property_set>
</crm_config>
<resources>
<primitive id="power" class="stonith" type="fence_lab"><instance_attributes id="power-p">
<nvpair id="power-h" name="pcmk_host_list" value="n1 n2 n3"/></instance_attributes></primitive>
<group id="web"><primitive id="address" class="ocf" provider="heartbeat" type="IPaddr2">
<instance_attributes id="address-p">
<nvpair id="address-ip" name="ip" value="10.77.0.100"/><nvpair id="address-m" name="cidr_netmask" value="24"/>
</instance_attributes><operations><op id="address-o" name="monitor" interval="5s"/></operations></primitive>
<primitive id="page" class="ocf" provider="lab" type="probe"><operations><op id="page-o" name="monitor" interval="2s"/>
</operations></primitive></group>
<clone id="databases"><meta_attributes id="databases-m"><nvpair id="databases-p" name="promotable" value="true"/>
</meta_attributes><primitive id="database" class="ocf" provider="lab" type="database"><operations>
<op id="database-1" name="monitor" interval="2s" role="Promoted"/>
<op id="database-2" name="monitor" interval="3s" role="Unpromoted"/></operations></primitive></clone>
</resources>
<constraints><rsc_colocation id="together" rsc="web" with-rsc="databases" with-rsc-role="Promoted" score="INFINITY"/>
</constraints></configuration>"""


class Move:
    """Three hosts, and the cluster software that manages them."""

    def __init__(self, lab: Any) -> None:
        self.lab = lab
        self.pacemaker = Pacemaker(lab, {"token": "1000"})
        self.ours = lab_stack.Ours(lab, fencing="yes")
        self.pacemaker.start_all()
        for host in lab:
            host.run(lab_stack.BOOT_ANEW)
            host.write("/usr/sbin/fence_lab", lab_stack.FENCE_AGENT, 0o755)
            host.write("/usr/lib/ocf/resource.d/lab/database", DATABASE, 0o755)
        self.pacemaker.wait_ready()
        lab[ALPHA].run(["cibadmin", "--modify", "--allow-create", "--xml-text", CONFIGURATION])
        wait_for(lambda: self.state()["promoted"], "a database is promoted", PATIENCE_S)
        self.pacemaker.wait_idle()

    def follow(self, section: str) -> str:
        """Run the commands below the heading on the nodes that the page names, and return their output."""
        said = ""
        for where, command in steps(PAGE, section):
            hosts = [self.lab[ALPHA]] if where == "alpha" else list(self.lab)[where == "the others" :]
            for host in hosts:
                print(f"{host.name}# {command}")
                words = shlex.split(command)
                if words[0] in ("make", "systemctl") or "join" in words:
                    self.stand_in(host, words)
                else:
                    done = host.run(f"cd /root && {command}", timeout=PATIENCE_S)
                    print(done.stdout, done.stderr, sep="", end="")
                    said += done.stdout
            if starts(shlex.split(command)):
                self.pacemaker.wait_ready(timeout=PATIENCE_S)
        assert said
        return said

    def restart_in_maintenance(self) -> None:
        self.lab[ALPHA].run("crm_attribute --name maintenance-mode --update true && crm_resource --wait")
        for act in (self.ours.stop, self.ours.start):
            for host in self.lab:
                act(host)
        self.ours.wait_ready(timeout=PATIENCE_S)
        self.ours.wait_idle()
        self.lab[ALPHA].run("crm_attribute --name maintenance-mode --delete && crm_resource --wait")

    def stand_in(self, host: Any, words: list[str]) -> None:
        if words[0] == "make":
            host.run(["ln", "-sf", lab_stack.COMMANDS / "ha", lab_stack.COMMANDS / "rmd", "/usr/sbin"])
        elif "join" in words:
            for name, mode in (("ha.cf", 0o644), ("authkeys", 0o600)):
                host.write(f"/etc/ha.d/{name}", self.lab[ALPHA].read(f"/etc/ha.d/{name}"), mode)
        elif starts(words):
            if "corosync" in words:
                self.pacemaker.start_corosync(host)
            (self.ours.start if self.is_switched(host) else self.pacemaker.start_pacemaker)(host)
            self.run_drop_in(host, "ExecStartPost")
        elif self.is_switched(host):
            self.ours.stop(host)
        else:
            self.run_drop_in(host, "ExecStop")
            for daemon in ("pacemakerd", "corosync") if "corosync" in words else ("pacemakerd",):
                host.processes(daemon)[0].signal(signal.SIGTERM)
                wait_for(lambda daemon=daemon: not host.processes(daemon), f"{daemon} ends", PATIENCE_S)

    def is_switched(self, host: Any) -> bool:
        return host.run(["test", "-e", ANCHOR], check=False).returncode == 0

    def run_drop_in(self, host: Any, setting: str) -> None:
        (line,) = re.findall(f"^{setting}=-(.*)", DROP_IN.read_text(), re.MULTILINE)
        print(host.run(line, timeout=PATIENCE_S).stdout, end="")

    def corosync_pids(self) -> list[str]:
        return [host.read("/run/corosync.pid") for host in self.lab]

    def state(self) -> dict[str, list[str]]:
        """Return where the resources actually run."""

        def where(command: str) -> list[str]:
            return [host.name for host in self.lab if host.run(command, check=False).returncode == 0]

        return {
            "address": where("ip -br address | grep -q 10.77.0.100"),
            "page": self.lab.running("page"),
            "promoted": where("grep -q 8 /run/database"),
            "databases": where("[ -e /run/database ]"),
        }


def starts(words: list[str]) -> bool:
    return words[0] == "systemctl" and words[1] in ("start", "enable")


def test_a_running_cluster_swaps_its_manager_and_back_without_stopping_resources() -> None:
    with Lab(3) as lab:
        move, alpha = Move(lab), lab[ALPHA]
        idle = next(host.name for host in lab if host.name not in move.state()["promoted"])
        alpha.run(f"crm_standby --node {idle} --update on && crm_resource --wait")
        before, happened, corosyncs = move.state(), len(lab.events()), move.corosync_pids()
        assert before["address"] == before["page"] == before["promoted"] != [] and idle not in before["databases"]
        said = move.follow("The steps")
        assert "database" not in said.partition("The cluster would do")[2], "the plan leaves it alone"
        move.ours.wait_idle()
        assert "maintenance" not in alpha.run("ha status").stdout
        assert (move.state(), lab.events()[happened:]) == (before, [])
        alpha.run("crm_attribute --node n2 --name rack --update seven")
        move.follow("The way back")
        move.pacemaker.wait_idle()
        assert "heartbeat" not in alpha.run("crm_attribute --name dc-version --query").stdout
        assert alpha.run("crm_attribute --node n2 --name rack --query --quiet").stdout == "seven\n"
        assert (move.state(), lab.events()[happened:]) == (before, [])
        alpha.run("crm_attribute --node n2 --name rack --update eight")
        move.follow("The steps")
        move.ours.wait_idle()
        assert alpha.run("crm_attribute --node n2 --name rack --query --quiet").stdout == "eight\n"
        assert (move.state(), lab.events()[happened:], move.corosync_pids()) == (before, [], corosyncs)


def test_a_running_cluster_moves_to_the_built_in_layer_and_back_without_stopping_resources() -> None:
    with Lab(3) as lab:
        move = Move(lab)
        before, happened = move.state(), len(lab.events())
        assert before["address"] == before["page"] == before["promoted"] != []
        for host in lab:
            move.stand_in(host, ["make", "install"])
        move.follow("To the built-in layer instead")
        move.ours.wait_idle()
        assert "maintenance" not in lab[ALPHA].run("ha status").stdout
        assert (move.state(), lab.events()[happened:]) == (before, [])
        move.restart_in_maintenance()
        assert (move.state(), lab.events()[happened:]) == (before, [])
        move.follow("Back from the built-in layer")
        move.pacemaker.wait_idle()
        assert (move.state(), lab.events()[happened:]) == (before, [])
