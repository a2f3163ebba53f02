# SPDX-License-Identifier: GPL-2.0-or-later
"""Who may fence a node, with which device and from where."""

import pytest

from tests.lab.hosts import wait_until
from tests.machines import services
from tests.machines.cases import LAYERS
from tests.machines.cluster import TIMEOUT_S, running

CANNOT_STOP = """#!/bin/sh
case $1 in
meta-data) echo '<resource-agent name="stuck"><parameters/><actions/></resource-agent>' ;;
start) touch /run/stuck ;;
monitor) [ -e /run/stuck ] || exit 7 ;;
stop) exit 1 ;;
esac
"""
PAGER = '#!/bin/sh\n[ "$CRM_alert_kind" != fencing ] || echo "$CRM_alert_node $CRM_alert_rc" >>/lab/pages\n'
LIAR = """#!/bin/sh
grep -q action=metadata || exit 0
echo '<resource-agent><parameters/><actions><action name="reboot"/><action name="status"/></actions></resource-agent>'
"""
BY_NAME = """#!/bin/sh
# Like a hypervisor's agent: it lists all machines, and its parameter `port` takes a machine's name.
options=$(cat)
case $options in
*action=list*) printf '%s,\\n' n1 n2 n3 ;;
*) echo "$options" | sed 's/^port=n/port=/; s/^plug=n/plug=/' | fence_apc ;;
esac
"""
SLOW_METADATA = """#!/bin/sh
options=$(cat)
case $options in
action=metadata)
    touch "/lab/reading-$(hostname -s)"
    [ "$(hostname -s)" = n1 ] || sleep 0.5
    echo '<resource-agent><parameters><parameter name="plug"/></parameters>'
    echo '<actions><action name="reboot"/></actions></resource-agent>' ;;
*action=monitor* | *plug=*) echo "$options" | fence_apc ;;
*) exit 1 ;;
esac
"""


@pytest.mark.gate("heartbeat")
@pytest.mark.parametrize("layer", LAYERS)
def test_a_device_that_does_not_list_the_dc_is_skipped_and_the_next_dc_sends_the_alert(shared, layer):
    with shared as cluster:
        dc = cluster.status("n1")["dc"]
        other = next(name for name in cluster.nodes if name != dc)
        elsewhere = services.DEVICE | {"pcmk_host_map": "n1:7;n2:8;n3:9", "pcmk_host_check": "dynamic-list"}
        pairs = services.pairs("e", elsewhere)
        for machine in cluster.machines:
            machine.write("/usr/bin/pager-agent", PAGER, 0o755)
            machine.write("/usr/sbin/fence_liar", LIAR, 0o755)
        cluster.run(other, "touch /lab/pages && chmod 666 /lab/pages")
        cluster.run(
            other,
            "cibadmin --modify --allow-create --xml-text '<configuration><resources>"
            f'<primitive id="elsewhere" class="stonith" type="fence_apc"><instance_attributes id="e">{pairs}'
            '</instance_attributes></primitive><primitive id="liar" class="stonith" type="fence_liar"/>'
            "</resources><fencing-topology>"
            f'<fencing-level id="a" index="1" target="{dc}" devices="elsewhere"/>'
            f'<fencing-level id="b" index="2" target="{dc}" devices="liar"/>'
            f'<fencing-level id="c" index="3" target="{dc}" devices="power"/></fencing-topology>'
            '<alerts><alert id="pager" path="/usr/bin/pager-agent"/></alerts></configuration>\'',
        )
        cluster.settle()
        assert set(cluster.run(other, f"stonith_admin --quiet --list {dc}").split()) == {"liar", "power"}

        # As in Pacemaker, ACLs do not apply to fencing (tests/twins/scenarios/acls/fencing.yaml).
        cluster.run(other, "useradd -G haclient bob && useradd eve && crm_attribute --name enable-acl --update true")
        cluster.run(other, f"! runuser -u bob -- cibadmin --query && ! runuser -u eve -- stonith_admin --reboot {dc}")
        report = cluster.run(other, "runuser -u bob -- ha report - | gunzip | tr -cd '[:print:]\\n'")
        assert "only root and hacluster may read logs and reports" in report
        assert "pcmk_host_map" not in report

        with cluster.disturbing(*cluster.nodes):  # the devices move
            boots = cluster[dc].boots
            cluster.to_be_fenced.append(dc)
            cluster.run(other, f"runuser -u bob -- stonith_admin --reboot {dc}")
            cluster[dc].await_boot(after=boots)
        cluster.check_services()
        cluster.run(other, f"grep -q 'the device does not list {dc}' /var/log/heartbeat/ha-log")
        cluster.run(other, f"grep -q 'liar on .* but {dc} is still running' /var/log/heartbeat/ha-log")
        assert f"{dc} 0" in cluster.run(other, "cat /lab/pages").splitlines()
        cluster.run(other, "userdel --force bob && userdel --force eve")


