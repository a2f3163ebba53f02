# SPDX-License-Identifier: GPL-2.0-or-later
"""A recipe of the manual under Heartbeat or under Pacemaker, with the same agents and the same fence device."""

from __future__ import annotations

import contextlib
from collections.abc import Iterator, Mapping
from types import ModuleType
from typing import NamedTuple

from tests.bench.client_gaps.measurement import SETTLE_S, Contender, holder
from tests.lab import stacks
from tests.lab.machines import images
from tests.lab.machines.layers import Image
from tests.lab.machines.machine import Machines
from tests.lab.machines.power_switch import power_switch
from tests.machines.cluster import SYSTEMCTL, Cluster
from tests.machines.services import DEVICE, pairs

FIRST = "n1"
FENCE_AGENT, STOCK_FOLDER = "/usr/sbin/fence_apc", "/usr/libexec/stock"
TIMED_FENCE_AGENT = f"""#!/bin/bash
began=$EPOCHREALTIME input=
[ $# != 0 ] || read -r -d '' input
{STOCK_FOLDER}/fence_apc "$@" <<<"$input"
status=$?
case $input in *action=reboot*) echo "$began $EPOCHREALTIME" >>/lab/fences ;; esac
exit $status
"""
"""Runs the stock agent, and records when each call that fences began and ended."""
POWER = (
    '<primitive id="power" class="stonith" type="fence_apc">'
    f'<instance_attributes id="power-parameters">{pairs("power", DEVICE)}</instance_attributes></primitive>'
)


class Recipe(NamedTuple):
    module: ModuleType
    """One of the modules tests.machines.*_recipe."""
    resource: str
    """What a switchover moves."""
    is_database: bool = True
    preparation: Mapping[str, bool] = {}
    """The keyword arguments of the module's `prepare`."""


class Heartbeat(Contender):
    settle_s = 75
    """A node tests its fence devices a minute after its start, and then hourly. That must not count as every 30 s."""
    profile = "default"

    def __init__(self, cluster: Cluster, recipe: Recipe) -> None:
        self.machines, self._cluster, self._recipe = cluster.machines, cluster, recipe

    @staticmethod
    def image(servers: Image) -> Image:
        return images.with_product(servers)

    def _move_command(self, node: str) -> str:
        return f"ha resource move {self._recipe.resource} {node}"

    def start(self, *, slow_timeouts: bool) -> None:
        self._cluster.create("heartbeat")
        if not slow_timeouts:
            edits = f"-e '/^(deadtime|initdead|profile) /d' -e '1a profile {self.profile}'"
            self._cluster.run_on_all(f"sed -i -E {edits} /etc/ha.d/ha.cf")
        self._cluster.start("heartbeat")
        self._cluster.await_nodes(self._cluster.nodes)

    def apply(self, path: str) -> None:
        self._cluster.run(FIRST, f"ha apply --merge {path}")

    def primary(self) -> str:
        return holder(self.machines, self._recipe.module.ADDRESS)

    def dc(self) -> str:
        return self.machines.on()[0].run("crmadmin --dc_lookup").stdout.split()[-1]

    def switch_over(self, *, towards_dc: bool) -> None:
        primary, dc = self.primary(), self.dc()
        target = max(sorted(set(self._cluster.nodes) - {primary}), key=lambda name: (name == dc) == towards_dc)
        self._cluster.run(target, self._move_command(target))

    def finish_switchover(self, former: str) -> None:
        self._cluster.run(former, f"crm_resource --wait && crm_resource --clear --resource {self._recipe.resource}")
        self._await_healthy()
        assert self.primary() != former, "the service has moved back"

    def _await_healthy(self) -> None:
        if self._recipe.is_database:
            self._recipe.module.await_healthy(self._cluster)
        self._cluster.run(FIRST, "crm_resource --wait")

    def cut_power(self, name: str) -> None:
        self._cluster.to_be_fenced.append(name)
        super().cut_power(name)

    def fence_agent_s(self, name: str, since: float) -> float:
        assert self._cluster.switch.fenced == self._cluster.to_be_fenced, "only the lost machine may be fenced, once"
        began, ended = map(float, (self.machines.shared / "fences").read_text().splitlines()[-1].split())
        assert began - self.machines.wall_offset > since
        return ended - began

    def take_back(self, name: str) -> None:
        self._cluster.await_nodes(self._cluster.nodes)
        self._await_healthy()


