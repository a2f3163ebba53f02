# SPDX-License-Identifier: GPL-2.0-or-later
"""A lab of small hosts on one Linux machine.

Every host is a set of namespaces (net, mount, uts, ipc, pid) whose root is an
overlay of the machine's own root: whatever is installed on the machine is
installed on the host, whatever the host writes stays in its own layer. The
hosts meet on a bridge that lives in a network namespace of its own (the
switch), where links are cut and packets dropped by nftables.

Needs root, iproute2, util-linux, nftables and overlayfs; nothing outside the
standard library. All files lie in one temporary directory, removed at the end.
Hosts die with the process that made them: each init reads a pipe held here.
"""

from __future__ import annotations

import array
import contextlib
import ctypes
import fcntl
import json
import os
import re
import shlex
import shutil
import signal
import subprocess
import sys
import tempfile
import time
from dataclasses import dataclass
from fnmatch import fnmatchcase
from pathlib import Path

from tests.polling import attempts

HERE = Path(__file__).resolve().parent
PAGE = os.sysconf("SC_PAGE_SIZE")
CPUACCT = Path("/sys/fs/cgroup/cpuacct")
FREEZER = Path("/sys/fs/cgroup/freezer")
SPINNING_CPU = min(os.sched_getaffinity(0))
"""The only processor for corosyncs that have a quorum device. While they wait for its vote, they spin at the highest
real-time priority. On two processors they would stall the machine for seconds, so that other tests' watchdogs fire."""
REMOTE_NUMBERS_FROM = 100
AGENTS = ("usr/lib/ocf/resource.d/lab/probe", "usr/lib/ocf/resource.d/lab/replica", "etc/ha.d/resource.d/probe")
SEARCH_PATH = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"

# Runs as pid 1 of the host: $1 its directory, $2 its name, $3 the shared
# directory, $4 whether IPv6 stays off. Ignored SIGCHLD lets the kernel reap.
INIT = r"""
set -eu
dir=$1 name=$2 shared=$3 no_ipv6=$4
root=$dir/root
hostname "$name"
mount --make-rprivate /
mount -t overlay lab -o "lowerdir=/,upperdir=$dir/disk,workdir=$dir/work" "$root"
mount --rbind /dev "$root/dev"
mount -t proc proc "$root/proc"
[ ! -e "$root/proc/sysrq-trigger" ] || mount --bind /dev/null "$root/proc/sysrq-trigger" # it would reset the machine
mount -t sysfs sysfs "$root/sys"
for d in run tmp dev/shm; do mount -t tmpfs tmpfs "$root/$d"; done
chmod 755 "$root/run"
mkdir -p "$root/run/lock" "$root/run/probe" "$root/lab" "$root/old"
mount --bind "$shared" "$root/lab"
cd "$root"
pivot_root . old
umount -l /old
[ "$no_ipv6" = 1 ] && echo 1 > /proc/sys/net/ipv6/conf/all/disable_ipv6
ip link set lo up
echo up > "/lab/.up-$name"
exec env --ignore-signal=CHLD cat > /dev/null
"""

# A host has a fresh /tmp, so a checkout or a Python below /tmp must be mounted into it.
for _path in sorted({HERE.parents[1], Path(sys.base_prefix)}):
    if _path.is_relative_to("/tmp"):
        INIT = INIT.replace('cd "$root"', f'mkdir -p "$root{_path}"; mount --bind "{_path}" "$root{_path}"\ncd "$root"')


class LabError(RuntimeError):
    pass


def now() -> float:
    return time.monotonic()


def wait_until(test, timeout: float, every: float = 0.01, what: str = "condition"):
    """Poll test() until it is true; return its value. `every` is the shortest pause."""
    for _ in attempts(timeout, every):
        if value := test():
            return value
    raise TimeoutError(f"{what}: not within {timeout:g} s")


@contextlib.contextmanager
def quiet():
    """Hold the machine-wide measurement lock named by LAB_LOCK, if any."""
    path = os.environ.get("LAB_LOCK")
    if not path:
        yield
        return
    with open(path, "a") as f:
        fcntl.flock(f, fcntl.LOCK_EX)
        yield


