# SPDX-License-Identifier: GPL-2.0-or-later
"""`ha cluster adopt` and `hand-back` move a cluster of Pacemaker 2.1 or 3.0, and no service notices."""

from __future__ import annotations

import contextlib
import json

import pytest

from tests.documents import REPOSITORY, steps
from tests.lab.hosts import wait_until
from tests.lab.machines import images
from tests.lab.remoted import KEY_FILE
from tests.machines.cluster import TIMEOUT_S, booted
from tests.machines.logins import forbid_root_login
from tests.machines.pacemaker import ALPHA, promoted, under_pacemaker

PAGE = REPOSITORY / "docs" / "howto" / "from-pacemaker.md"
MOVE_TIMEOUT_S = 3 * TIMEOUT_S
REMOTE = """<configuration><resources>
<primitive id="{name}" class="ocf" provider="pacemaker" type="remote">
<instance_attributes id="r-p"><nvpair id="r-server" name="server" value="{address}"/></instance_attributes>
<operations><op id="r-monitor" name="monitor" interval="10s"/></operations></primitive></resources>
<constraints>
<rsc_location id="primary" rsc="replicas" role="Promoted" node="{name}" score="1000"/>
<rsc_order id="primary-first" first="replicas" first-action="promote" then="store" then-action="start"/>
<rsc_ticket id="with-ticket" rsc="store" ticket="main" loss-policy="fence"/>
</constraints></configuration>"""
"""The group would restart if the new manager missed the remote node's promoted instance, or the ticket."""
SECRET = """mkdir -p /var/lib/pacemaker/lrm/secrets/volume && cd /var/lib/pacemaker/lrm/secrets/volume &&
echo hidden >passwd && printf hidden | md5sum | cut -c 1-32 >passwd.sign"""
BROKEN_START = "/etc/systemd/system/pacemaker.service.d/broken.conf"
KILLING_SHELL = """#!/bin/sh
# A remote shell that kills the move once a node has served the request $KILL_AFTER.
request=$(cat)
printf %s "$request" | ssh -o BatchMode=yes "$@" || exit
case $request in *\\"type\\":\\"$KILL_AFTER\\"*) kill -KILL $PPID ;; esac
"""


@contextlib.contextmanager
def with_remote_node(image, count):
    """Yield Pacemaker's cluster of `count` nodes and a remote node, which runs a unit and the promoted instance."""
    with under_pacemaker(image, count, spare=1) as cluster:
        everywhere, remote = [each.name for each in cluster.machines], cluster[f"n{count + 1}"]
        cluster.run_on_all(f"echo lab-key | install -D -m 640 -g haclient /dev/stdin {KEY_FILE}", everywhere)
        cluster.run_on_all(SECRET, everywhere)
        cluster.run(remote.name, "systemctl start pacemaker_remote")
        cluster.run(ALPHA, "crm_ticket --ticket main --grant --force")
        cluster.run(ALPHA, "crm_resource --resource volume --set-parameter passwd --parameter-value lrm://")
        cluster.run(ALPHA, f"cibadmin --modify --xml-text '{REMOTE.format(name=remote.name, address=remote.address)}'")
        wait_until(lambda: promoted(cluster) == [remote.name], TIMEOUT_S, every=0.5, what="a remote promotion")
        cluster.run(ALPHA, "crm_resource --wait")
        assert cluster.hosts_of("exporter") == everywhere
        cluster.witness.check_stops(allowed_on=everywhere)
        cluster[ALPHA].write("/root/killing-shell", KILLING_SHELL, 0o755)
        yield cluster


@contextlib.contextmanager
def moving_to(cluster, manager, *, in_maintenance=False):
    """Check at the end that this manager has the whole cluster, and that no service was touched."""
    events, corosyncs = cluster.machines.events(), cluster.run_on_all("pidof corosync")
    yield
    cib, status = (cluster[ALPHA].run(each).stdout for each in ("cibadmin --query", "crm_mon --output-as xml"))
    assert ("heartbeat" in cluster.run(ALPHA, "crm_attribute --name dc-version --query")) == (manager == "Heartbeat")
    assert ('name="maintenance-mode"' in cib) == in_maintenance
    assert "ha-move" not in cib
    assert not any(text in status for text in (' online="false"', "<failure ")), status
    assert 'role="Promoted"' in status or 'role="Master"' in status
    assert cluster.run(ALPHA, "crm_ticket --ticket main --get-attr granted") == "true\n"
    assert cluster.run_on_all("test ! -e /var/lib/heartbeat/move.json && pidof corosync") == corosyncs
    assert (cluster.machines.events(), cluster.switch.fenced) == (events, [])


def follow(cluster, section):
    return "".join(cluster.run(ALPHA, command, MOVE_TIMEOUT_S) for _, command in steps(PAGE, section))


def failing(cluster, command, code):
    return cluster.run(ALPHA, f'{command}; code=$?; [ $code = {code} ] || ! echo "exit status $code"', MOVE_TIMEOUT_S)


def kill_adoption(cluster, after):
    failing(cluster, f"HA_SSH=/root/killing-shell KILL_AFTER={after} ha cluster adopt", 137)


