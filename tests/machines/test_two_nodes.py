# SPDX-License-Identifier: GPL-2.0-or-later
"""One of two nodes loses its peer. It keeps its own services, and starts the peer's only after a fencing."""

import pytest

from ha.lib.log_events import FencingFailed
from tests.lab.hosts import wait_until
from tests.lab.machines.images import LAST_RELEASE
from tests.machines import services
from tests.machines.cases import LAYERS
from tests.machines.cluster import INSTALL, TIMEOUT_S, booted, deliver_package, image_for
from tests.machines.key_rotation import await_locked_out, interrupt_rotation
from tests.machines.witness import logged_events

OLD, NEW = "n1", "n2"
ONE_ON_EACH = f"""<configuration>
<resources><primitive id="mail" class="ocf" provider="lab" type="probe"/></resources>
<constraints>
  <rsc_location id="store-at-home" rsc="store" node="{OLD}" score="1000"/>
  <rsc_location id="mail-at-home" rsc="mail" node="{NEW}" score="1000"/>
</constraints>
</configuration>"""


def failed_fencings(machine):
    return sum(isinstance(event, FencingFailed) for event in logged_events(machine))


def await_failed_fencing(machine):
    before = failed_fencings(machine)
    wait_until(lambda: failed_fencings(machine) > before, TIMEOUT_S, every=0.5, what=f"{machine} fails to fence")


def await_log_line(machine, text):
    def count():
        return machine.path("/var/log/heartbeat/ha-log").read_text().count(text)

    before = count()
    wait_until(lambda: count() > before, TIMEOUT_S, what=f"{machine} logs '{text}'")


def events_since(cluster, count):
    return [(each.host, each.action, each.resource) for each in cluster.machines.events()[count:]]


@pytest.mark.gate
@pytest.mark.parametrize("layer", LAYERS)
@pytest.mark.cluster(nodes=2)
def test_the_survivor_keeps_and_restarts_its_services_while_it_cannot_fence(shared, layer):
    with shared as cluster:
        survivor = cluster.group_node()
        (idle,) = set(cluster.nodes) - {survivor}
        with cluster.disturbing(*cluster.nodes):
            cluster.run(survivor, "crm_resource --resource power --set-parameter pcmk_delay_base --parameter-value 5s")
        count = len(cluster.machines.events())
        restart = [(survivor, "stop", "shop"), (survivor, "start", "shop")]
        cluster.witness.unfenceable.add(idle)
        with cluster.disturbing(survivor, without=[idle]):
            cluster.switch.has_power = False
            if layer == "corosync":
                interrupt_rotation(cluster, survivor)
            cluster[idle].power_off()
            await_failed_fencing(cluster[survivor])
            cluster.run(survivor, "systemctl kill --signal KILL shop")
            wait_until(lambda: len(events_since(cluster, count)) >= len(restart), TIMEOUT_S, what="shop restarts")
            assert not cluster.status(survivor)["quorum"]
            await_log_line(cluster[survivor], "by power is delayed")
            cluster.run(survivor, f"ha fencing confirm {idle}")
            cancelled = f"grep -q 'of {idle} by power is cancelled' /var/log/heartbeat/ha-log"
            wait_until(lambda: not cluster[survivor].run(cancelled, check=False).returncode, TIMEOUT_S, every=0.5)
        assert cluster.status(survivor)["quorum"]

        with cluster.disturbing(survivor):  # the device may move
            cluster.switch.has_power = True
            cluster[idle].power_on()
            if layer == "corosync":  # the power cut has left it with the wrong key
                await_locked_out(cluster, idle)
                assert events_since(cluster, count) == restart
                assert "in contact again" in cluster.run(idle, "ha keys rotate")
        assert events_since(cluster, count) == [*restart, (idle, "start", services.CLONED)]
        cluster.check_services()


def start_mixed_pair(cluster, layer):
    """Run the group on the node with the last release, and the resource `mail` on the other."""
    deliver_package(cluster[NEW])
    cluster.run(NEW, INSTALL)
    assert LAST_RELEASE in cluster.run(OLD, "ha --version")
    cluster.create(layer)
    cluster.start(layer)
    cluster.add_services()
    place_one_on_each(cluster)


def place_one_on_each(cluster):
    with cluster.disturbing(*cluster.nodes):
        cluster.run(OLD, f"cibadmin --modify --allow-create --xml-text '{ONE_ON_EACH}'")


def places(cluster):
    return cluster.hosts_of(services.GROUP[0]), cluster.machines.running("mail")


def split_with_working_fencing(cluster, dc, other):
    boots = cluster[other].boots
    cluster.to_be_fenced.append(other)
    cluster.machines.partition([dc])
    wait_until(lambda: places(cluster) == ([dc], [dc]), TIMEOUT_S, every=0.5, what=f"{dc} takes over")
    cluster[other].await_boot(after=boots)


@pytest.mark.gate
@pytest.mark.cluster(nodes=2)
def test_in_a_split_the_dc_fences_its_peer_and_takes_over(shared):
    with shared as cluster:
        place_one_on_each(cluster)
        dc = cluster.status(OLD)["dc"]
        (other,) = set(cluster.nodes) - {dc}
        with cluster.disturbing(*cluster.nodes):
            split_with_working_fencing(cluster, dc, other)
            cluster.machines.heal()
        assert places(cluster) == ([OLD], [NEW])


def split_with_failing_fencing(cluster):
    """Each node keeps its own services, and starts none of its peer's."""
    cluster.witness.unfenceable.update(cluster.nodes)
    cluster.switch.has_power = False
    with cluster.disturbing():
        cluster.machines.partition([OLD])
        await_failed_fencing(cluster[NEW])
        assert places(cluster) == ([OLD], [NEW])
        cluster.machines.heal()
    cluster.switch.has_power = True


@pytest.mark.parametrize("layer", LAYERS)
def test_a_pair_with_the_last_release_survives_splits_and_the_loss_of_its_dc(layer):
    """The node of the last release is the DC whenever it is a member. The witness checks that nothing ran twice."""

    def assert_is_whole():
        assert (cluster.status(NEW)["dc"], places(cluster)) == (OLD, ([OLD], [NEW]))
        cluster.check_services()

    with booted(image_for(layer, LAST_RELEASE), 2) as cluster:
        start_mixed_pair(cluster, layer)
        assert_is_whole()

        with cluster.disturbing(*cluster.nodes):
            split_with_working_fencing(cluster, OLD, NEW)
            cluster.machines.heal()
        assert_is_whole()

        with cluster.disturbing(*cluster.nodes):
            cluster.cut_power(OLD)
        assert_is_whole()

        split_with_failing_fencing(cluster)
        assert_is_whole()