def in_groups(groups: list[Path], command: list[str]) -> list[str]:
    """Return a command line that joins the control groups, and then executes the command.

    With `preexec_fn`, subprocess would fork the whole test process, which takes five times as long as this shell.
    """
    joins = [f"echo 0 >{shlex.quote(str(group / 'cgroup.procs'))}" for group in groups]
    return ["sh", "-c", " && ".join([*joins, 'exec "$@"']), "sh", *command]


@dataclass
class Event:
    at: float  # monotonic seconds
    host: str
    action: str
    resource: str


@dataclass
class Memory:
    """Resident memory of a set of processes, in bytes."""

    rss: int = 0
    pss: int = 0
    private: int = 0
    distinct: int = 0  # different physical pages: PSS were the host alone


class Process:
    def __init__(self, pid: int):
        self.pid = pid
        self.name = Path(f"/proc/{pid}/comm").read_text().strip()

    @property
    def command(self) -> list[str]:
        return Path(f"/proc/{self.pid}/cmdline").read_bytes().decode().split("\0")[:-1]

    def signal(self, number: int):
        os.kill(self.pid, number)

    def started(self) -> float:
        """When, in monotonic seconds, to the kernel's tick of 10 ms."""
        fields = Path(f"/proc/{self.pid}/stat").read_text().rpartition(")")[2].split()
        return int(fields[19]) / os.sysconf("SC_CLK_TCK")

    def alive(self) -> bool:
        try:
            stat = Path(f"/proc/{self.pid}/stat").read_text()
        except OSError:
            return False
        return stat.rpartition(")")[2].split()[0] not in "ZX"

    def __repr__(self):
        return f"{self.name}[{self.pid}]"


