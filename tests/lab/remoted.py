# SPDX-License-Identifier: GPL-2.0-or-later
"""Runs Debian's pacemaker-remoted on the lab's remote hosts.

Its package conflicts with `pacemaker`, so it is unpacked into .cache/ and not installed. The package is the file that
PACEMAKER_REMOTE_DEB names, or else comes from `apt-get download`. A remote host keeps Pacemaker's own tools, so
`host.run(["crm_mon", "-1"])` goes through the daemon's proxy.

To test another version, such as Debian 13's, unpack pacemaker-remote, pacemaker-cli-utils, pacemaker (for crm_node) and
all their dependencies, including libc6, into one directory with `dpkg-deb --extract`, and name it in
PACEMAKER_REMOTE_ROOT. Bundles do not use it.
"""

from __future__ import annotations

import functools
import os
import shutil
import signal
from pathlib import Path

from tests.lab import packages
from tests.lab.hosts import Host, Lab, LabError, Process, wait_until

PACKAGE = "pacemaker-remote"
PACKAGE_VARIABLE = "PACEMAKER_REMOTE_DEB"
ROOT_VARIABLE = "PACEMAKER_REMOTE_ROOT"
DAEMON = "/usr/sbin/pacemaker-remoted"
KEY_FILE = "/etc/pacemaker/authkey"
LOG = "/var/log/pacemaker/remoted.log"
PORT = 3121
KEY = bytes(range(256)) * 16
"""4,096 bytes, as in Pacemaker's tutorials, with zero bytes and newlines among them."""


@functools.cache
def why_not() -> str:
    """Return why pacemaker-remoted cannot run here, or "" if it can. The first call may download its package."""
    if os.geteuid() != 0:
        return "needs root for hosts in network namespaces"
    missing = [tool for tool in ("ip", "nft", "nsenter", "unshare", "ss") if shutil.which(tool) is None]
    if missing:
        return f"needs {', '.join(missing)}"
    if not Path("/usr/sbin/crm_mon").exists():
        return "needs Debian's package pacemaker-cli-utils"
    try:
        packages.run(str(binary()), "--version")
    except LabError as error:
        return f"needs Debian's package {PACKAGE} (or its file in {PACKAGE_VARIABLE}): {error}"
    return ""


def binary() -> Path:
    """Return the installed or unpacked daemon. Raises LabError if its package is not available."""
    if Path(DAEMON).exists():
        return Path(DAEMON)
    return packages.unpacked(PACKAGE, os.environ.get(PACKAGE_VARIABLE)) / DAEMON.lstrip("/")


def install_key(host: Host, key: bytes = KEY) -> None:
    """Write the key on a cluster node or a remote host, with the owner and mode that Pacemaker's manual gives."""
    host.write(KEY_FILE, "", 0o640)
    host.path(KEY_FILE).write_bytes(key)
    host.run(["chown", "root:haclient", KEY_FILE])


def install(host: Host, key: bytes = KEY) -> None:
    """Put the daemon and its key on the host's disk."""
    if root := os.environ.get(ROOT_VARIABLE):
        _install_unpacked(host, Path(root))
    else:
        shutil.copy(binary(), host.path(DAEMON))
    install_key(host, key)


def _install_unpacked(host: Host, root: Path) -> None:
    """Replace the host's Pacemaker with the one in `root`, whose programs run with their own loader and libraries."""
    private = "/opt/pacemaker"
    (loader,) = root.glob("usr/lib/*/ld-linux*")
    shutil.copytree(loader.parent, host.path(f"{private}/lib"), symlinks=True)
    shutil.copytree(root / "usr/sbin", host.path(f"{private}/sbin"), symlinks=True)
    for folder in ("usr/share/pacemaker", "usr/lib/ocf/resource.d/pacemaker"):
        shutil.rmtree(host.path(folder))
        shutil.copytree(root / folder, host.path(folder), symlinks=True)
    for pattern in ("pacemaker-remoted", "crm*", "cib*", "attrd_updater", "stonith_admin"):
        for program in root.glob(f"usr/sbin/{pattern}"):
            command = f"{private}/sbin/{program.name}"
            if program.read_bytes().startswith(b"\x7fELF"):
                alias = f"{private}/{program.name}"  # gives the process the program's name
                host.path(alias).symlink_to(f"lib/{loader.name}")
                command = f"{alias} --library-path {private}/lib {command}"
            host.path(f"/usr/sbin/{program.name}").unlink(missing_ok=True)
            host.write(f"/usr/sbin/{program.name}", f'#!/bin/sh\nexec {command} "$@"\n', 0o755)


def version(host: Host) -> tuple[int, ...]:
    """Return the version of the host's daemon, such as (2, 1, 5)."""
    return tuple(map(int, host.run([DAEMON, "--version"]).stdout.split()[1].split(".")))


def start(host: Host, *, port: int = PORT, env: dict[str, str] | None = None, wait: bool = True) -> None:
    """Start the installed daemon, powering the host on if necessary. With `wait`, return when it listens."""
    host.power_on()
    (host.lab.shared / f"fence-done-{host.name}").unlink(missing_ok=True)
    host.run("mkdir -p -m 1755 /run/resource-agents")
    settings = {"PCMK_logfacility": "none", "PCMK_logfile": LOG, "PCMK_remote_port": str(port), **(env or {})}
    host.spawn([DAEMON], log="/var/log/pacemaker/remoted.out", env=settings)
    if wait:
        wait_listening(host, port)


def wait_listening(host: Host, port: int = PORT) -> None:
    ask = ["ss", "--no-header", "--listening", "--tcp", f"sport = :{port}"]
    wait_until(lambda: host.run(ask).stdout, 60, every=0.1, what=f"pacemaker-remoted listens on {host.name}")


def stop(host: Host, number: int = signal.SIGTERM) -> None:
    """Send the daemon a signal, and wait until it has exited. The cluster may fence the host in the meantime."""
    processes = [process for process in host.processes("pacemaker-remoted") if _is_daemon(host, process)]
    for process in processes:
        process.signal(number)
    wait_until(lambda: not any(p.alive() for p in processes), 60, every=0.05, what="pacemaker-remoted exits")


def _is_daemon(host: Host, process: Process) -> bool:
    """Return False for a fork of the daemon, which has the same name until it executes an agent."""
    try:
        return f"\nPPid:\t{host.init}\n" in Path(f"/proc/{process.pid}/status").read_text()
    except OSError:  # it has exited
        return False


def start_all(lab: Lab) -> None:
    """Give every cluster node the key, and run the daemon on every remote host."""
    for host in lab:
        install_key(host)
    for host in lab.remotes.values():
        install(host)
        start(host, wait=False)
    for host in lab.remotes.values():
        wait_listening(host)


def connection_xml(host: Host, monitor: str = "10s", timeout: str = "30s", **parameters: str) -> str:
    """Return the primitive that makes the host a remote node. `timeout` applies to its start and monitor."""
    pairs = "".join(
        f'<nvpair id="{host.name}-{name}" name="{name}" value="{value}"/>'
        for name, value in {"server": host.address, **parameters}.items()
    )
    return (
        f'<primitive id="{host.name}" class="ocf" provider="pacemaker" type="remote">'
        f'<instance_attributes id="{host.name}-parameters">{pairs}</instance_attributes><operations>'
        f'<op id="{host.name}-monitor" name="monitor" interval="{monitor}" timeout="{timeout}"/>'
        f'<op id="{host.name}-start" name="start" interval="0" timeout="{timeout}"/>'
        "</operations></primitive>"
    )
