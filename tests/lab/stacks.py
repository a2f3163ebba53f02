# SPDX-License-Identifier: GPL-2.0-or-later
"""Cluster stacks that run in the lab, behind one small interface."""

# ruff: noqa: B027

from __future__ import annotations

import contextlib
import datetime
import re
import time
import xml.etree.ElementTree as ET
from abc import ABC, abstractmethod

from tests.lab.hosts import Host, Lab, LabError, now, wait_until


class Stack(ABC):
    """The operations that a measurement needs from a cluster stack. Methods with an empty default are optional."""

    name = "stack"
    daemons: tuple[str, ...] = ()  # process names, as in ps -o comm

    def __init__(self, lab: Lab):
        self.lab = lab

    @classmethod
    def from_settings(cls, lab: Lab, settings: dict[str, str]) -> Stack:
        return cls(lab, **settings)

    @abstractmethod
    def install(self, host: Host):
        """Write the configuration on a host that is powered on."""

    @abstractmethod
    def start(self, host: Host):
        """Start the daemons on the host."""

    @abstractmethod
    def stop(self, host: Host):
        """Shut down the daemons on the host cleanly."""

    @abstractmethod
    def members(self, host: Host) -> set[str]:
        """Return the nodes that this host considers online."""

    @abstractmethod
    def put_resource(self, name: str, **options):
        """Configure one probe resource, and wait until it runs."""

    def start_all(self):
        for h in self.lab:
            self.install(h)
        for h in self.lab:
            self.start(h)

    def wait_ready(self, hosts=None, timeout=120) -> float:
        hosts = hosts or self.lab.on()
        want = {h.name for h in hosts}
        t0 = now()
        for h in hosts:
            wait_until(lambda h=h: self.members(h) >= want, timeout, every=0.1, what=f"{h.name} sees {sorted(want)}")
        return now() - t0

    def where_is(self, name: str) -> list[str]:
        return self.lab.running(name)

    def configure(self):
        """Settings that can only be made on a running cluster."""

    def place(self, name: str, where: str):
        """Bring the resource to a host: "dc" and "other" are relative to the
        coordinator, where the stack has one."""

    def wait_idle(self, timeout=120):
        """Until the cluster has nothing left to do."""

    def clean(self):
        """Forget past failures."""

    def marks(self, since: float) -> dict[str, float]:
        """Moments of note since then, from the logs."""
        return {}

    def alarms(self, since: float) -> list[str]:
        """Log lines that tell what the stack noticed."""
        return []

    ORDERS: tuple[str, ...] = ()

    def order(self, order: str, name: str, home: Host):
        """Carry out an operator's order; returns a function that undoes it."""
        raise LabError(f"{self.name} does not support the command {order}")

    def power_cycle(self, host: Host):
        """Bring a host that was powered off back into the cluster."""
        host.power_on()
        self.start(host)


