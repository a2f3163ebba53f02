# SPDX-License-Identifier: GPL-2.0-or-later
"""The Debian package for lab tests: built once by `make deb`, or taken from HA_DEB."""

from __future__ import annotations

import atexit
import functools
import os
import shutil
import subprocess
import tempfile
from pathlib import Path
from typing import Any

import pytest

from tests.documents import REPOSITORY
from tests.real.support.legacy_lab import OLD_DAEMON, why_no_lab

INSTALL_TIMEOUT_S = 300


def why_not(*programs: str) -> str:
    """Return why the package cannot be tried on hosts that need these programs, or ""."""
    missing = [name for name in ("dpkg-deb", "apt-get", *programs) if not shutil.which(name, path="/usr/sbin:/usr/bin")]
    return why_no_lab() or (f"needs {', '.join(missing)}" if missing else "")


@functools.cache
def built() -> Path:
    if given := os.environ.get("HA_DEB"):
        return Path(given)
    if subprocess.run(["/usr/bin/python3", "-c", "import ensurepip"], check=False).returncode:
        pytest.skip("the package cannot be built without Debian's python3-venv")
    folder = Path(tempfile.mkdtemp(prefix="ha-deb-"))
    atexit.register(shutil.rmtree, folder)
    subprocess.run(["make", "deb", f"DIST={folder}"], cwd=REPOSITORY, check=True)
    (package,) = folder.glob("*.deb")
    return package


def deliver(host: Any) -> None:
    """Copy the package into root's home directory, on a host without Heartbeat 3."""
    shutil.copy(built(), host.path("/root"))
    host.write("/etc/apt/apt.conf.d/90lab", 'APT::Install-Recommends "false";\n')  # hosts reach no archive
    # Syncing the overlay and indexing man pages would be most of the time.
    host.write("/etc/dpkg/dpkg.cfg.d/lab", "force-unsafe-io\n")
    host.path("/var/lib/man-db/auto-update").unlink(missing_ok=True)
    if Path(OLD_DAEMON).exists():
        host.run("dpkg --purge --force-depends heartbeat", timeout=INSTALL_TIMEOUT_S)
