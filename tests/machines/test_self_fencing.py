# SPDX-License-Identifier: GPL-2.0-or-later
"""Self-fencing is the only fencing: a watchdog resets a node that its peers have lost, and never a healthy one."""

import contextlib
import signal
import time

import pytest

from ha.crm.model.self_fencing import least_wait_ms, proof_lifetime_ms
from tests.lab.hosts import now, wait_until
from tests.lab.machines import images
from tests.lab.machines.watchdogs import watchdogs
from tests.machines import services
from tests.machines.cases import LAYERS
from tests.machines.cluster import INSTALL, TIMEOUT_S, booted, deliver_package, image_for

TIMES_S = {"heartbeat": (5, 5), "corosync": (9, 10)}
"""For each cluster layer, the deadtime (rounded up) and the watchdog's timeout."""
RESTART_EVERY_S = 2.5
"""Shorter than deadtime, so heartbeat declares no peer dead, and long enough to stay below rmd's restart limit."""
MAINTENANCE = "crm_attribute --name maintenance-mode --update"
STOP_HANGS = "[Service]\nExecStop=sleep infinity\n"
"""A node that has stopped everything is not reset."""


def replace_power_switch_by_watchdogs(cluster, wait_ms):
    with cluster.disturbing(*cluster.nodes):
        cluster.run("n1", f"crm_attribute --name stonith-watchdog-timeout --update {wait_ms}ms")
        await_self_fencing(cluster)
        cluster.run("n1", "ha fencing delete power")


def await_self_fencing(cluster):
    def is_active():
        return cluster["n1"].run("ha fencing status", check=False).stdout.count("its watchdog is active") == 3

    wait_until(is_active, TIMEOUT_S, every=0.5, what="every node fences itself")


def await_feeding(cluster, devices, after):
    def are_fed():
        assert devices.fired == [], "a healthy node was reset"
        return all((devices.last_fed(machine) or 0) > after for machine in cluster.machines)

    wait_until(are_fed, TIMEOUT_S, every=0.25, what="every watchdog is fed under a new lease")


def upgrade_one_at_a_time(cluster, devices, longest_lease_s):
    for machine in cluster.machines:
        deliver_package(machine)
    with cluster.disturbing():
        cluster.run_on_all(INSTALL)
    for name in cluster.nodes:
        with cluster.disturbing():
            cluster.run(name, "systemctl reload heartbeat")
        if name == cluster.nodes[0]:  # It must get its lease from two peers of the earlier release.
            await_feeding(cluster, devices, after=time.time() + longest_lease_s)
            stop_in_maintenance(cluster, devices, name)


def stop_in_maintenance(cluster, devices, name, *, then_all=False):
    """Stop a node that leaves its services running, and maybe the others after it. No service may stop or move."""
    peer = next(each for each in cluster.nodes if each != name)
    stopped = cluster.nodes if then_all else [name]
    cluster.witness.unfenceable.add(name)
    with cluster.disturbing():
        cluster.run(name, f"{MAINTENANCE} true && crm_resource --wait && systemctl stop heartbeat")
        assert f"can fence {name}" in cluster.run(peer, f"! stonith_admin --reboot {name}")
        if then_all:
            cluster.run(peer, "ha cluster stop --all")
        wait_until(lambda: not any(devices.last_fed(cluster[each]) for each in stopped), TIMEOUT_S, what="disarming")
        assert devices.fired == []
        cluster.run_on_all("systemctl restart heartbeat", stopped)
        cluster.settle()
        cluster.run(name, f"{MAINTENANCE} false")


def kill_worker(machine, worker):
    """Kill the worker, and return the processes that were killed."""
    processes = machine.processes(f"ha-{worker} {machine.name}")
    for process in processes:
        process.signal(signal.SIGKILL)
    return processes


