# SPDX-License-Identifier: GPL-2.0-or-later
"""Unpacks Debian packages into .cache/, for tests that need their files but cannot install them on this machine."""

from __future__ import annotations

import subprocess
import tempfile
from pathlib import Path

from tests.lab.hosts import HERE, LabError

CACHE = HERE.parents[1] / ".cache" / "packages"


def unpacked(package: str, file: str | None = None) -> Path:
    """Return the folder with the package's files, which come from `file` or else from `apt-get download`.

    Raises LabError if the package is not available.
    """
    cached = CACHE / package
    if not cached.exists():
        CACHE.mkdir(parents=True, exist_ok=True)
        with tempfile.TemporaryDirectory(dir=CACHE) as folder:
            if not file:
                run("apt-get", "download", "-o", "Acquire::Retries=0", package, cwd=folder)
                file = str(next(Path(folder).glob("*.deb")))
            run("dpkg-deb", "--extract", file, f"{folder}/files")
            try:
                Path(folder, "files").rename(cached)
            except OSError:
                if not cached.exists():  # or else another process has unpacked it meanwhile
                    raise
    return cached


def run(*command: str, cwd: str | None = None) -> None:
    """Run a command on this machine. Raises LabError if it fails."""
    try:
        done = subprocess.run(command, cwd=cwd, capture_output=True, text=True, timeout=60, check=False)
    except (OSError, subprocess.TimeoutExpired) as error:
        raise LabError(str(error)) from error
    if done.returncode:
        raise LabError(f"{' '.join(command)}: {done.stderr.strip()}")
