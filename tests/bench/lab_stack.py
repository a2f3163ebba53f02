# SPDX-License-Identifier: GPL-2.0-or-later
"""Adds our cluster to the stacks of the lab (tests/lab), so that it is measured in the same way as the others.

Our tools have the same options and output as Pacemaker's, so most of the lab's Pacemaker stack is reused.
"""

from __future__ import annotations

import contextlib
import os
import select
import signal
import sys
import threading
import time
from collections.abc import Callable, Mapping, Sequence
from pathlib import Path
from typing import Any

from ha.client.source.log_lines import lines_of
from ha.client.timeline.events import recognise
from tests.lab import measure, stacks
from tests.lab.hosts import wait_until
from tests.polling import is_in_a_test

HOUSE = Path(__file__).resolve().parents[2]
COMMANDS = HOUSE / ".venv" / "bin"
TOOLS = (
    "rmd", "ha", "attrd_updater", "cibadmin", "cl_status", "crm_attribute", "crm_failcount", "crm_master", "crm_mon",
    "crm_node", "crm_resource", "crm_standby", "crm_verify", "crmadmin", "pacemakerd", "stonith_admin",
)  # fmt: skip

FENCE_AGENT = """#!/bin/bash
# A fence agent of the lab: asks the harness outside to switch a host off, and confirms when that was done.
began=$EPOCHREALTIME action=reboot
while IFS='=' read -r name value; do
    case $name in action) action=$value ;; port|plug|nodename) port=$value ;; esac
done
case $action in
metadata)
    echo '<?xml version="1.0"?><resource-agent name="fence_lab"><longdesc>The power switch of the lab.</longdesc>'
    echo '<parameters><parameter name="port" unique="0" required="1"><getopt mixed="-n, --plug=[port]"/>'
    echo '<content type="string"/><shortdesc>Host</shortdesc></parameter></parameters>'
    echo '<actions><action name="on"/><action name="off"/><action name="reboot"/><action name="status"/>'
    echo '<action name="monitor"/><action name="metadata"/></actions></resource-agent>' ;;
off|reboot)
    echo "$HOSTNAME" >> /lab/fence-attempts
    while [ -e /lab/fence-stalls ]; do sleep 0.1; done
    [ ! -e /lab/fence-fails ] || exit 1
    echo "$port" > /lab/fence-requests
    exec {nothing}<> <(:)
    until [ -e "/lab/fence-done-$port" ]; do read -rt 0.002 -u $nothing; done
    echo "$began $EPOCHREALTIME" > /lab/fence-times ;;
on|monitor|status) ;;
*) exit 1 ;;
esac
exit 0
"""


KEYS = f"auth 1\n1 chacha20-poly1305 {os.urandom(32).hex()}\n"
"""As `ha cluster init` makes them."""
LOG_TAIL_BYTES = 50_000
TOOLSD_SOCKET = "/run/heartbeat/toolsd.sock"
TOOLSD_TIMEOUT_S = 10

BOOT_ANEW = """[ -e /run/boot_id ] || {
cat /proc/sys/kernel/random/uuid > /run/boot_id && mount --bind /run/boot_id /proc/sys/kernel/random/boot_id; }"""
"""Simulates a new boot. Hosts share their kernel, so a power-cycled host would otherwise seem never to have rebooted.
"""


def prepare() -> bool:
    """Return True if this process can create labs, or else print why not. SIGTERM then exits cleanly, removing the
    labs.
    """
    if os.geteuid() != 0:
        print("skipped: the lab needs root")
        return False
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(128 + signal.SIGTERM))
    return True


def await_toolsd(hosts: Sequence[Any]) -> None:
    """Give starting nodes some time to serve commands. Until then, each poll of their status would start Python."""
    with contextlib.suppress(TimeoutError):  # The caller's own wait decides.
        wait_until(lambda: all(host.path(TOOLSD_SOCKET).exists() for host in hosts), TOOLSD_TIMEOUT_S, every=0.1)