class Pacemaker(Stack):
    """Corosync with Pacemaker on top, no fencing."""

    name = "pacemaker"
    corosync_log = "/var/log/corosync/corosync.log"
    pacemaker_log = "/var/log/pacemaker/pacemaker.log"
    daemons = (
        "corosync",
        "pacemakerd",
        "pacemaker-based",
        "pacemaker-fenced",
        "pacemaker-execd",
        "pacemaker-attrd",
        "pacemaker-schedulerd",
        "pacemaker-controld",
    )

    FIRST_CIB = (
        '<cib validate-with="pacemaker-3.7" admin_epoch="0" epoch="1" num_updates="0"><configuration><crm_config>'
        '<cluster_property_set id="cib-bootstrap-options"><nvpair id="first-election" name="dc-deadtime" value="3s"/>'
        "</cluster_property_set></crm_config><nodes/><resources/><constraints/></configuration><status/></cib>"
    )

    def __init__(self, lab, totem: dict | None = None, crypto=False, properties=None, elects_early=False):
        """`elects_early` saves most of the 20 s before the first election. `configure` restores the default."""
        super().__init__(lab)
        self.elects_early = elects_early
        self.totem = totem or {}
        self.crypto = crypto
        # All hosts share one load average, so each would throttle itself for the work of the others.
        self.properties = {"stonith-enabled": "false", "load-threshold": "10000%", **(properties or {})}

    @classmethod
    def from_settings(cls, lab, settings):
        """crypto=yes, property names (with a dash) as properties, all else totem."""
        settings = dict(settings)
        crypto = settings.pop("crypto", "no") == "yes"
        properties = {k: settings.pop(k) for k in list(settings) if "-" in k}
        return cls(lab, settings, crypto, properties, elects_early=True)

    def install(self, host, members=None):
        members = members or list(self.lab)
        totem = {
            "version": 2,
            "cluster_name": "lab",
            "transport": "knet",
            "crypto_cipher": "aes256" if self.crypto else "none",
            "crypto_hash": "sha256" if self.crypto else "none",
            **self.totem,
        }
        nodes = "".join(
            f"node {{\n name: {h.name}\n nodeid: {h.number}\n ring0_addr: {h.address}\n}}\n" for h in members
        )
        two = "two_node: 1\n" if len(members) == 2 else ""
        text = (
            "totem {\n" + "".join(f"{k}: {v}\n" for k, v in totem.items()) + "}\n"
            f"nodelist {{\n{nodes}}}\n"
            f"quorum {{\nprovider: corosync_votequorum\n{two}}}\n"
            # The hosts share their processors, where several busy real-time corosyncs would starve everything else.
            "system {\nsched_rr: no\npriority: max\n}\n"
            "logging {\nto_stderr: no\nto_syslog: no\nto_logfile: yes\n"
            f"logfile: {self.corosync_log}\ntimestamp: hires\n}}\n"
        )
        host.write("/etc/corosync/corosync.conf", text)
        if self.elects_early:
            host.write("/var/lib/pacemaker/cib/cib.xml", self.FIRST_CIB, 0o600)
            host.run(["chown", "hacluster:haclient", "/var/lib/pacemaker/cib/cib.xml"])
        if self.crypto:
            p = host.path("/etc/corosync/authkey")
            p.write_bytes(b"k" * 256)
            p.chmod(0o400)
        for log in (self.corosync_log, self.pacemaker_log):
            host.path(log).parent.mkdir(parents=True, exist_ok=True)

    def start(self, host):
        self.start_corosync(host)
        self.start_pacemaker(host)

    def start_corosync(self, host):
        host.run(["setsid", "--wait", "corosync"])  # it raises the priority of its whole process group

    def start_pacemaker(self, host):
        host.spawn(
            ["pacemakerd"],
            log="/var/log/pacemaker/out.log",
            env={"PCMK_logfacility": "none", "PCMK_logfile": self.pacemaker_log},
        )

    def stop(self, host):
        for p in host.processes("pacemakerd"):
            p.signal(15)
        wait_until(lambda: not host.processes("pacemakerd"), 60, what="pacemakerd ends")
        for p in host.processes("corosync"):
            p.signal(15)
        wait_until(lambda: not host.processes("corosync"), 30, what="corosync ends")

    def status(self, host) -> ET.Element | None:
        p = host.run(["crm_mon", "--output-as=xml"], check=False, timeout=30)
        with contextlib.suppress(ET.ParseError):
            return ET.fromstring(p.stdout)

    def members(self, host):
        x = self.status(host)
        if x is None or x.find("summary/current_dc[@present='true']") is None:
            return set()
        return {
            n.get("name") for n in x.iterfind("nodes/node") if n.get("online") == "true" and n.get("pending") != "true"
        }

    def dc(self, host=None) -> str | None:
        x = self.status(host or self.lab.on()[0])
        found = x.find("summary/current_dc") if x is not None else None
        return found.get("name") if found is not None else None

    def configure(self):
        h = self.lab.on()[0]
        if self.elects_early:
            h.run(["crm_attribute", "-n", "dc-deadtime", "-D"])
        for k, v in self.properties.items():
            h.run(["crm_attribute", "-n", k, "-v", v])
        h.run(["crm_attribute", "-t", "rsc_defaults", "-n", "resource-stickiness", "-v", "100"])

    def put_resource(self, name, monitor="1s", prefer=None, wait=60):
        h = self.lab.on()[0]
        t0 = now()
        score = f'<rsc_location id="loc-{name}" rsc="{name}" node="{prefer}" score="10"/>' if prefer else ""
        op = (
            f'<operations><op id="{name}-mon" name="monitor" interval="{monitor}" timeout="20s"/></operations>'
            if monitor
            else ""
        )
        h.run(
            [
                "cibadmin",
                "--modify",
                "--allow-create",
                "--scope",
                "resources",
                "--xml-text",
                f'<resources><primitive id="{name}" class="ocf" provider="lab" type="probe">'
                f"{op}</primitive></resources>",
            ]
        )
        if score:
            h.run(
                [
                    "cibadmin",
                    "--modify",
                    "--allow-create",
                    "--scope",
                    "constraints",
                    "--xml-text",
                    f"<constraints>{score}</constraints>",
                ]
            )
        if wait:
            self.lab.wait_event(t0, "start", name, timeout=wait)

    def place(self, name, where):
        if where == "any":
            return
        h = self.lab.on()[0]
        dc = self.dc(h)
        here = self.where_is(name)
        if where == "dc" and here != [dc]:
            target = dc
        elif where == "other" and here == [dc]:
            target = next(x.name for x in self.lab.on() if x.name != dc)
        else:
            return
        h.run(["crm_resource", "--move", "-r", name, "--node", target])
        wait_until(lambda: self.where_is(name) == [target], 60, what=f"{name} on {target}")
        self.wait_idle()
        h.run(["crm_resource", "--clear", "-r", name])

    ORDERS = ("restart", "move", "standby")

    def order(self, order, name, home):
        if order == "restart":
            home.run(["crm_resource", "--restart", "-r", name])
            return lambda: None
        if order == "move":
            other = next(x.name for x in self.lab.on() if x is not home)
            home.run(["crm_resource", "--move", "-r", name, "--node", other])
            return lambda: home.run(["crm_resource", "--clear", "-r", name])
        home.run(["crm_attribute", "-N", home.name, "-n", "standby", "-v", "on"])
        return lambda: home.run(["crm_attribute", "-N", home.name, "-n", "standby", "-D"])

    def clean(self):
        self.lab.on()[0].run(["crm_resource", "--cleanup"], check=False)

    def fill(self, count):
        """Add stopped resources, to make the CIB larger."""
        each = "".join(
            f'<primitive id="f{i}" class="ocf" provider="lab" type="probe">'
            f'<meta_attributes id="f{i}-m"><nvpair id="f{i}-t" name="target-role" '
            f'value="Stopped"/></meta_attributes><operations><op id="f{i}-o" name="monitor" '
            'interval="10s"/></operations></primitive>'
            for i in range(count)
        )
        self.lab.on()[0].run(
            ["cibadmin", "--modify", "--allow-create", "--scope", "resources", "--xml-pipe"],
            input=f"<resources>{each}</resources>",
        )

    def wait_idle(self, timeout=120):
        host = self.lab.on()[0]
        command = ["crm_resource", "--wait", "--timeout", str(timeout)]
        if self.name != Pacemaker.name:
            host.run(command, timeout=timeout + 5)
            return

        def is_idle():  # An overloaded pacemaker-based refuses clients, and pacemakerd may restart it.
            return host.run(command, timeout=timeout + 5, check=False).returncode == 0

        wait_until(is_idle, timeout, every=1, what="Pacemaker is idle")

    # -- logs ----------------------------------------------------------------

    MARKS = (
        ("token", "corosync_log", r"A processor failed"),
        ("joined", "corosync_log", r"A new membership"),
        ("peer-lost", "pacemaker_log", r"controld.*(state is now lost|Our peer on the DC .* is dead)"),
        ("policy", "pacemaker_log", r"schedulerd.*Calculated transition"),
        ("order", "pacemaker_log", r"controld.*(Initiating|Requesting).* start (operation|of)"),
        ("result", "pacemaker_log", r"controld.*Result of start operation"),
        ("done", "pacemaker_log", r"controld.*Transition .*Complete"),
    )

    def marks(self, since: float, hosts=None) -> dict[str, float]:
        """First moment after `since` of each thing worth knowing, over hosts."""
        first: dict[str, float] = {}
        for h in hosts or self.lab.on():
            for log in ("corosync_log", "pacemaker_log"):
                for at, line in self.log_lines(h, getattr(self, log)):
                    if at < since:
                        continue
                    for mark, where, pattern in self.MARKS:
                        if where == log and re.search(pattern, line):
                            first[mark] = min(first.get(mark, at), at)
        return first

    def alarms(self, since):
        """Warnings and worse of the controllers and pacemakerd, once each."""
        found = []
        for h in self.lab.on():
            for at, line in self.log_lines(h, self.pacemaker_log):
                m = re.search(r"(pacemaker\S+)\s+\[\d+\] \(\w+\)\s+(warning|error|crit|emerg): (.*)", line)
                if at >= since and m:
                    found.append(f"{at - since:.2f} {h.name} {m[1]}: {m[3][:110]}")
        return sorted(found, key=lambda x: float(x.split()[0]))[:14]

    def log_lines(self, host, path):
        year = time.localtime().tm_year
        with contextlib.suppress(OSError):
            for line in host.open(path).read().splitlines():
                m = re.match(r"(\w{3} \d\d \d\d:\d\d:\d\d\.\d{3})", line)
                if m:
                    stamp = datetime.datetime.strptime(f"{year} {m[1]}", "%Y %b %d %H:%M:%S.%f")
                    yield stamp.timestamp() - self.lab.wall_offset, line


