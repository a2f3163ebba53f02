# SPDX-License-Identifier: GPL-2.0-or-later
"""A check finds what systemd cannot: that an active service is not ready yet, or hangs."""

from tests.lab.hosts import now, wait_until
from tests.machines import page, services
from tests.machines.cluster import TIMEOUT_S

CHECKED = page.CONFIGURATION.replace(
    '"systemd:nginx"', '"systemd:nginx", monitor: 2s, check: {http: "http://127.0.0.1/", timeout: 2s, failures: 2}'
)
WITH_BACKEND = f"""{CHECKED}
  backend:
    group:
      - slow: {{agent: "systemd:slow", check: {{tcp: "127.0.0.1:8080"}}}}
      - user: {{agent: "systemd:user", check: {{command: ready}}}}
"""
SLOW = """[Service]
ExecStart=sh -c 'while [ -e /lab/hold ]; do sleep 0.2; done; sleep 5; exec python3 -m http.server -b 127.0.0.1 8080'
WorkingDirectory=/var/www/html
"""
USER = "[Service]\nExecStart=sleep infinity\n"
STOP_BY_SIGNAL = "[Service]\nExecStop=\nTimeoutStopSec=60\n"
"""Debian's ExecStop waits for a frozen nginx just as long as systemd waits for ExecStop."""


def starts(cluster, name):
    return [each for each in cluster.machines.events() if (each.action, each.resource) == ("start", name)]


def test_a_check_holds_back_what_follows_a_slow_service_and_recovers_a_frozen_one():
    with page.serving("heartbeat", count=2) as cluster, page.fetching(cluster) as client:
        for machine in cluster.machines:
            machine.write("/etc/systemd/system/slow.service", SLOW + services.RECORDING)
            machine.write("/etc/systemd/system/user.service", USER + services.RECORDING)
            machine.write("/etc/systemd/system/nginx.service.d/stop.conf", STOP_BY_SIGNAL)
            machine.run("cp /bin/true /etc/ha.d/check.d/ready && systemctl daemon-reload")
        cluster["n1"].write("/root/cluster.yaml", WITH_BACKEND)
        cluster.run("n1", "touch /lab/hold && ha apply cluster.yaml --no-wait")
        (slow,) = wait_until(lambda: starts(cluster, "slow"), TIMEOUT_S, what="the slow unit is active")
        cluster.run(slow.host, "rmd --reload")
        released = now()
        cluster.run("n1", "rm /lab/hold")
        (user,) = wait_until(lambda: starts(cluster, "user"), TIMEOUT_S, what="the next unit is active")
        assert user.at >= released + 5
        cluster.settle()
        assert client.gaps() == []

        server = client.await_page()
        with cluster.disturbing(server):  # it also asserts that the new check and the reload have stopped nothing
            cluster.run(server, "systemctl kill --signal STOP nginx && systemctl is-active nginx")
            wait_until(lambda: len(starts(cluster, "nginx")) == 2, TIMEOUT_S, what="nginx is restarted")
        assert client.await_page() == server and client.gaps()
        status = " ".join(cluster["n1"].run("ha status", check=False).stdout.split())
        assert "check http://127.0.0.1/ failed 2 times in a row: no answer within 2000 ms" in status