class Host:
    def __init__(self, lab: Lab, number: int, name: str):
        self.lab = lab
        self.number = number
        self.name = self.host_name = name
        self.address = f"{lab.net}.{number}"
        self.port = f"p{number}"
        self.mac = f"02:00:00:00:00:{number:02x}"
        self.dir = lab.base / "hosts" / self.name
        self.disk = self.dir / "disk"
        for d in ("disk", "work", "root"):
            (self.dir / d).mkdir(parents=True)
        self.groups = [g / lab.base.name / self.name for g in (CPUACCT, FREEZER) if g.is_dir()]
        for g in self.groups:
            g.mkdir(parents=True)
        self._unshare: subprocess.Popen | None = None
        self.init = 0

    def __repr__(self):
        return self.name

    # -- power ---------------------------------------------------------------

    @property
    def is_on(self) -> bool:
        return self._unshare is not None

    @property
    def has_halted(self) -> bool:
        """True if the host's init has ended by itself, as after reboot(2), and `power_off` has not been called."""
        return self._unshare is not None and self._unshare.poll() is not None

    def power_on(self):
        if self.is_on:
            return
        flag = self.lab.shared / f".up-{self.name}"
        flag.unlink(missing_ok=True)
        unshare = ["unshare", "--net", "--mount", "--uts", "--ipc", "--pid", "--fork", "--kill-child"]
        arguments = [str(self.dir), self.name, str(self.lab.shared), "1" if self.lab.no_ipv6 else "0"]
        self._unshare = subprocess.Popen(
            in_groups(self.groups, [*unshare, "sh", "-c", INIT, "init", *arguments]),
            stdin=subprocess.PIPE,
            stderr=(self.dir / "init.log").open("ab"),
            start_new_session=True,
        )

        def up():
            if self._unshare.poll() is not None:
                raise LabError(f"{self.name}: init: {(self.dir / 'init.log').read_text()}")
            return flag.exists()

        wait_until(up, 20, what=f"{self.name} up")
        children = f"/proc/{self._unshare.pid}/task/{self._unshare.pid}/children"
        self.init = int(Path(children).read_text())
        self.lab.plug(self)

    def power_off(self) -> float:
        """As if the plug were pulled: link down, then SIGKILL to everything.
        Returns the moment just before."""
        if not self.is_on:
            return now()
        t0 = now()
        self.lab.switch_ip(f"link set {self.port} down", check=False)  # the port of a halted host may be gone
        if not self.has_halted:
            os.kill(self.init, signal.SIGKILL)
        self._unshare.wait()
        self._unshare.stdin.close()
        self._unshare, self.init = None, 0
        self.lab.switch_ip(f"link del {self.port}", check=False)
        return t0

    def freeze(self):
        self._freezer("FROZEN")

    def thaw(self):
        self._freezer("THAWED")

    def _freezer(self, state: str):
        for g in self.groups:
            if (g / "freezer.state").exists():
                (g / "freezer.state").write_text(state)
                return
        raise LabError("no freezer cgroup here")

    # -- commands ------------------------------------------------------------

    def _enter(self, argv) -> list[str]:
        if not self.is_on:
            raise LabError(f"{self.name} is off")
        argv = ["sh", "-c", argv] if isinstance(argv, str) else list(map(str, argv))
        return ["nsenter", "-t", str(self.init), "-m", "-n", "-u", "-i", "-p", "-r", "-w", "--", *argv]

    def _command_groups(self) -> list[Path]:
        return self.groups

    def _env(self, extra):
        return {"PATH": SEARCH_PATH, "HOME": "/root", "LC_ALL": "C.UTF-8", **(extra or {})}

    def run(self, argv, input=None, timeout=60, check=True, env=None):
        """Run a command (a list, or a line for sh) and wait; returns its output."""
        p = subprocess.run(
            in_groups(self._command_groups(), self._enter(argv)),
            check=False,
            input=input,
            text=True,
            timeout=timeout,
            capture_output=True,
            env=self._env(env),
        )
        if check and p.returncode:
            raise LabError(f"{self.name}: {argv}: rc {p.returncode}: {p.stderr.strip() or p.stdout.strip()}")
        return p

    def spawn(self, argv, log="/dev/null", env=None):
        """Start a command in the background, as a child of the host's init;
        log is a path on the host."""
        self.path(log).parent.mkdir(parents=True, exist_ok=True)
        with self.open(log, "ab") as out:
            subprocess.run(
                in_groups(self._command_groups(), self._enter(["setsid", "--fork", *argv])),
                check=True,
                stdin=subprocess.DEVNULL,
                stdout=out,
                stderr=subprocess.STDOUT,
                env=self._env(env),
            )

    def network(self):
        """Return a context in which the calling thread is in the host's network namespace."""
        return network_of(self.init)

    # -- files ---------------------------------------------------------------

    def path(self, path: str) -> Path:
        """Where a file of the running host is reached from outside."""
        return Path(f"/proc/{self.init}/root") / path.lstrip("/")

    def open(self, path, mode="r"):
        return open(self.path(path), mode)

    def write(self, path, text, mode=0o644):
        p = self.path(path)
        p.parent.mkdir(parents=True, exist_ok=True)
        p.write_text(text)
        p.chmod(mode)

    def read(self, path) -> str:
        return self.path(path).read_text(errors="replace")

    def has_address(self, address: str) -> bool:
        """This starts no process, so that polling disturbs nothing."""
        try:
            routes = Path(f"/proc/{self.init}/net/fib_trie").read_text()
        except (FileNotFoundError, ProcessLookupError):  # The host is off.
            return False
        return re.search(rf" {re.escape(address)}\n +/32 host LOCAL", routes) is not None

    # -- processes -----------------------------------------------------------

    def processes(self, *names) -> list[Process]:
        """All processes but init, or those of the given names (as in comm,
        which the kernel cuts at 15 characters). A name may be a shell pattern."""
        space = os.readlink(f"/proc/{self.init}/ns/pid")
        names = {n[:15] for n in names}
        found = []
        for entry in os.listdir("/proc"):
            if not entry.isdigit() or int(entry) == self.init:
                continue
            with contextlib.suppress(OSError):
                if os.readlink(f"/proc/{entry}/ns/pid") == space:
                    p = Process(int(entry))
                    if p.alive() and (not names or any(fnmatchcase(p.name, n) for n in names)):
                        found.append(p)
        return sorted(found, key=lambda p: p.pid)

    def commands(self, *names) -> list[list[str]]:
        """Return the command lines of those processes. One that has just ended does not hide the others."""
        found = []
        with contextlib.suppress(FileNotFoundError, ProcessLookupError):  # The host is off.
            for process in self.processes(*names):
                with contextlib.suppress(FileNotFoundError, ProcessLookupError):
                    found.append(process.command)
        return found

    def memory(self, *names) -> Memory:
        m, pages = Memory(), set()
        for p in self.processes(*names):
            with contextlib.suppress(OSError):
                for line in Path(f"/proc/{p.pid}/smaps_rollup").read_text().splitlines()[1:]:
                    key, value = line.split(":")
                    size = int(value.split()[0]) * 1024
                    if key == "Rss":
                        m.rss += size
                    elif key == "Pss":
                        m.pss += size
                    elif key in ("Private_Clean", "Private_Dirty"):
                        m.private += size
                pages |= page_frames(p.pid)
        m.distinct = len(pages) * PAGE
        return m

    def cpu(self) -> float:
        """CPU seconds used by everything that ran on the host so far."""
        for g in self.groups:
            if (g / "cpuacct.usage").exists():
                return int((g / "cpuacct.usage").read_text()) / 1e9
        raise LabError("no cpuacct cgroup here")