class Heartbeat(Stack):
    """Heartbeat 3.0.6 as it was in version 1: two nodes, haresources."""

    name = "heartbeat"
    log = "/var/log/ha-log"
    daemons = ("heartbeat", "ipfail", "ha_logd", "ccm")
    DEFAULTS = {
        "keepalive": "2",
        "deadtime": "30",
        "warntime": "10",
        "initdead": "30",
        "auto_failback": "off",
        "media": "ucast",
    }

    def __init__(self, lab, **settings):
        super().__init__(lab)
        self.settings = {**self.DEFAULTS, **settings}

    def install(self, host):
        s = self.settings
        media = {
            "ucast": "".join(f"ucast eth0 {h.address}\n" for h in self.lab if h is not host),
            "bcast": "bcast eth0\n",
            "mcast": "mcast eth0 225.0.0.1 694 1 0\n",
        }[s["media"]]
        host.write(
            "/etc/ha.d/ha.cf",
            f"logfacility none\nlogfile {self.log}\n"
            + "".join(f"{k} {s[k]}\n" for k in s if k != "media")
            + f"udpport 694\n{media}"
            + "".join(f"node {h.name}\n" for h in self.lab),
        )
        host.write("/etc/ha.d/authkeys", "auth 1\n1 sha1 lab\n", 0o600)
        first = next(iter(self.lab)).name
        host.write("/etc/ha.d/haresources", f"{first} probe::r1\n")

    def start(self, host):
        for d in (
            "/run/heartbeat",
            "/run/heartbeat/ccm",
            "/run/heartbeat/dopd",
            "/run/heartbeat/crm",
            "/run/heartbeat/rsctmp",
            "/run/lock/subsys",
        ):
            host.run(["mkdir", "-p", d])
        host.run("chown -R hacluster:haclient /run/heartbeat/ccm /run/heartbeat/dopd /run/heartbeat/crm")
        host.run(["/usr/libexec/heartbeat/heartbeat"])

    def stop(self, host):
        host.run(["/usr/libexec/heartbeat/heartbeat", "-k"], check=False)

    def members(self, host):
        return {
            h.name
            for h in self.lab
            if host.run(["cl_status", "nodestatus", h.name], check=False).stdout.strip() in ("active", "up")
        }

    def wait_ready(self, hosts=None, timeout=180):
        t0 = now()
        super().wait_ready(hosts, timeout)
        wait_until(
            lambda: all(
                h.run(["cl_status", "rscstatus"], check=False).stdout.strip() in ("all", "none", "local", "foreign")
                for h in hosts or self.lab.on()
            ),
            timeout,
            every=0.2,
            what="resources settled",
        )
        return now() - t0

    def put_resource(self, name, **_):
        """It stands in haresources already."""
        wait_until(lambda: self.where_is(name), 60, what=f"{name} runs")

    def wait_idle(self, timeout=120):
        wait_until(
            lambda: (
                not any(
                    h.processes("ResourceManager", "req_resource", "mach_down", "harc", "hb_takeover")
                    for h in self.lab.on()
                )
            ),
            timeout,
            every=0.1,
            what="no script running",
        )

    ORDERS = ("standby",)

    def order(self, order, name, home):
        home.run(["/usr/share/heartbeat/hb_standby", "all"])
        return lambda: time.sleep(3)

    MARKS = (
        ("link-dead", r"Link \S+ dead"),
        ("dead", r"node \S+: is dead"),
        ("takeover", r"Taking over resource group"),
        ("running", r"Running /etc/ha.d/resource.d/probe"),
    )

    def marks(self, since):
        first = {}
        for h in self.lab.on():
            for at, line in self.log_lines(h):
                for mark, pattern in self.MARKS:
                    if at >= since - 1 and re.search(pattern, line):
                        first[mark] = min(first.get(mark, at), at)
        return first

    def alarms(self, since):
        return [
            f"{at - since:.0f} {h.name} {line[:120]}"
            for h in self.lab.on()
            for at, line in self.log_lines(h)
            if at >= since - 1 and re.search(r"WARN|ERROR|EMERG|crit", line)
        ][:14]

    def log_lines(self, host):
        """The log's stamps have whole seconds only."""
        with contextlib.suppress(OSError):
            for line in host.open(self.log).read().splitlines():
                m = re.search(
                    r"(\w{3} \d\d \d\d:\d\d:\d\d)(?= \S+ heartbeat)|"
                    r"(\d{4})/(\d\d)/(\d\d)_(\d\d:\d\d:\d\d)",
                    line,
                )
                if not m:
                    continue
                if m[1]:
                    stamp = datetime.datetime.strptime(f"{time.localtime().tm_year} {m[1]}", "%Y %b %d %H:%M:%S")
                else:
                    stamp = datetime.datetime.strptime(f"{m[2]} {m[3]} {m[4]} {m[5]}", "%Y %m %d %H:%M:%S")
                yield stamp.timestamp() - self.lab.wall_offset, line