class HeartbeatForGuests(Heartbeat):
    """Has `profile vm`, as in the tutorial. Only its power cuts are published."""

    profile = "vm"


class Pacemaker(Heartbeat):
    """Heartbeat's package is installed but not started. It provides the recipe's agent, and turns YAML into XML."""

    cycle_s = 3
    """Corosync's default token."""
    settle_s = SETTLE_S

    @staticmethod
    def image(servers: Image) -> Image:
        installed = images.with_packages(servers, "pacemaker", "pacemaker-cli-utils", "corosync")
        name = f"{servers.layers[0].stem}-pacemaker"
        return images.with_product(installed.extended(name, "systemctl disable corosync pacemaker"))

    def _move_command(self, node: str) -> str:
        role = " --promoted" if self._recipe.is_database else ""
        return f"crm_resource --move --resource {self._recipe.resource} --node {node}{role}"

    def start(self, *, slow_timeouts: bool) -> None:
        for machine in self.machines:
            stacks.Pacemaker(self.machines, elects_early=True).install(machine)
        if self._recipe.is_database:
            self._cluster.run_on_all(f"ln -s {self._recipe.module.AGENT} /usr/lib/ocf/resource.d/heartbeat/")
        self._cluster.run_on_all(f"{SYSTEMCTL} enable --now corosync pacemaker")
        self._cluster.await_nodes(self._cluster.nodes)
        self._cluster.run(FIRST, "crm_attribute --name dc-deadtime --delete")
        self._cluster.run(FIRST, "crm_attribute --name load-threshold --update 10000%")
        # `ha cluster init` sets the same. Without it, the proxy's address returns after each switchover.
        self._cluster.run(FIRST, "crm_attribute --type rsc_defaults --name resource-stickiness --update 1")

    def apply(self, path: str) -> None:
        self._cluster.run(FIRST, f"cibadmin --query >cib.xml && CIB_file=cib.xml ha apply --merge {path}")
        extract = "CIB_file=cib.xml cibadmin --query --scope configuration"
        self._cluster.run(FIRST, f"{extract} | cibadmin --replace --scope configuration --xml-pipe")
        self._cluster.run(FIRST, "crm_resource --wait")


@contextlib.contextmanager
def running(manager: type[Heartbeat], recipe: Recipe, *, slow_timeouts: bool) -> Iterator[Heartbeat]:
    """`slow_timeouts` gives Heartbeat the deadtime of the lab's tests, for a trial on a busy machine."""
    steps = recipe.module
    # Under Pacemaker, the recipes' commands know a node only by its host name.
    with Machines(manager.image(steps.servers()), 3, domain="") as machines, power_switch(machines) as switch:
        switch.boots_machines = False  # A real machine does not boot on the processors of the others.
        cluster = Cluster(machines, switch)
        for machine in machines:
            machine.run(f"mkdir {STOCK_FOLDER} && mv {FENCE_AGENT} {STOCK_FOLDER}")
            machine.write(FENCE_AGENT, TIMED_FENCE_AGENT, 0o755)
        contender = manager(cluster, recipe)
        contender.start(slow_timeouts=slow_timeouts)
        cluster.run(FIRST, f"cibadmin --create --scope resources --xml-text '{POWER}'")
        steps.prepare(cluster, **recipe.preparation)
        machines[FIRST].write("/root/recipe.yaml", steps.configuration())
        contender.apply("recipe.yaml")
        if recipe.is_database:
            steps.finish(cluster)
        service = steps.service(cluster)
        with contextlib.nullcontext(service) if recipe.is_database else service as contender.service:
            yield contender
        assert switch.fenced == cluster.to_be_fenced, "only the lost machines may be fenced"
