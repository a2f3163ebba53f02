# SPDX-License-Identifier: GPL-2.0-or-later
"""A lab host with systemd as pid 1, and a lab of such hosts.

A machine's root is an overlay on an image. Its disk, the upper layer, is a tmpfs of limited size that survives a power
cycle, so it can fill up without any harm to the real disk. A power cut therefore loses no cached writes.

reboot(2) in a pid namespace only ends its pid 1, with SIGHUP for a restart. A thread for each machine plays the
firmware: it boots the machine again after a restart, and leaves it off otherwise.
"""

from __future__ import annotations

import contextlib
import errno
import fcntl
import os
import shutil
import signal
import subprocess
import threading
import uuid
from pathlib import Path

from tests.lab.cgroups import own_group
from tests.lab.hosts import Host, Lab, LabError, in_groups, network_of, now, wait_until
from tests.lab.machines import images
from tests.lab.machines.layers import DROPPED_CAPABILITIES, ENTER_ROOT, Image

DISK_MB = 1024
FILL_STEP_BYTES = 1 << 20
VAR_MB = 256
FIFREEZE, FITHAW = 0xC0045877, 0xC0045878
DOMAIN = "example.org"
"""As on most real machines, the host name is longer than the node's name."""
NET = "192.0.2"
CLIENT_NET = "203.0.113"
"""The network of `Machines.add_client_network`."""
SWITCH_NUMBER = 110
"""The last part of the switch's own address, from which tests act as clients and as the power switch."""
SWITCH_MAC = "02:00:00:00:01:00"
"""A bridge without an address of its own takes the lowest of its ports. A machine's boot could change that, and the
others would not reach the power switch until their ARP entries expire."""
BOOT_TIMEOUT_S = 120
RESTART = (-signal.SIGHUP, 128 + signal.SIGHUP)
"""The exit status of `unshare` after a restart, which depends on its release."""
IDLE_GENERATORS = (
    "cryptsetup", "debug", "getty", "gpt-auto", "hibernate-resume", "integritysetup", "rc-local", "run", "ssh",
    "system-update", "tpm2", "veritysetup",
)  # fmt: skip
"""systemd runs each at every daemon-reload, and none has any work on a machine without disks and consoles."""
SSH_CONFIG = "KexAlgorithms curve25519-sha256\n"
"""The default, a post-quantum key exchange, takes more than half of a login's processor time."""


def why_not() -> str:
    """Return why machines cannot run here, or "" if they can."""
    if reason := images.why_not():
        return reason
    missing = [tool for tool in ("ip", "nft", "nsenter", "unshare", "setpriv", "findmnt") if shutil.which(tool) is None]
    if missing:
        return f"needs {', '.join(missing)}"
    return "" if own_group() else "needs a cgroup2 mount"


