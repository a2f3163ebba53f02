# SPDX-License-Identifier: GPL-2.0-or-later
"""A real sshd on loopback, which leads to the root directory of another machine; and an `ssh` that finds it by name.

Nothing of this machine's own ssh is used or changed: keys, configuration and known hosts are the test's.
"""

from __future__ import annotations

import contextlib
import os
import pwd
import shlex
import shutil
import socket
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

import pytest

from ha.root import Root
from tests.real.support.waiting import wait_for

SSHD = Path("/usr/sbin/sshd")
PRIVILEGE_SEPARATION = Path("/run/sshd")
"""sshd requires this directory when it runs as root. Debian's init script creates it."""


def why_not() -> str:
    """Return what this machine lacks, or "" if nothing."""
    if not SSHD.exists() or shutil.which("ssh") is None or shutil.which("ssh-keygen") is None:
        return "there is no sshd here (Debian: apt-get install openssh-server)"
    if os.getuid() != 0:
        return "sshd lets nobody in without being root"
    return ""


needs_sshd = pytest.mark.skipif(bool(why_not()), reason=why_not())


@contextlib.contextmanager
def ssh_to(folder: Path, name: str, root: Root) -> Iterator[str]:
    """Yield a PATH with which `ssh NAME COMMAND` runs the command as if on the machine with `root`."""
    folder.mkdir(mode=0o700)
    for key in ("host", "user"):
        subprocess.run(["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", folder / key], check=True)
    with socket.socket() as free:
        free.bind(("127.0.0.1", 0))
        port = free.getsockname()[1]
    tools = Path(sys.executable).parent
    (folder / "sshd_config").write_text(
        f"ListenAddress 127.0.0.1:{port}\nHostKey {folder}/host\nAuthorizedKeysFile {folder}/user.pub\nStrictModes no\n"
        f"PasswordAuthentication no\nUsePAM no\nPidFile none\n"
        f"SetEnv HA_ROOT={root.prefix} PATH={tools}:/usr/sbin:/usr/bin:/sbin:/bin\n"
    )
    (folder / "known_hosts").write_text(f"[127.0.0.1]:{port} {(folder / 'host.pub').read_text()}")
    (folder / "ssh_config").write_text(
        f"Host {name}\n  HostName 127.0.0.1\n  Port {port}\n  User {pwd.getpwuid(os.getuid()).pw_name}\n"
        f"  IdentityFile {folder}/user\n  IdentitiesOnly yes\n  UserKnownHostsFile {folder}/known_hosts\n"
        f"Host * !{name}\n  ProxyCommand false\n"  # any other host is unreachable, without a lookup of its name
    )
    client = folder / "bin" / "ssh"
    client.parent.mkdir()
    client.write_text(f'#!/bin/sh\nexec {shutil.which("ssh")} -F {shlex.quote(str(folder / "ssh_config"))} "$@"\n')
    client.chmod(0o755)
    PRIVILEGE_SEPARATION.mkdir(mode=0o755, exist_ok=True)
    with (folder / "sshd.log").open("wb") as log:
        server = subprocess.Popen([SSHD, "-D", "-e", "-f", folder / "sshd_config"], stdout=log, stderr=log)
    try:
        said = folder / "sshd.log"
        wait_for(lambda: b"listening" in said.read_bytes() or server.poll() is not None, "sshd listens")
        assert server.poll() is None, said.read_text()
        yield f"{client.parent}:{os.environ.get('PATH', '/usr/bin:/bin')}"
    finally:
        server.terminate()
        server.wait(10)