def check_with_a_warning(cluster):
    cluster["n2"].write("/etc/default/pacemaker", "PCMK_fail_fast=yes\nPCMK_node_start_state=standby\n")
    assert "warning: on n2: /etc/default/pacemaker:1: PCMK_fail_fast is ignored" in follow(cluster, "Check")


def test_pacemaker_2_is_checked_adopted_in_spite_of_kills_and_handed_back():
    with with_remote_node(images.with_product(images.pacemaker_and_remote("12")), 3) as cluster:
        before = cluster.run(ALPHA, "cibadmin --query --no-children")
        cluster["n3"].write("/etc/default/pacemaker", "PCMK_ca_file=/etc/ca.pem\n")
        cluster.run("n3", "sed -i.good 's/^version: 2/&\\ntoken: 5000 # long/' /etc/corosync/corosync.conf")
        answer = json.loads(failing(cluster, "ha cluster adopt --output-as json 2>/dev/null", 1))
        blockers = [(each["code"], each["nodes"]) for each in answer["findings"] if each["blocks"]]
        assert sorted(blockers) == [("files", ["n3"]), ("remote-certificates", ["n3"])]
        cluster.run("n3", "rm /etc/default/pacemaker && cd /etc/corosync && mv corosync.conf.good corosync.conf")
        check_with_a_warning(cluster)
        assert cluster.run(ALPHA, "cibadmin --query --no-children") == before

        with moving_to(cluster, "Heartbeat"):
            kill_adoption(cluster, after="Stop")
            kill_adoption(cluster, after="Start")
            cluster.run("n2", "ha cluster adopt", MOVE_TIMEOUT_S)
        assert "Heartbeat already manages n1, n2, n3" in follow(cluster, "Adopt")
        assert cluster.run(ALPHA, "cibsecret get volume passwd") == "hidden\n"
        with moving_to(cluster, "Pacemaker"):
            follow(cluster, "Hand back")
        cluster.run_on_all("! ls /run/systemd/system/*.service.d/*heartbeat.conf")
        cluster.run_on_all("! ls /run/systemd/generator/*.d/*heartbeat-guard.conf")


@pytest.mark.gate
def test_pacemaker_3_is_adopted_after_a_failed_step_and_handed_back_in_maintenance():
    with with_remote_node(images.beside_pacemaker_3(), 2) as cluster:
        forbid_root_login(cluster.machines)
        cluster.run(ALPHA, "attrd_updater --utilization --name cores --update 8 --wait=cluster")
        check_with_a_warning(cluster)
        with moving_to(cluster, "Heartbeat"):
            cluster.run_on_all(f"echo another-key >{KEY_FILE}")
            output = failing(cluster, "ha cluster adopt", 69)
            assert "cannot connect to the remote node n3" in output
            assert "To return to Pacemaker, run: ha cluster hand-back" in output
            assert cluster.run(ALPHA, "crm_attribute --name maintenance-mode --query --quiet") == "true\n"
            cluster.run_on_all(f"echo lab-key >{KEY_FILE}")
            follow(cluster, "Adopt")
        assert cluster.run(ALPHA, "cibsecret get volume passwd") == "hidden\n"
        cluster.run(ALPHA, "ha status --check && ha fencing drill && ha option set maintenance-mode=true")
        with moving_to(cluster, "Pacemaker", in_maintenance=True):
            assert "stays in maintenance mode" in follow(cluster, "Hand back")
        with moving_to(cluster, "Pacemaker"):
            cluster.run(ALPHA, "crm_attribute --name maintenance-mode --delete && crm_resource --wait")
        assert 'name="cores" value="8"' in cluster.run(ALPHA, "cibadmin --query --xpath //status//utilization")
        cluster.run_on_all("! ls /run/systemd/system/*.service.d/*heartbeat.conf")
        cluster.run_on_all("! ls /run/systemd/generator/*.d/*heartbeat-guard.conf")


def test_a_cluster_that_began_with_heartbeat_returns_from_a_failed_hand_back_and_then_goes_to_pacemaker_3():
    with booted(images.beside_pacemaker_3(), 2) as cluster:
        cluster.run_on_all("ha commands switch")
        cluster.create("corosync")
        cluster.start("corosync")
        cluster.add_services()
        # Pacemaker would wait 20 s for a DC, and throttle itself for the load of all machines.
        cluster.run(ALPHA, "crm_attribute -n dc-deadtime -v 3s && crm_attribute -n load-threshold -v 10000%")
        cluster.run(ALPHA, "ha option set fencing-mass-limit=1")
        events = cluster.machines.events()
        cluster["n2"].write(BROKEN_START, "[Service]\nExecStartPre=test -e /usr/lib/ha-commands\n")
        assert "on n2: 'systemctl start' failed" in failing(cluster, "ha cluster hand-back", 1)
        cluster.run("n2", f"ha cluster adopt && ha status --check && rm {BROKEN_START}", MOVE_TIMEOUT_S)
        assert "fencing-mass-limit" in cluster.run(ALPHA, "ha cluster hand-back", MOVE_TIMEOUT_S)
        assert cluster.machines.events() == events

        node = cluster.group_node()
        with cluster.disturbing(node):
            cluster[node].reboot()
        cluster.check_services()
        cluster.run(node, "pidof pacemaker-controld && ! systemctl is-enabled heartbeat")