class Machine(Host):
    lab: Machines

    def __init__(self, lab: Machines, number: int, name: str) -> None:
        super().__init__(lab, number, name)
        self.host_name = f"{name}.{lab.domain}" if lab.domain else name
        self.boots = 0
        """How often systemd has been started."""
        self.power_losses: list[float] = []
        self.cgroup = lab.cgroup / name
        self._firmware: threading.Thread | None = None
        self._has_power = False
        self._switching = threading.Lock()
        self._failure: Exception | None = None
        self._frozen_var: int | None = None
        layout = f"mount -t tmpfs -o size={lab.disk_mb}m,mode=755 disk . && cd $PWD && mkdir -p disk/etc work root"
        subprocess.run([*lab.with_disks, "sh", "-c", f"cd {self.dir} && {layout}"], check=True)
        self.disk = Path(f"/proc/{lab.disks.pid}/root{self.disk}")
        (self.disk / "etc/hostname").write_text(f"{self.host_name}\n")
        (self.disk / "etc/machine-id").write_text(f"{uuid.uuid4().hex}\n")
        generators, ssh = self.disk / "etc/systemd/system-generators", self.disk / "etc/ssh/ssh_config.d"
        for folder in (generators, ssh):
            folder.mkdir(parents=True)
        for generator in IDLE_GENERATORS:
            (generators / f"systemd-{generator}-generator").symlink_to("/dev/null")
        (ssh / "lab.conf").write_text(SSH_CONFIG)

    @property
    def is_on(self) -> bool:
        return self._firmware is not None and self._firmware.is_alive()

    def power_on(self) -> None:
        """Switch the power on. The boot goes on in the background: see `await_boot`."""
        if not self.is_on:
            self._has_power = True
            self._firmware = threading.Thread(target=self._boot_until_off, name=self.name, daemon=True)
            self._firmware.start()

    def power_off(self) -> float:
        """Cut the power, and return the moment just before."""
        at = now()
        with self._switching:
            self._has_power = False
            if self.init:
                self.power_losses.append(at)
                self.lab.switch_ip(f"link set {self.port} down", check=False)  # A restart may have removed the link.
                if self.lab.has_client_network:
                    self.lab.switch_ip(f"link set c{self.number} down", check=False)
                with contextlib.suppress(ProcessLookupError):
                    os.kill(self.init, signal.SIGKILL)
        self.thaw_var()  # A process that waits for it cannot die.
        if self._firmware is not None:
            self._firmware.join()
        return at

    def await_boot(self, after: int = 0) -> None:
        """Wait until systemd has finished a boot that is later than number `after`."""

        def has_booted() -> bool:
            if self._failure is not None:
                raise self._failure
            if self.boots <= after or not self.init:
                return False
            return self.run("systemctl is-system-running", check=False).stdout.strip() in ("running", "degraded")

        wait_until(has_booted, BOOT_TIMEOUT_S, every=0.25, what=f"the boot of {self.name}")

    def reboot(self) -> None:
        """Reboot as an administrator does, and wait until the machine is up again."""
        before = self.boots
        self.run("systemd-run --no-block --quiet systemctl reboot")
        self.await_boot(after=before)

    def fill_disk(self) -> None:
        """Take all free space. The machine writes meanwhile, so the amount may change before it is allocated."""
        with (self.disk.parent / "filler").open("ab", buffering=0) as filler:
            while free := shutil.disk_usage(self.disk).free:
                try:
                    os.posix_fallocate(filler.fileno(), filler.seek(0, os.SEEK_END), min(free, FILL_STEP_BYTES))
                except OSError as error:
                    if error.errno != errno.ENOSPC:
                        raise

    def free_disk(self) -> None:
        (self.disk.parent / "filler").unlink()

    def give_var_a_disk(self) -> None:
        """Move /var to an ext4 file system of its own, and reboot. `disk` no longer shows its files."""
        image = self.disk.with_name("var.ext4")
        self.run("journalctl --relinquish-var")
        subprocess.check_output(["mke2fs", "-q", "-t", "ext4", "-d", self.path("/var"), image, f"{VAR_MB}M"])
        self.reboot()

    def freeze_var(self) -> None:
        """Let every write to /var wait, as during a snapshot. It needs `give_var_a_disk`."""
        with self._switching:
            if self._has_power and self._frozen_var is None:
                assert self.path("/var/lost+found").exists(), f"/var of {self} has no disk of its own"
                self._frozen_var = os.open(self.path("/var"), os.O_RDONLY)
                fcntl.ioctl(self._frozen_var, FIFREEZE, 0)

    def thaw_var(self) -> None:
        with self._switching:
            if self._frozen_var is not None:
                fcntl.ioctl(self._frozen_var, FITHAW, 0)
                os.close(self._frozen_var)
                self._frozen_var = None

    def _boot_until_off(self) -> None:
        try:
            while self._run_systemd() in RESTART:
                pass
        except (LabError, OSError) as error:
            self._failure = error

    def _run_systemd(self) -> int:
        """Boot once, and return the exit status of pid 1. It dies with this thread, and so with the test process."""
        with self._switching:
            if not self._has_power:
                return 0
            unshare = self._start_init()
        status = unshare.wait()
        with self._switching:
            self.init = 0
            self.lab.switch_ip(f"link del {self.port}", check=False)  # The kernel may have been faster.
            for folder, _, _ in os.walk(self.cgroup, topdown=False):
                os.rmdir(folder)
        return status

    def _start_init(self) -> subprocess.Popen[bytes]:
        (self.cgroup / "init.scope").mkdir(parents=True)
        namespaces = ["--net", "--mount", "--uts", "--ipc", "--pid", "--cgroup"]
        command = [
            *self.lab.with_disks, "setpriv", "--pdeathsig", "KILL", "unshare", *namespaces, "--fork", "--kill-child",
            *ENTER_ROOT, "boot", self.lab.image.lower_dirs, str(self.dir), str(self.lab.shared),
        ]  # fmt: skip
        log = self.dir / "init.log"
        with log.open("ab") as errors:
            unshare = subprocess.Popen(
                in_groups([*self.groups, self.cgroup], command), stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                stderr=errors, start_new_session=True,
            )  # fmt: skip
        with unshare.stdin, unshare.stdout:
            if not unshare.stdout.readline():
                raise LabError(f"{self.name} does not boot: {log.read_text()}")
            self.init = int(Path(f"/proc/{unshare.pid}/task/{unshare.pid}/children").read_text())
            self.lab.plug(self)
            unshare.stdin.write(b"\n")
        self.boots += 1
        return unshare

    def _enter(self, argv: str | list[str]) -> list[str]:
        """Commands run as from a console: outside every unit, with the capabilities of pid 1."""
        nsenter, *words = super()._enter(argv)
        command = words.index("--") + 1
        words[command:command] = ["setpriv", "--bounding-set", DROPPED_CAPABILITIES]
        return [nsenter, "--cgroup", *words]

    def _command_groups(self) -> list[Path]:
        return [*self.groups, self.cgroup / "init.scope"]