def add_fence_device(lab: Any) -> None:
    """Configure the device `power`, which fences every host of the lab."""
    device = (
        '<resources><primitive id="power" class="stonith" type="fence_lab">'
        '<instance_attributes id="power-p"><nvpair id="power-h" name="pcmk_host_list" '
        f'value="{" ".join(lab.all_hosts)}"/></instance_attributes></primitive></resources>'
    )
    lab.on()[0].run(["cibadmin", "--modify", "--allow-create", "--scope", "resources", "--xml-text", device])


class Ours(stacks.Pacemaker):
    """Our cluster, driven with the same commands as the lab's Pacemaker stack.

    `profile` is default or fast; `fencing` yes (an agent that confirms) or no (takeover-grace 0); `directives` are
    further lines of ha.cf."""

    name = "ours"
    daemons = ("ha-*",)
    log = "/var/log/heartbeat/ha-log"
    environment: Mapping[str, str] = {}
    """Further variables for rmd."""

    def __init__(self, lab: Any, profile: str = "default", fencing: str = "no", directives: Sequence[str] = ()) -> None:
        super().__init__(lab)
        self.profile = profile
        self.directives = directives
        self.fencing = fencing == "yes"
        self.properties = {"stonith-enabled": "true" if self.fencing else "false"}
        if not self.fencing:
            self.properties["takeover-grace"] = "0"
        else:
            self.properties["stonith-action"] = "off"
            FenceServer(lab).start()

    def print_logs(self) -> None:
        """Print the end of each host's log, which the lab deletes. It also works for a host that is off."""
        for log in sorted(self.lab.base.glob(f"hosts/*/disk{self.log}")):
            print(f"==== {log}\n{log.read_text(errors='replace')[-30_000:]}")

    @classmethod
    def from_settings(cls, lab: Any, settings: dict[str, str]) -> Any:
        return cls(lab, **settings)

    def install(self, host: Any) -> None:
        lines = [
            f"profile {self.profile}",
            *self.directives,
            *(f"ucast eth0 {h.address}" for h in self.lab if h is not host),
        ]
        lines.append("node " + " ".join(h.name for h in self.lab))
        host.write("/etc/ha.d/ha.cf", "\n".join(lines) + "\n")
        host.write("/etc/ha.d/authkeys", KEYS, 0o600)
        self.install_tools(host)

    def install_tools(self, host: Any) -> None:
        host.write("/usr/sbin/fence_lab", FENCE_AGENT, 0o755)
        for tool in TOOLS:
            link = host.path(f"/usr/local/sbin/{tool}")
            link.parent.mkdir(parents=True, exist_ok=True)
            link.unlink(missing_ok=True)
            link.symlink_to(COMMANDS / tool)

    def start(self, host: Any) -> None:
        host.run(BOOT_ANEW)
        (self.lab.shared / f"fence-done-{host.name}").unlink(missing_ok=True)
        host.spawn([str(COMMANDS / "rmd"), "--foreground"], log="/var/log/heartbeat/console.log", env=self.environment)

    def stop(self, host: Any) -> None:
        host.run([str(COMMANDS / "rmd"), "--stop"], timeout=120)

    def wait_ready(self, hosts: Any = None, timeout: float = 120) -> float:
        if is_in_a_test():
            await_toolsd(hosts or self.lab.on())
        return super().wait_ready(hosts, timeout)

    def configure(self) -> None:
        super().configure()
        if self.fencing:
            add_fence_device(self.lab)

    def marks(self, since: float, hosts: Any = None) -> dict[str, float]:
        """Return when each recovery phase was first reached on any host after `since`, in monotonic seconds.

        The start of the fence device does not count as a phase.
        """
        first: dict[str, float] = {}
        for host in hosts or self.lab.on():
            with host.open(self.log, "rb") as log:
                log.seek(max(log.seek(0, os.SEEK_END) - LOG_TAIL_BYTES, 0))
                events = recognise(lines_of(self.log, log.read()).lines)
            for event in events:
                at = event.at_ms / 1000 - self.lab.wall_offset
                if event.is_phase and event.subject[0] != "power" and at >= since:
                    first[event.kind] = min(at, first.get(event.kind, at))
        return first

    def fence_agent_s(self) -> float:
        """How long the latest fence took, from the first line of its agent to the last."""
        began, ended = (self.lab.shared / "fence-times").read_text().split() if self.fencing else (0, 0)
        return float(ended) - float(began)

    def alarms(self, since: float) -> list[str]:
        found = []
        for host in self.lab.on():
            try:
                lines = host.read(self.log).splitlines()
            except OSError:
                continue
            found += [f"{host.name} {line}" for line in lines if " warning: " in line or " error: " in line]
        return found[-14:]


