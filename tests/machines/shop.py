# SPDX-License-Identifier: GPL-2.0-or-later
"""A pair with two networks and one service of each common kind, in which test_readiness.py plants its faults.

Everything runs on n1. n2 is the standby, and has the replica of `db`.
"""

from __future__ import annotations

import contextlib
import json
from collections.abc import Iterator

from tests.lab.machines.machine import Machine
from tests.machines import page, services
from tests.machines.cluster import Cluster, booted, image_for

ACTIVE, STANDBY = "n1", "n2"
CONFIGURATION = f"""
defaults:
  resource: {{resource-stickiness: 100}}
fencing:
  devices:
    power: {{agent: fence_apc, params: {json.dumps(services.DEVICE)}, monitor: 1h}}
resources:
  web:
    group:
      - data:
          agent: Filesystem
          params: {{device: /dev/shared, directory: /srv/data, fstype: none, options: bind}}
          monitor: {{interval: 5s, params: {{OCF_CHECK_LEVEL: 20}}}}
      - vip: {{agent: IPaddr2, params: {{ip: 203.0.113.100, cidr_netmask: 24, nic: public}}, monitor: 60s}}
      - nginx:
          agent: "systemd:nginx"
          monitor: 2s
          check: {{http: "http://127.0.0.1/index.html", failures: 1000}}
          preflight: {{command: nginx-config, same: [/etc/nginx]}}
  shop: {{agent: "systemd:shop", check: {{command: shop-answers}}}}
  mailer: {{agent: "systemd:mailer"}}
  queue:
    agent: "ocf:lab:queue"
    params: {{config: /etc/queue.conf, password: {{file: /root/password}}}}
    monitor: {{interval: 2s, timeout: 16s}}
  db: {{agent: "ocf:lab:replica", promotable: {{}}}}
constraints:
  - location: {{resource: web, node: n1, score: 50}}
  - location: {{resource: shop, node: n1, score: 50}}
  - location: {{resource: mailer, node: n1, score: 50}}
  - location: {{resource: queue, node: n1, score: 50}}
  - location: {{resource: db-clone, role: Promoted, node: n1, score: 50}}
"""
QUEUE = """#!/bin/sh
case $1 in
meta-data) echo '<resource-agent><parameters><parameter name="config"/><parameter name="password"/></parameters>
    </resource-agent>' ;;
start) touch /run/queue ;;
stop) rm -f /run/queue /run/slow ;;
monitor)
    [ -e /run/queue ] || exit 7
    [ ! -e /run/slow ] || timeout $(cat /run/slow) sh -c 'while [ -e /run/slow ]; do sleep 1; done' || true ;;
esac
"""
"""Its monitor takes as many seconds as /run/slow holds."""
MAILER = "[Service]\nExecStartPre=test ! -e /run/refuse\nExecStart=sleep infinity\n"
SHOP = "[Service]\nUser=shop\nEnvironmentFile=/etc/default/shop\nExecStart=/opt/shop\n"
FILES = {
    "/etc/systemd/system/shop.service": SHOP,
    "/etc/systemd/system/mailer.service": MAILER,
    "/etc/default/shop": "",
    "/etc/queue.conf": "",
    "/root/password": "example-password",
}
PROGRAMS = {
    "/opt/shop": "#!/bin/sh\nexec sleep infinity\n",
    "/etc/ha.d/check.d/shop-answers": "#!/bin/sh\n",
    "/etc/ha.d/check.d/nginx-config": "#!/bin/sh\nexec nginx -t\n",
    "/usr/lib/ocf/resource.d/lab/queue": QUEUE,
    **{f"/usr/local/sbin/{name}": "#!/bin/sh\n" for name in ("modprobe", "fuser", "fsck")},  # Filesystem wants them
}
ADD_INTERFACE = "ip link add public up type bridge"
ADD_USER = "useradd --system shop"


def _install(machine: Machine) -> None:
    for files, mode in ((FILES, 0o644), (PROGRAMS, 0o755)):
        for path, text in files.items():
            machine.write(path, text, mode)
    machine.run(f"mkdir /srv/data /dev/shared && {ADD_INTERFACE} && {ADD_USER}")
    page.install(machine)


@contextlib.contextmanager
def running(layer: str) -> Iterator[Cluster]:
    with booted(image_for(layer), 2) as cluster:
        cluster.add_cable()
        cluster.create(layer)
        for machine in cluster.machines:
            _install(machine)
        cluster.start(layer)
        cluster.await_nodes(cluster.nodes)
        cluster[ACTIVE].write("/root/cluster.yaml", CONFIGURATION)
        with cluster.disturbing(*cluster.nodes):
            cluster.run(ACTIVE, "ha apply cluster.yaml --yes")
        yield cluster