class Keepalived(Stack):
    """VRRP; the resource is a virtual address plus a probe in notify scripts."""

    name = "keepalived"
    daemons = ("keepalived",)

    def __init__(self, lab, advert_int="1", version="3"):
        super().__init__(lab)
        self.advert_int, self.version = advert_int, version

    def install(self, host):
        host.write(
            "/etc/keepalived/keepalived.conf",
            f"""
global_defs {{
    router_id {host.name}
    script_user root
    vrrp_version {self.version}
}}
vrrp_instance r1 {{
    state BACKUP
    nopreempt
    interface eth0
    virtual_router_id 51
    priority {200 - host.number}
    advert_int {self.advert_int}
    virtual_ipaddress {{
        {self.lab.net}.200/24
    }}
    notify_master "/etc/ha.d/resource.d/probe r1 start"
    notify_backup "/etc/ha.d/resource.d/probe r1 stop"
    notify_fault "/etc/ha.d/resource.d/probe r1 stop"
}}
""",
        )

    def start(self, host):
        host.spawn(
            ["keepalived", "--dont-fork", "--log-console", "--vrrp", "-f", "/etc/keepalived/keepalived.conf"],
            log="/var/log/keepalived.log",
        )

    def stop(self, host):
        for p in host.processes("keepalived"):
            p.signal(15)

    def members(self, host):
        """VRRP has no membership; a started daemon is all there is to know."""
        return {h.name for h in self.lab.on() if h.processes("keepalived")}

    def put_resource(self, name, **_):
        wait_until(lambda: self.where_is(name), 60, what=f"{name} runs")