@contextlib.contextmanager
def network_of(pid: int):
    """Move the calling thread into the network namespace of a process. Sockets made meanwhile stay there."""
    with open("/proc/thread-self/ns/net") as own, open(f"/proc/{pid}/ns/net") as other:
        _enter_namespace(other)
        try:
            yield
        finally:
            _enter_namespace(own)


def _enter_namespace(file):
    if ctypes.CDLL(None, use_errno=True).setns(file.fileno(), 0):
        raise LabError(f"cannot enter {file.name}: {os.strerror(ctypes.get_errno())}")


def page_frames(pid: int) -> set[int]:
    """Physical page numbers that a process has mapped (needs root)."""
    frames = set()
    with open(f"/proc/{pid}/maps") as maps, open(f"/proc/{pid}/pagemap", "rb", 0) as pagemap:
        for line in maps:
            span, _, rest = line.partition(" ")
            if rest.rstrip().endswith("[vsyscall]"):
                continue
            first, last = (int(x, 16) // PAGE for x in span.split("-"))
            pagemap.seek(first * 8)
            a = array.array("Q")
            data = pagemap.read((last - first) * 8)
            a.frombytes(data[: len(data) // 8 * 8])
            frames.update(x & ((1 << 55) - 1) for x in a if x >> 63)
    frames.discard(0)
    return frames


class Lab:
    """Lab(3) makes hosts n1, n2, n3 at 10.77.0.1 .. .3; use it as a context.

    `remotes` adds the hosts r1, r2, ... at .101, .102, ... for remote nodes. Iteration, `hosts` and `on` leave them
    out, so that no stack installs a cluster node there.
    """

    def __init__(
        self, hosts: int = 3, prefix: str = "n", net: str = "10.77.0", no_ipv6: bool = True, *, remotes: int = 0
    ):
        self.prefix, self.net, self.no_ipv6 = prefix, net, no_ipv6
        self.base = Path(tempfile.mkdtemp(prefix="lab-"))
        self.shared = self.base / "shared"
        self.shared.mkdir(mode=0o777)
        self.shared.chmod(0o777)
        self._cuts: set[tuple[str, str]] = set()
        self._loss: dict[tuple[str, str], float] = {}
        self._longest: dict[str, int] = {}
        self.wall_offset = time.time() - now()
        self.events_file = self.shared / "events"
        self.events_file.touch()
        self.events_file.chmod(0o666)
        self.hosts: dict[str, Host] = {}
        self.remotes: dict[str, Host] = {}
        try:
            self._make_switch()
            for i in range(1, hosts + 1):
                self.hosts[f"{prefix}{i}"] = self._make_host(i, f"{prefix}{i}")
            for i in range(1, remotes + 1):
                self.remotes[f"r{i}"] = self._make_host(REMOTE_NUMBERS_FROM + i, f"r{i}")
            self._install_agents()
            for h in self.all_hosts.values():
                h.power_on()
        except BaseException:
            self.destroy()
            raise

    def _make_host(self, number: int, name: str) -> Host:
        return Host(self, number, name)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.destroy()

    def __iter__(self):
        return iter(self.hosts.values())

    def __getitem__(self, name) -> Host:
        return self.all_hosts[name if isinstance(name, str) else f"{self.prefix}{name}"]

    @property
    def all_hosts(self) -> dict[str, Host]:
        return {**self.hosts, **self.remotes}

    def on(self) -> list[Host]:
        return [h for h in self if h.is_on]

    def destroy(self):
        for h in self.all_hosts.values():
            with contextlib.suppress(Exception):
                h.thaw()
            with contextlib.suppress(Exception):
                h.power_off()
        if getattr(self, "switch", None):
            self.switch.stdin.close()
            self.switch.wait()
        for h in self.all_hosts.values():
            for g in h.groups:
                with contextlib.suppress(OSError):
                    wait_until(lambda g=g: not (g / "cgroup.procs").read_text(), 5)
                    g.rmdir()
        for top in (CPUACCT, FREEZER):
            with contextlib.suppress(OSError):
                (top / self.base.name).rmdir()
        shutil.rmtree(self.base, ignore_errors=True)

    # -- agents --------------------------------------------------------------

    def _install_agents(self):
        """Put the agents on every host's disk, for OCF and for resource.d."""
        hosts_file = "127.0.0.1 localhost\n"
        for h in self.all_hosts.values():
            hosts_file += (
                f"{h.address} {h.name}\n" if h.host_name == h.name else f"{h.address} {h.host_name} {h.name}\n"
            )
        for h in self.all_hosts.values():
            for target in AGENTS:
                path = h.disk / target
                made = []
                parent = path.parent
                while parent != h.disk and not parent.exists():
                    made.append(parent)
                    parent = parent.parent
                for d in reversed(made):
                    d.mkdir(mode=0o755)
                shutil.copy(HERE / "agents" / path.name, path)
                path.chmod(0o755)
            (h.disk / "etc").mkdir(exist_ok=True)
            (h.disk / "etc/hosts").write_text(hosts_file)

    def events(self, since: float = 0.0) -> list[Event]:
        """What the probes wrote: wall clock, host without its domain, action, resource."""
        found = []
        for line in self.events_file.read_text().splitlines():
            with contextlib.suppress(ValueError):
                wall, host, action, resource = line.split()
                at = float(wall) - self.wall_offset
                if at >= since:
                    found.append(Event(at, host.partition(".")[0], action, resource))
        return found

    def wait_event(self, since, action=None, resource=None, host=None, timeout=60) -> Event:
        def found():
            for e in self.events(since):
                if action in (None, e.action) and resource in (None, e.resource) and host in (None, e.host):
                    return e
            return None

        return wait_until(found, timeout, every=0.005, what=f"{action} of {resource} on {host or 'any host'}")

    def running(self, resource: str) -> list[str]:
        """Names of the hosts on which the probe's process really runs."""
        found = []
        for h in [h for h in self.all_hosts.values() if h.is_on]:
            with contextlib.suppress(OSError):
                pid = h.read(f"/run/probe/{resource}.pid").strip()
                if h.path(f"/proc/{pid}/stat").exists():
                    found.append(h.name)
        return found

    # -- network -------------------------------------------------------------

    def _make_switch(self):
        self.switch = subprocess.Popen(
            ["unshare", "--net", "cat"], stdin=subprocess.PIPE, stdout=subprocess.DEVNULL, start_new_session=True
        )
        mine = os.readlink("/proc/self/ns/net")
        wait_until(lambda: os.readlink(f"/proc/{self.switch.pid}/ns/net") != mine, 5)
        self._in_switch(["sh", "-c", "echo 1 > /proc/sys/net/ipv6/conf/all/disable_ipv6"])
        self.switch_ip(
            "link set lo up\nlink add br0 type bridge stp_state 0 forward_delay 0 mcast_snooping 0\nlink set br0 up"
        )
        self._nft("add table bridge lab\nadd chain bridge lab forward { type filter hook forward priority 0; }\n")

    def _in_switch(self, argv, input=None, check=True) -> str:
        p = subprocess.run(
            ["nsenter", "-t", str(self.switch.pid), "-n", *argv],
            input=input,
            text=True,
            capture_output=True,
            check=False,
        )
        if check and p.returncode:
            raise LabError(f"{argv}: {p.stderr.strip()}")
        return p.stdout

    def switch_ip(self, batch: str, check=True) -> str:
        return self._in_switch(["ip", "-batch", "-"], input=batch + "\n", check=check)

    def _nft(self, text: str):
        self._in_switch(["nft", "-f", "-"], input=text)

    def plug(self, h: Host):
        self.switch_ip(
            f"link add {h.port} type veth peer name eth0 address {h.mac} netns {h.init}\n"
            f"link set {h.port} master br0\n"
            f"link set {h.port} up"
        )
        h.run(
            ["ip", "-batch", "-"],
            input=f"addr add {h.address}/24 dev eth0\nlink set eth0 up\nroute add 224.0.0.0/4 dev eth0\n",
        )

    def link(self, host, up: bool):
        """Pull or put back the host's cable at the switch."""
        self.switch_ip(f"link set {self[host].port} {'up' if up else 'down'}")

    def _rules(self):
        lines = ["flush chain bridge lab forward"]
        for a, b in sorted(self._cuts):
            lines.append(f'add rule bridge lab forward iifname "{self[a].port}" oifname "{self[b].port}" drop')
        for (a, b), percent in sorted(self._loss.items()):
            lines.append(
                f'add rule bridge lab forward iifname "{self[a].port}" '
                f'oifname "{self[b].port}" '
                f"numgen random mod 10000 < {round(percent * 100)} drop"
            )
        for name, size in sorted(self._longest.items()):
            for side in ("iifname", "oifname"):
                lines.append(f'add rule bridge lab forward {side} "{self[name].port}" ip length > {size} drop')
        self._nft("\n".join(lines) + "\n")

    def cut(self, sources, targets):
        """Drop all that the sources send to the targets: one way."""
        self._cuts |= {(a, b) for a in sources for b in targets if a != b}
        self._rules()
        return now()

    def partition(self, *sides):
        """Split the hosts: each side hears only itself; hosts named in no
        side form one more."""
        named = {h for side in sides for h in side}
        rest = [h for h in self.all_hosts if h not in named]
        groups = [list(s) for s in sides] + ([rest] if rest else [])
        self._cuts = {(a, b) for g in groups for a in g for b in self.all_hosts if b not in g}
        self._rules()
        return now()

    def lose(self, percent: float, sources=None, targets=None):
        """Drop that share of packets at random; 0 ends it."""
        for a in sources or self.all_hosts:
            for b in targets or self.all_hosts:
                if a != b:
                    self._loss[a, b] = percent
        self._loss = {k: v for k, v in self._loss.items() if v > 0}
        self._rules()
        return now()

    def drop_long_packets(self, host: str, longest_bytes: int):
        """Drop longer IP packets to and from the host. As in a faulty tunnel, the sender gets no ICMP error."""
        self._longest[host] = longest_bytes
        self._rules()
        return now()

    def heal(self):
        self._longest.clear()
        self._cuts.clear()
        self._loss.clear()
        self._rules()
        return now()

    def traffic(self) -> dict[str, tuple[int, int, int, int]]:
        """Per host: packets sent, bytes sent, packets received, bytes received
        (bytes with the Ethernet header)."""
        links = json.loads(self._in_switch(["ip", "-s", "-j", "link", "show"]))
        by_port = {link["ifname"]: link["stats64"] for link in links}
        return {
            h.name: (s["rx"]["packets"], s["rx"]["bytes"], s["tx"]["packets"], s["tx"]["bytes"])
            for h in self.all_hosts.values()
            if (s := by_port.get(h.port))
        }
