# SPDX-License-Identifier: GPL-2.0-or-later
"""Two sites and an arbitrator with Debian's booth, configured as in docs/howto/sites.md.

Site A has the hosts n1 and n2, site B has n3, and n4 is the arbitrator.
"""

import os
import shutil
import signal
from pathlib import Path

import pytest

from tests.bench.lab_stack import COMMANDS, Ours
from tests.documents import REPOSITORY
from tests.lab.hosts import Lab, now, wait_until

AGENT = Path("/usr/lib/ocf/resource.d/pacemaker/booth-site")
pytestmark = [
    pytest.mark.skipif(os.geteuid() != 0 or not shutil.which("nft"), reason="the lab needs root and nftables"),
    pytest.mark.skipif(not AGENT.exists(), reason="needs Debian's packages booth and booth-pacemaker"),
]

ADDRESSES = {"A": "10.77.0.50", "B": "10.77.0.60"}
TIMEOUT_S = 120
IN_THE_LAB = {
    "192.0.2.50": ADDRESSES["A"], "198.51.100.50": ADDRESSES["B"], "203.0.113.4": "10.77.0.4",
    "expire = 600": "expire = 20", "acquire-after = 120": "acquire-after = 6", "timeout = 5": "timeout = 1",
}  # fmt: skip
MANUAL_TICKET = 'ticket = "by-hand"\n    mode = manual\n    expire = 20\n    timeout = 1\n    retries = 5\n'


def example(name, replacements):
    text = (REPOSITORY / "docs/examples" / name).read_text()
    for old, new in replacements.items():
        assert old in text
        text = text.replace(old, new)
    return text


class Site(Ours):
    """A cluster on some of the lab's hosts."""

    def __init__(self, lab, address, names):
        super().__init__(lab)
        self.address, self.hosts = address, [lab[name] for name in names]

    def install(self, host):
        super().install(host)
        peers = "".join(f"ucast eth0 {each.address}\n" for each in self.hosts)
        host.write("/etc/ha.d/ha.cf", f"{peers}node {' '.join(each.name for each in self.hosts)}\n")
        host.path("/usr/local/sbin/crm_ticket").symlink_to(COMMANDS / "crm_ticket")

    def run(self, command, **options):
        return self.hosts[0].run(command, **options)

    def configure(self):
        changes = {
            "192.0.2.50": self.address,
            "Dummy": "ocf:lab:probe",
            "defaults:": "options:\n  stonith-enabled: false\ndefaults:",
        }
        self.hosts[0].write("/root/site.yaml", example("booth-site.yaml", changes))
        self.run("ha apply --yes /root/site.yaml")
        wait_until(self.booth_host, TIMEOUT_S, every=0.2, what="boothd runs")

    def booth_host(self):
        return next((host for host in self.hosts if host.processes("boothd")), None)

    def runs_service(self):
        return any(host.name in self.lab.running("service") for host in self.hosts)

    def kill_boothd(self):
        for process in self.booth_host().processes("boothd"):
            process.signal(signal.SIGKILL)

    def kill_boothd_for_good(self):
        self.run("crm_resource --resource booth --meta --set-parameter is-managed --parameter-value false")
        self.kill_boothd()


@pytest.fixture
def sites():
    with Lab(4) as lab:
        a, b = Site(lab, ADDRESSES["A"], ["n1", "n2"]), Site(lab, ADDRESSES["B"], ["n3"])
        for host in lab:
            host.write("/etc/booth/booth.conf", example("booth.conf", IN_THE_LAB) + MANUAL_TICKET)
            host.write("/etc/booth/authkey", "a key for the lab's booth\n", 0o600)
        lab["n4"].spawn(["boothd", "daemon", "-S"], log="/var/log/boothd.log")
        for site in (a, b):
            for host in site.hosts:
                site.install(host)
                site.start(host)
        for site in (a, b):
            site.wait_ready(site.hosts)
            site.configure()
        grant = "booth grant main"
        wait_until(lambda: a.booth_host().run(grant, check=False).returncode == 0, TIMEOUT_S, every=1, what=grant)
        wait_until(a.runs_service, TIMEOUT_S, what="site A runs the service")
        yield a, b


def service_events(lab, since=0.0):
    """Return the starts and stops of the service, such as "start B", in the order of time."""
    events = sorted((each for each in lab.events(since) if each.resource == "service"), key=lambda each: each.at)
    return [f"{each.action} {'B' if each.host == 'n3' else 'A'}" for each in events]


def wait_for_renewals(site, count):
    def expiry():
        return site.run("crm_ticket --ticket main --get-attr expires").stdout

    for _ in range(count):
        before = expiry()
        wait_until(lambda before=before: expiry() != before, TIMEOUT_S, every=0.5, what="the ticket is renewed")


def test_the_service_never_runs_at_both_sites(sites):
    a, b = sites
    lab = a.lab
    wait_for_renewals(a, 3)
    assert service_events(lab) == ["start A"]

    lab.partition(["n1", "n2"])
    wait_until(b.runs_service, TIMEOUT_S, what="site B takes over from the partitioned site")
    lab.heal()
    wait_for_renewals(b, 2)
    assert service_events(lab) == ["start A", "stop A", "start B"]

    killed_at = now()
    b.kill_boothd_for_good()
    wait_until(a.runs_service, TIMEOUT_S, what="site A takes over from the site without boothd")
    assert service_events(lab, killed_at) == ["stop B", "start A"]
    assert "ticket main expired at" in b.run("ha status", check=False).stdout


def test_a_manual_ticket_outlasts_boothd(sites):
    a, b = sites
    ticket = "{ticket: by-hand, resource: other, loss-policy: stop}"
    other = f"resources:\n  other: {{agent: 'ocf:lab:probe'}}\nconstraints:\n  - ticket: {ticket}\n"
    a.hosts[0].write("/root/other.yaml", other)
    a.run("ha apply --merge --yes /root/other.yaml")
    a.booth_host().run("booth grant by-hand")
    wait_until(lambda: a.lab.running("other"), TIMEOUT_S, what="the manual ticket starts its resource")
    a.kill_boothd_for_good()
    wait_until(b.runs_service, TIMEOUT_S, what="site B takes the other ticket")
    assert not a.runs_service() and a.lab.running("other")
    assert "by-hand" not in a.run("ha status", check=False).stdout


def test_moving_boothd_within_its_site_keeps_the_service_running(sites):
    a, _ = sites
    other = next(host for host in a.hosts if host is not a.booth_host())
    a.run(f"ha resource move booth {other.name}")
    wait_until(lambda: other.processes("boothd"), TIMEOUT_S, every=0.2, what="boothd moves")
    wait_for_renewals(a, 3)
    assert service_events(a.lab) == ["start A"]
