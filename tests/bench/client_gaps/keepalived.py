# SPDX-License-Identifier: GPL-2.0-or-later
"""keepalived in front of the proxy of the manual's recipe, which runs on every machine."""

from __future__ import annotations

import contextlib
from collections.abc import Iterator

from tests.bench.client_gaps.measurement import POLL_S, Contender, holder
from tests.lab.hosts import wait_until
from tests.lab.machines import images
from tests.lab.machines.machine import Machines
from tests.lab.writing_client import TIMEOUT_S
from tests.machines import proxy_recipe
from tests.machines.cluster import SYSTEMCTL, booted

PRIORITIES = {"n1": 150, "n2": 100, "n3": 50}
PREFERRED = "n1"
CONFIGURATION = """global_defs {{
    enable_script_security
    script_user www-data
}}
vrrp_script alive {{
    script "/usr/bin/curl --fail --silent http://127.0.0.1/alive"
    interval 2
}}
vrrp_instance proxy {{
    interface eth0
    virtual_router_id 51
    priority {priority}
    virtual_ipaddress {{
        {address}/24
    }}
    track_script {{
        alive
    }}
}}
"""
"""The recipe's check, and keepalived's defaults otherwise. The first backup has the default priority."""


class Keepalived(Contender):
    def __init__(self, machines: Machines) -> None:
        self.machines = machines

    def primary(self) -> str:
        return holder(self.machines, proxy_recipe.ADDRESS)

    def switch_over(self, *, towards_dc: bool) -> None:
        self.machines[self.primary()].run("systemctl stop keepalived")

    def finish_switchover(self, former: str) -> None:
        self.machines[former].run("systemctl start keepalived")
        self.take_back(former)

    def take_back(self, name: str) -> None:
        wait_until(lambda: self.primary() == PREFERRED, TIMEOUT_S, POLL_S, f"the address on {PREFERRED}")


@contextlib.contextmanager
def running() -> Iterator[Keepalived]:
    with booted(images.with_packages(proxy_recipe.servers(), "keepalived")) as cluster:
        proxy_recipe.prepare(cluster)
        for name, priority in PRIORITIES.items():
            text = CONFIGURATION.format(priority=priority, address=proxy_recipe.ADDRESS)
            cluster[name].write("/etc/keepalived/keepalived.conf", text)
        cluster.run_on_all(f"{SYSTEMCTL} enable --now nginx keepalived")
        keepalived = Keepalived(cluster.machines)
        keepalived.take_back(PREFERRED)
        with proxy_recipe.service(cluster) as keepalived.service:
            yield keepalived