stacks.STACKS[Ours.name] = Ours


class FencingPacemaker(stacks.Pacemaker):
    """Pacemaker with the same fence device as `Ours`."""

    log = stacks.Pacemaker.pacemaker_log

    def __init__(self, lab: Any, totem: dict | None = None) -> None:
        super().__init__(lab, totem, properties={"stonith-enabled": "true", "stonith-action": "off"}, elects_early=True)
        FenceServer(lab).start()

    def install(self, host: Any) -> None:
        super().install(host)
        host.write("/usr/sbin/fence_lab", FENCE_AGENT, 0o755)

    def configure(self) -> None:
        add_fence_device(self.lab)
        super().configure()


class FenceServer(threading.Thread):
    """Switches off the hosts that the fence agent asks for, and confirms it. Ends with the lab."""

    LOOK_S = 1
    """The interval at which the server checks that the lab still exists."""

    def __init__(self, lab: Any) -> None:
        super().__init__(daemon=True)
        self._lab = lab
        os.mkfifo(lab.shared / "fence-requests")

    def run(self) -> None:
        try:
            self._serve()
        except FileNotFoundError:
            if self._lab.shared.is_dir():
                raise  # else the lab was taken down in the middle of a round

    def _serve(self) -> None:
        with (self._lab.shared / "fence-requests").open("r+b", buffering=0) as requests:
            while self._lab.shared.is_dir():
                if not select.select([requests], [], [], self.LOOK_S)[0]:
                    continue
                name = requests.readline().decode().strip()
                if name in self._lab.all_hosts:
                    self._lab[name].power_off()
                    (self._lab.shared / f"fence-done-{name}").touch()


class Power:
    """Controls the hosts' power. It can also power off a frozen host, and records each death."""

    def __init__(self, lab: Any) -> None:
        self.lab = lab
        self.frozen: set[str] = set()
        self.lock = threading.Lock()
        """Both the fencing thread and the test switch the power."""
        self.deaths: list[tuple[float, str]] = []
        """(moment at which a host was dead for certain, host), monotonic seconds."""
        for host in lab.all_hosts.values():
            host.power_off = self._recorded(host, host.power_off)

    def _recorded(self, host: Any, power_off: Callable[[], float]) -> Callable[[], float]:
        def off() -> float:
            with self.lock:
                if host.name in self.frozen:
                    self._kill_frozen(host)
                at = power_off()
                self.deaths.append((time.monotonic(), host.name))
                return at

        return off

    def _kill_frozen(self, host: Any) -> None:
        """Kill a frozen host. Its processes die only when they are thawed, and run no code before that."""
        self.lab.switch_ip(f"link set {host.port} down")
        for process in host.processes():
            process.signal(signal.SIGKILL)
        host.thaw()
        self.frozen.discard(host.name)

    def freeze(self, host: Any) -> None:
        with self.lock:
            if host.is_on:
                host.freeze()
                self.frozen.add(host.name)

    def thaw(self, host: Any) -> None:
        """Resume a frozen host, unless it has been switched off meanwhile."""
        with self.lock:
            if host.name in self.frozen:
                host.thaw()
                self.frozen.discard(host.name)


def main() -> None:
    """As the lab's measure.py, with the stack "ours": python -m tests.bench.lab_stack failover --stack ours ..."""
    began = time.monotonic()
    measure.main()
    print(f"# {time.monotonic() - began:.0f} s", file=sys.stderr)


if __name__ == "__main__":
    main()