def kill_and_await_replacement(machine, worker):
    """A killed process is listed until it has exited, so only another pid shows that the worker is back."""
    killed = {process.pid for process in kill_worker(machine, worker)}
    assert killed
    name = f"ha-{worker} {machine.name}"
    wait_until(lambda: {process.pid for process in machine.processes(name)} - killed, TIMEOUT_S, what=worker)


def kill_single_workers(cluster):
    """The node runs only the clone, so it must keep its lease while the next step takes the group's node away."""
    machine = next(each for each in cluster.machines if each.name != cluster.group_node())
    for worker in ("heartbeat", "ccm", "crmd", "lrmd", "stonithd", "apphbd", "rmd"):
        with cluster.disturbing():
            kill_and_await_replacement(machine, worker)


def mute_the_heartbeat_of_the_groups_node(cluster, devices):
    """Its heartbeat reaches no peer, and never runs for long enough to report that."""
    machine = cluster[cluster.group_node()]
    machine.write(f"/run/systemd/system/{services.GROUP[-1]}.service.d/hang.conf", STOP_HANGS)
    machine.run("systemctl daemon-reload")
    with cluster.disturbing(machine.name, without=[machine.name]):
        began = cluster.machines.partition([machine.name])

        def is_over():
            return devices.fired or any(each.action == "start" for each in cluster.machines.events(began))

        while not is_over():
            assert now() < began + TIMEOUT_S, "the node is neither reset nor replaced"
            with contextlib.suppress(FileNotFoundError, ProcessLookupError):  # The watchdog has just fired.
                kill_worker(machine, "heartbeat")
            with contextlib.suppress(TimeoutError):
                wait_until(is_over, RESTART_EVERY_S, every=0.1)

        def start_elsewhere():
            assert set(devices.fired) <= {machine.name}, "a healthy node was reset"
            events = cluster.machines.events(began)
            return [each.at for each in events if each.action == "start" and each.resource == services.GROUP[0]]

        started = wait_until(start_elsewhere, TIMEOUT_S, what="a start on another node")[0]
        assert devices.fired == [machine.name], "the service runs twice"
        print(f"reset after {machine.power_losses[-1] - began:.1f} s, start elsewhere after {started - began:.1f} s")
    cluster.check_services(without=[machine.name])


@contextlib.contextmanager
def fencing_itself(layer, release=images.CURRENT):
    """Yield a cluster whose only fencing is its watchdogs, and those."""
    deadtime_s, timeout_s = TIMES_S[layer]
    with booted(image_for(layer, release)) as cluster, watchdogs(cluster.machines, timeout_s) as devices:
        cluster.create(layer)
        cluster.start(layer)
        cluster.add_services()
        replace_power_switch_by_watchdogs(cluster, least_wait_ms(deadtime_s * 1000, timeout_s * 1000))
        yield cluster, devices


def check_that_only_a_mute_node_is_reset(cluster, devices):
    kill_single_workers(cluster)
    await_self_fencing(cluster)
    assert devices.fired == []
    mute_the_heartbeat_of_the_groups_node(cluster, devices)
    assert len(devices.fired) == 1
    assert [machine.boots for machine in cluster.machines] == [1, 1, 1]


@pytest.mark.gate("heartbeat")
@pytest.mark.parametrize("layer", LAYERS)
def test_a_mute_node_is_reset_and_no_healthy_one(layer):
    with fencing_itself(layer) as (cluster, devices):
        stop_in_maintenance(cluster, devices, cluster.group_node(), then_all=True)
        check_that_only_a_mute_node_is_reset(cluster, devices)


@pytest.mark.parametrize("layer", LAYERS)
def test_an_upgrade_resets_no_node(layer):
    deadtime_s, _ = TIMES_S[layer]
    with fencing_itself(layer, images.LAST_RELEASE) as (cluster, devices):
        upgrade_one_at_a_time(cluster, devices, longest_lease_s=proof_lifetime_ms(deadtime_s * 1000) / 1000)
        check_that_only_a_mute_node_is_reset(cluster, devices)