def add_devices_with_a_fixed_port(cluster, *ports):
    """Replace the switch's device by one for each of these machines. They are tried in this order."""
    for machine in cluster.machines:
        machine.write("/usr/sbin/fence_by_name", BY_NAME, 0o755)
    login = {name: value for name, value in services.DEVICE.items() if name != "pcmk_host_map"}
    devices = "".join(
        f'<primitive id="vm-{number}" class="stonith" type="fence_by_name"><instance_attributes id="vm-{number}-p">'
        f"{services.pairs(f'vm-{number}', login | {'port': port})}</instance_attributes></primitive>"
        for number, port in enumerate(ports)
    )
    cluster.run("n1", f"cibadmin --modify --allow-create --xml-text '<resources>{devices}</resources>'")
    cluster.run("n1", "cibadmin --delete --xml-text '<primitive id=\"power\"/>'")
    cluster.settle()


@pytest.mark.gate
def test_a_device_whose_fixed_port_is_another_node_does_not_fence_the_target(shared):
    with shared as cluster, cluster.disturbing(*cluster.nodes):
        add_devices_with_a_fixed_port(cluster, "n2", "n3", "n1")
        boots = cluster["n3"].boots
        cluster.to_be_fenced.append("n3")
        cluster.run("n1", "stonith_admin --reboot n3")
        assert cluster.switch.fenced == ["n3"]
        cluster["n3"].await_boot(after=boots)


def test_a_node_that_still_reads_a_new_agents_metadata_fences_with_the_declared_parameter():
    with running("heartbeat") as cluster:
        for machine in cluster.machines:
            machine.write("/usr/sbin/fence_slow", SLOW_METADATA, 0o755)
        replace_agent = (
            "cibadmin --modify --allow-create --xml-text '<configuration><resources>"
            '<primitive id="power" class="stonith" type="fence_slow"><instance_attributes id="once">'
            '<nvpair id="tries" name="pcmk_reboot_retries" value="1"/></instance_attributes></primitive></resources>'
            '<constraints><rsc_location id="ban" rsc="power" node="n1" score="-INFINITY"/></constraints>'
            "</configuration>'"
        )
        await_reading = "until [ -e /lab/reading-n1 ] && [ -e /lab/reading-n2 ]; do sleep 0.02; done"
        with cluster.disturbing(*cluster.nodes):
            boots = cluster["n3"].boots
            cluster.to_be_fenced.append("n3")
            cluster.run("n1", f"{replace_agent} && {await_reading} && stonith_admin --reboot n3")
            cluster["n3"].await_boot(after=boots)
        cluster.check_services()


def reboot_n1_until_the_outlet_of_n2_is_off(cluster):
    def status():
        return cluster["n1"].run("ha status", check=False).stdout

    cluster["n1"].reboot()
    wait_until(lambda: "power reports that n2 is on" in status(), TIMEOUT_S, every=1, what="n1 waits")
    assert "go-on-without n2" in status() and not cluster.hosts_of(services.CLONED)
    cluster.to_be_fenced.append("n2")
    cluster.switch.execute(["olOff", "2"])


@pytest.mark.parametrize("layer", LAYERS)
@pytest.mark.cluster(nodes=2, is_spoiled_after=True)
def test_the_last_node_starts_alone_only_with_proof_and_fences_itself_after_a_failed_stop(shared, layer):
    with shared as cluster:
        cluster.run("n1", "ha resource set power --meta detect-power-off=true && ha fencing drill")
        with cluster.disturbing("n1", "n2", without=["n2"]):
            cluster.run("n2", f"systemctl stop {layer}")
            reboot_n1_until_the_outlet_of_n2_is_off(cluster)
        cluster.check_services(without=["n2"])
        cluster.run("n1", "grep -q 'off of n2 confirmed by power' /var/log/heartbeat/ha-log")
        assert not cluster["n2"].is_on

        cluster["n1"].write("/usr/lib/ocf/resource.d/lab/stuck", CANNOT_STOP, 0o755)
        cluster.run("n1", "ha resource create stuck ocf:lab:stuck")

        with cluster.disturbing("n1", without=cluster.nodes):
            cluster.to_be_fenced.append("n1")
            cluster.run(
                "n1", "crm_resource --resource stuck --meta --set-parameter target-role --parameter-value Stopped"
            )
            wait_until(lambda: not cluster["n1"].is_on, TIMEOUT_S, what="n1 switches itself off")