class Serf(Stack):
    """Gossip membership only; the 'resource' starts in the handler of the
    member-failed event on every other host."""

    name = "serf"
    daemons = ("serf",)

    def __init__(self, lab, profile="lan"):
        super().__init__(lab)
        self.profile = profile

    def install(self, host):
        host.write(
            "/etc/serf/on-failed",
            '#!/bin/bash\n[ "$SERF_EVENT" = member-failed ] && exec /etc/ha.d/resource.d/probe r1 start\n',
            0o755,
        )

    def start(self, host):
        host.spawn(
            [
                "serf",
                "agent",
                f"-node={host.name}",
                f"-bind={host.address}",
                f"-profile={self.profile}",
                "-event-handler=/etc/serf/on-failed",
                *[f"-retry-join={h.address}" for h in self.lab if h is not host],
            ],
            log="/var/log/serf.log",
        )

    def stop(self, host):
        host.run(["serf", "leave"], check=False)

    def members(self, host):
        out = host.run(["serf", "members"], check=False).stdout
        return {line.split()[0] for line in out.splitlines() if " alive" in line}

    def put_resource(self, name, **_):
        next(iter(self.lab)).run(["/etc/ha.d/resource.d/probe", name, "start"])

    def place(self, name, where):
        """Leave exactly one probe, on the first host."""
        for h in self.lab.on():
            h.run(["/etc/ha.d/resource.d/probe", name, "stop"])
        self.put_resource(name)


STACKS = {c.name: c for c in (Pacemaker, Heartbeat, Keepalived, Serf)}


def make(name: str, lab: Lab, settings: list[str]) -> Stack:
    """Build a stack from KEY=VALUE settings."""
    return STACKS[name].from_settings(lab, dict(s.split("=", 1) for s in settings))
