# SPDX-License-Identifier: GPL-2.0-or-later
"""A drill finds what a standby lacks, isolates validate-all, and never holds up a failover."""

import json

from tests.lab.hosts import wait_until
from tests.machines import page, services
from tests.machines.cluster import TIMEOUT_S

CONFIGURATION = page.CONFIGURATION.replace(
    '      nginx: {agent: "systemd:nginx"}',
    """      data: {agent: Filesystem, params: {device: tmpfs, directory: /srv/data, fstype: tmpfs}}
      careless: {agent: "ocf:lab:careless", params: {config: /srv/data/careless.conf}}
      nginx: {agent: "systemd:nginx", preflight: {command: nginx-config, same: [/etc/nginx], timeout: 5min}}""",
)
CARELESS = """#!/bin/sh
case $1 in
meta-data) echo '<resource-agent><parameters><parameter name="config"/></parameters></resource-agent>' ;;
start) touch /run/careless "$OCF_RESKEY_config" ;;
stop) rm -f /run/careless ;;
monitor) [ -e /run/careless ] || exit 7 ;;
validate-all)
    touch /etc/written /run/written
    crm_attribute --name written --update yes
    systemctl start --no-block written
    ip address add 192.0.2.7/32 dev lo
    [ -e /etc/careless ] || { echo "ocf-exit-reason:no licence" >&2; exit 6; } ;;
esac
"""
PREFLIGHT = """#!/bin/sh
if [ -e /etc/hang ]; then cd /srv/data && touch /lab/hanging-$(hostname -s) && exec sleep 280; fi
exec nginx -t
"""
SITE = f"server {{ listen {page.ADDRESS}:8080; access_log /srv/data/log/access; }}\n"
"""With it, `nginx -t` needs the address and the file system, which only the active node has."""


def drill(cluster, name=""):
    done = cluster["n1"].run(f"ha resource drill {name} --output-as json", check=False, timeout=TIMEOUT_S)
    print(done.stdout, done.stderr)
    problems = json.loads(done.stdout)["problems"]
    assert done.returncode == bool(problems)
    return {each["code"]: each["text"] for each in problems}


def test_a_drill_finds_the_faults_of_a_standby_and_yields_to_a_failover():
    with page.serving("heartbeat", count=2) as cluster:
        for machine in cluster.machines:
            machine.write("/usr/lib/ocf/resource.d/lab/careless", CARELESS, 0o755)
            machine.write("/etc/ha.d/check.d/nginx-config", PREFLIGHT, 0o755)
            machine.write("/etc/systemd/system/written.service", services.SLOW_TO_STOP)
            for program in ("modprobe", "fuser", "fsck"):  # so Filesystem cannot kill what keeps its mount busy
                machine.write(f"/usr/local/sbin/{program}", "#!/bin/sh\n", 0o755)
            machine.run("mkdir /srv/data && touch /etc/careless")
        cluster["n1"].write("/root/cluster.yaml", CONFIGURATION + "options: {resource-drill-interval: 0}\n")
        with cluster.disturbing(*cluster.nodes):
            cluster.run("n1", "ha apply cluster.yaml --yes")
        (active,) = cluster.hosts_of("nginx")
        (standby,) = set(cluster.nodes) - {active}
        cluster.run(active, "mkdir /srv/data/log")
        cluster.run_on_all(f"echo '{SITE}' >/etc/nginx/conf.d/shop.conf")
        assert drill(cluster) == {}

        cluster.run(standby, "sed -i s/listen/lissen/ /etc/nginx/conf.d/shop.conf && rm /etc/careless")
        cluster.run(standby, "systemctl mask nginx")
        found = drill(cluster)
        assert found.keys() == {"files-differ", "preflight-failed", "unit-unusable", "validation-failed"}
        assert "shop.conf differs" in found["files-differ"] and '"lissen"' in found["preflight-failed"]
        assert found.keys() <= {each["code"] for each in cluster.status("n1")["problems"]}
        cluster.run_on_all(
            "! ls /etc/written && ! ls /run/written && ! crm_attribute --query --name written && "
            "! systemctl is-active written && ! ip address | grep 192.0.2.7"
        )
        cluster.run_on_all("rm /etc/nginx/conf.d/shop.conf && touch /etc/careless && systemctl unmask nginx")
        assert drill(cluster) == {}
        assert not found.keys() & {each["code"] for each in cluster.status("n1")["problems"]}

        # The preflight keeps the file system busy, and would do so for longer than the timeout of its stop.
        cluster.run_on_all("touch /etc/hang")
        cluster.run("n1", "ha resource drill nginx >/lab/drill 2>&1 &")
        cluster.run_on_all("until [ -e /lab/hanging-$(hostname -s) ]; do sleep 0.2; done; rm /etc/hang")
        with cluster.disturbing(active):
            cluster.run("n1", f"ha node standby {active} && ha node online {active}")
        assert cluster.hosts_of("nginx") == [standby]
        cluster.run_on_all("! pgrep -f '^sleep 280' && ! journalctl --grep \"Couldn't unmount\" --quiet")
        wait_until(lambda: "found no problem" in cluster.run("n1", "cat /lab/drill"), TIMEOUT_S, 1, "the drill ends")