class Machines(Lab):
    """`Machines(image, 3)` boots n1, n2 and n3 at 192.0.2.1 to .3. Use it as a context.

    Their host names are n1.example.org and so on, unless `domain` is empty.
    """

    def __init__(self, image: Image, count: int, domain: str = DOMAIN, disk_mb: int = DISK_MB) -> None:
        self.image, self.domain, self.disk_mb = image, domain, disk_mb
        self.has_client_network = False
        self.cgroup = own_group() / f"ha-lab-{uuid.uuid4().hex[:8]}"
        self.disks = subprocess.Popen(
            ["unshare", "--mount", "sh", "-c", "echo && exec cat"],
            stdin=subprocess.PIPE, stdout=subprocess.PIPE, start_new_session=True,
        )  # fmt: skip
        """Holds the mount namespace with the machines' disks, until this process closes its pipe or ends."""
        self.disks.stdout.readline()
        self.with_disks = ["nsenter", "--target", str(self.disks.pid), "--mount"]
        self.cgroup.mkdir()
        super().__init__(count, net=NET)
        try:
            self.switch_ip(f"link set br0 address {SWITCH_MAC}\naddress add {NET}.{SWITCH_NUMBER}/24 dev br0")
            for machine in self:
                machine.await_boot()
        except BaseException:
            self.destroy()
            raise

    def _make_host(self, number: int, name: str) -> Machine:
        return Machine(self, number, name)

    def add_client_network(self) -> None:
        """Connect every machine's eth1 to a second switch, on which `network` has an address too. It outlasts boots."""
        self.switch_ip(
            f"link add br1 address {SWITCH_MAC} up type bridge stp_state 0 forward_delay 0\n"
            f"address add {CLIENT_NET}.{SWITCH_NUMBER}/24 dev br1"
        )
        self.has_client_network = True
        for machine in self:
            self._plug_client_cable(machine)

    def client_link(self, name: str, *, up: bool) -> None:
        """Pull or put back a machine's cable to the clients."""
        self.switch_ip(f"link set c{self[name].number} {'up' if up else 'down'}")

    def plug(self, h: Host) -> None:
        super().plug(h)
        if self.has_client_network:
            self._plug_client_cable(h)

    def _plug_client_cable(self, host: Host) -> None:
        port = f"c{host.number}"
        self.switch_ip(f"link del {port}", check=False)  # The kernel may not have removed that of the last boot yet.
        self.switch_ip(
            f"link add {port} type veth peer name eth1 address 02:00:00:00:02:{host.number:02x} netns {host.init}\n"
            f"link set {port} master br1 up"
        )
        host.run(["ip", "-batch", "-"], input=f"addr add {CLIENT_NET}.{host.number}/24 dev eth1\nlink set eth1 up\n")

    def network(self) -> contextlib.AbstractContextManager[None]:
        """Return a context in which the calling thread is on the machines' network, and on none of the machines."""
        return network_of(self.switch.pid)

    def destroy(self) -> None:
        super().destroy()
        self.disks.communicate()
        for folder, _, _ in os.walk(self.cgroup, topdown=False):
            os.rmdir(folder)
